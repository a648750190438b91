// Writes stored records in the formats that readers get: JSON, NDJSON and framed bytes. Values are copied as
// bytes and never parsed, so a JSON value keeps its exact digits and escapes.

import { ByteWriter, pinHiddenClass } from "../../base/bytes.ts";
import type { StoredAppSnapshot } from "../../log/metadata.ts";
import { BatchReader, type RawRecord } from "../../log/records.ts";
import { CLOSE_OBJECT, COMMA, longPlainEnd, QUOTE } from "../http/json-scanner.ts";
import type { PageFormat } from "../http/media-type.ts";
import type { PageResult } from "../transport/requests.ts";

/** Formats in which many records can be read. */
export type MultiRecordFormat = Exclude<PageFormat, "raw">;

/** About how much each format adds to the value of a record, in bytes. */
const framingBytes: Readonly<Record<MultiRecordFormat, number>> = { json: 72, ndjson: 72, framed: 4 };

const NEWLINE = 0x0a;

/**
 * The records of a page in a format, between the texts `before` and `after`. In JSON, commas separate them.
 */
export function encodePageBody(
  page: PageRecords,
  format: MultiRecordFormat,
  before = "",
  after = "",
): Uint8Array<ArrayBuffer> {
  const stored = page.batches.reduce((sum, { records }) => sum + records.length, 0);
  const out = new ByteWriter(
    before.length + stored + framingBytes[format] * (page.next - page.from) + after.length,
  );
  out.text(before);
  writeRecords(out, page, format);
  out.text(after);
  return out.finish();
}

function writeRecords(out: ByteWriter, page: PageRecords, format: MultiRecordFormat): void {
  if (format === "framed") {
    eachRecord(page, ({ bytes, start, end }) => {
      out.number(end - start, 4);
      out.bytes(bytes, start, end);
    });
    return;
  }
  const isLine = format === "ndjson";
  const json = new RecordJson(out, { isLine });
  eachRecord(page, (batch, seq, timestamp) => {
    if (!isLine && seq > page.from) out.number(COMMA, 1);
    json.write(batch, seq, timestamp);
    if (isLine) out.number(NEWLINE, 1);
  });
}

/** A snapshot as JSON. With `isLine`, the result has no line breaks. */
export function snapshotJson({ before, timestamp, value }: StoredAppSnapshot, isLine: boolean): string {
  const out = new ByteWriter(value.length + framingBytes.json);
  const batch = new BatchReader(value);
  batch.next();
  out.text(`{"before":${before},"timestamp":${timestamp}`);
  new RecordJson(out, { isLine }).value(batch);
  return `${decoder.decode(out.finish())}}`;
}

/** A JSON array of the records of a batch that is in no log, so they have no position and no time. */
export function batchJson(records: Uint8Array): string {
  const out = new ByteWriter(records.length + framingBytes.json);
  const json = new RecordJson(out, { isLine: false });
  const batch = new BatchReader(records);
  while (batch.next()) {
    out.text(`{"headers":${JSON.stringify(Object.fromEntries(batch.headers()))}`);
    json.value(batch);
    out.text("},");
  }
  return `[${decoder.decode(out.finish()).slice(0, -1)}]`;
}

/** The member `snapshot` of a page in JSON, with its comma. Empty unless the page is from the snapshot. */
export function snapshotMember({ snapshot }: PageResult): string {
  return snapshot === undefined ? "" : `"snapshot":${snapshot && snapshotJson(snapshot, false)},`;
}

/** A record at its position in its log. */
interface SequencedRecord {
  readonly seq: number;
  /** The leader's clock when it was appended, in ms since the epoch. */
  readonly timestamp: number;
  readonly record: RawRecord;
}

/** The fields of a page that are needed to read its records. */
type PageRecords = Pick<PageResult, "batches" | "from" | "next">;

/**
 * Calls `use` for each record of a page, with `batch` positioned at that record. The batches may also hold
 * records outside the page. In a fork, a batch may hold more records than its `count`.
 */
