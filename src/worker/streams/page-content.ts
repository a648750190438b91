// Converts records into the content of a stream: a JSON array, or their concatenated bytes.

import { ByteWriter, concat } from "../../base/bytes.ts";
import type { BatchReader } from "../../log/records.ts";
import { CLOSE_ARRAY, COMMA, OPEN_ARRAY, QUOTE } from "../../protocol/http/json-scanner.ts";
import type { StreamPosition } from "../../protocol/http/stream-offset.ts";
import { eachRecord, recordsOfPage } from "../../protocol/records/page-body.ts";
import { isEndOfClosedLog } from "../../protocol/transport/answers.ts";
import type { PageResult } from "../../protocol/transport/requests.ts";
import type { ContentKind } from "./messages.ts";

/** This decoder keeps a byte-order mark at the beginning of a text. */
export const decoder = new TextDecoder("utf-8", { fatal: false, ignoreBOM: true });

/**
 * The body for a page. A JSON stream gets one array (§9.1.5). Any other stream gets the concatenated records,
 * without the first `skip` bytes.
 */
export function pageBody(page: PageResult, kind: ContentKind, skip = 0): Uint8Array<ArrayBuffer> {
  const out = new ByteWriter(page.batches.reduce((sum, { records }) => sum + records.length, 0));
  if (kind !== "json") {
    eachRecord(page, ({ bytes, start, end }) => out.bytes(bytes, start, end));
    return out.finish().subarray(skip);
  }
  out.number(OPEN_ARRAY, 1);
  eachRecord(page, (batch, seq) => {
    if (seq > page.from) out.number(COMMA, 1);
    writeValue(out, batch);
  });
  out.number(CLOSE_ARRAY, 1);
  return out.finish();
}

/** Logs of JSON may also hold texts and bytes, which are shown as strings. */
function writeValue(out: ByteWriter, batch: BatchReader): void {
  const { format, bytes, start, end } = batch;
  if (format === "json") out.bytes(bytes, start, end);
  else if (format === "text") out.text(JSON.stringify(decoder.decode(batch.value())));
  else {
    out.number(QUOTE, 1);
    out.base64(batch.value());
    out.number(QUOTE, 1);
  }
}

/** Text to send, and where to continue after it. */
export interface TextChunk {
  readonly text: string;
  readonly next: StreamPosition;
}

/** Bytes of one record, from a position on. */
interface Piece extends StreamPosition {
  readonly bytes: Uint8Array;
}

const CARRIAGE_RETURN = 0x0d;

/**
 * The pages of a stream as text. A writer may end a record in the middle of a character, so a page may end
 * there too. An incomplete character is held back, and the position to continue is before it, so a reader
 * that resumes there gets each byte once. At the end of a closed stream nothing is held back.
 */
export class TextFlow {
  #held: readonly Piece[] = [];
  #skip: number;

  /** `skip` is how many bytes of the first record the reader already has. */
  constructor(skip: number) {
    this.#skip = skip;
  }

  take(page: PageResult): TextChunk {
    const pieces = [...this.#held, ...this.#piecesOf(page)];
    const whole = concat(pieces.map(({ bytes }) => bytes));
    const length = isEndOfClosedLog(page) ? whole.length : sendableLength(whole);
    this.#held = after(pieces, length);
    const [first] = this.#held;
    const next = first === undefined ? { seq: page.next, byte: 0 } : { seq: first.seq, byte: first.byte };
    return { text: decoder.decode(whole.subarray(0, length)), next };
  }

  #piecesOf(page: PageResult): readonly Piece[] {
    return Array.from(recordsOfPage(page), ({ seq, record }) => {
      const byte = this.#skip;
      this.#skip = 0;
      return { seq, byte, bytes: record.value.subarray(byte) };
    });
  }
}

/**
 * How many bytes can be sent before the next ones are known: all but an incomplete character (RFC 3629 §3),
 * or a carriage return, which may be half of a line end.
 */
export function sendableLength(bytes: Uint8Array): number {
  if (bytes.at(-1) === CARRIAGE_RETURN) return bytes.length - 1;
  const tail = bytes.subarray(-3);
  const lead = tail.findLastIndex((byte) => byte >= 0xc0);
  const isContinued = tail.subarray(lead + 1).every((byte) => byte >= 0x80);
  const present = tail.length - lead;
  return lead >= 0 && isContinued && lengthFrom(tail[lead] ?? 0) > present
    ? bytes.length - present
    : bytes.length;
}

/** The length of a character that begins with this byte; 1 if no character does. */
function lengthFrom(lead: number): number {
  if (lead < 0xc2 || lead > 0xf4) return 1;
  return lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : 4;
}

/** The pieces without their first `count` bytes. */
function after(pieces: readonly Piece[], count: number): readonly Piece[] {
  let left = count;
  return pieces.flatMap(({ seq, byte, bytes }) => {
    const gone = Math.min(left, bytes.length);
    left -= gone;
    // A copy, so that the page need not stay in memory.
    return gone === bytes.length ? [] : [{ seq, byte: byte + gone, bytes: bytes.slice(gone) }];
  });
}