export function eachRecord(
  { batches, from, next }: PageRecords,
  use: (batch: BatchReader, seq: number, timestamp: number) => void,
): void {
  for (const { start, count, timestamp, records } of batches) {
    const batch = new BatchReader(records);
    const end = Math.min(start + count, next);
    for (let seq: number = start; seq < end && batch.next(); seq += 1)
      if (seq >= from) use(batch, seq, timestamp);
  }
}

/** The records of a page. Their values are views on its batches. */
export function recordsOfPage(page: PageResult): readonly SequencedRecord[] {
  const sequenced: SequencedRecord[] = [];
  eachRecord(page, (batch, seq, timestamp) => {
    sequenced.push({
      seq,
      timestamp,
      record: { format: batch.format, headers: batch.headers(), value: batch.value() },
    });
  });
  return sequenced;
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();
const bytesOf = (text: string): Uint8Array => encoder.encode(text);

const parts = {
  seq: bytesOf('{"seq":'),
  noHeaders: bytesOf("{}"),
  json: bytesOf(',"json":'),
  data: bytesOf(',"data":"'),
  base64: bytesOf(',"base64":"'),
};
/** The form of each ASCII character in a JSON string. */
const escapes = Array.from({ length: 128 }, (_, code) =>
  bytesOf(JSON.stringify(String.fromCharCode(code)).slice(1, -1)),
);
const noBytes = new Uint8Array();
const SPACE = 0x20;

/**
 * Writes records as JSON, from stored bytes to bytes. A JSON value is returned as it was sent, so it may
 * contain line breaks. These can only be between tokens, where a space can safely replace them.
 */
export class RecordJson {
  readonly #out: ByteWriter;
  /** Whether line ends become spaces, so that each record is one line. */
  readonly #isLine: boolean;
  /** The last timestamp and its text are kept, because all records of a batch have the same time. */
  #timestamp = Number.NaN;
  #time: Uint8Array = noBytes;

  constructor(out: ByteWriter, { isLine }: { readonly isLine: boolean }) {
    this.#out = out;
    this.#isLine = isLine;
  }

  /** Writes the current record of `batch`. `timberline read` is faster if the fields keep this order. */
  write(batch: BatchReader, seq: number, timestamp: number): void {
    const out = this.#out;
    if (timestamp !== this.#timestamp) {
      this.#timestamp = timestamp;
      this.#time = bytesOf(`,"timestamp":${timestamp},"headers":`);
    }
    out.bytes(parts.seq);
    out.decimal(seq);
    out.bytes(this.#time);
    const headers = batch.headers();
    if (headers.length === 0) out.bytes(parts.noHeaders);
    else out.text(JSON.stringify(Object.fromEntries(headers)));
    this.value(batch);
    out.number(CLOSE_OBJECT, 1);
  }

  /** Writes the member that holds the value of the current record of `batch`, after a comma. */
  value(batch: BatchReader): void {
    const { format, bytes, start, end } = batch;
    if (format === "json") {
      this.#out.bytes(parts.json);
      if (this.#isLine && hasLineEnd(bytes, start, end)) this.#out.bytes(batch.value().map(spaced));
      else this.#out.bytes(bytes, start, end);
    } else if (format === "text") {
      this.#out.bytes(parts.data);
      this.#text(batch);
      this.#out.number(QUOTE, 1);
    } else {
      this.#out.bytes(parts.base64);
      this.#out.base64(batch.value());
      this.#out.number(QUOTE, 1);
    }
  }

  /** Writes a text as the inside of a JSON string. */
  #text({ bytes, view, start, end }: BatchReader): void {
    let at = start;
    for (;;) {
      const plain = longPlainEnd(bytes, view, at, end);
      this.#out.bytes(bytes, at, plain);
      if (plain === end) return;
      this.#out.bytes(escapes[bytes[plain] ?? 0] ?? noBytes);
      at = plain + 1;
    }
  }
}

pinHiddenClass(new RecordJson(new ByteWriter(0), { isLine: false }));

function hasLineEnd(bytes: Uint8Array, start: number, end: number): boolean {
  for (let at = start; at < end; at += 1) if (isLineEnd(bytes[at])) return true;
  return false;
}

const isLineEnd = (byte: number | undefined): boolean => byte === 0x0a || byte === 0x0d;
const spaced = (byte: number): number => (isLineEnd(byte) ? SPACE : byte);
