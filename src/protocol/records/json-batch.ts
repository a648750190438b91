// The fast path of appends, which copies records from JSON straight into a batch without parsing them. The
// input must be valid UTF-8.
//
// This code only handles the common forms, and never reports an error. For anything invalid or unusual it
// returns null, and the caller falls back to the schema, which says what is wrong.

import { dataViewOf, pinHiddenClass } from "../../base/bytes.ts";
import { BATCH_BYTES_MAX, BATCH_RECORDS_MAX, CALL_HEADER, HEADERS_MAX } from "../../log/limits.ts";
import { BatchWriter, type RecordFormat, type RecordHeaders } from "../../log/records.ts";
import type { AppendCommand } from "../../log/types.ts";
import {
  CLOSE_ARRAY,
  CLOSE_OBJECT,
  COMMA,
  containerEnd,
  decodeTextRange,
  isHeaders,
  JSON_DEPTH_MAX,
  longPlainEnd,
  memberValueStart,
  OPEN_ARRAY,
  OPEN_OBJECT,
  QUOTE,
  SCAN_FAILED,
  stringEnd,
  valueEnd,
  whitespaceEnd,
} from "../http/json-scanner.ts";
import { mediaTypes } from "../http/media-type.ts";

/** A batch, and the media type of all its records: a log of JSON accepts only JSON values. */
export type SentBatch = Pick<AppendCommand, "count" | "records" | "contentType">;

const utf8 = new TextEncoder();

const nameOf = (text: string): Uint8Array => utf8.encode(JSON.stringify(text));
const names = {
  records: nameOf("records"),
  data: nameOf("data"),
  json: nameOf("json"),
  headers: nameOf("headers"),
};

/**
 * Extracts the member `records` from an object. `rest` is the object's text with `[]` in place of the
 * records, and the caller must still validate it. `onParsed` gets the number of values that still had to be
 * parsed: headers, and texts with escapes.
 */
export function extractRecords(
  bytes: Uint8Array,
  onParsed?: (values: number) => void,
): { readonly batch: SentBatch; readonly rest: string } | null {
  const at = memberAt(bytes, names.records);
  if (at === SCAN_FAILED) return null;
  const collector = new RecordCollector(bytes);
  const end = collector.list(at);
  if (collector.parsed > 0) onParsed?.(collector.parsed);
  const batch = end === SCAN_FAILED ? null : collector.finish();
  if (batch === null) return null;
  const rest = `${decodeTextRange(bytes, 0, at)}[]${decodeTextRange(bytes, end, bytes.length)}`;
  return mayRepeat(rest) ? null : { batch, rest };
}

/**
 * Whether the object may have a second member `records`, whose name might be written with an escape. We found
 * the first one, but `JSON.parse` would use the last.
 */
function mayRepeat(rest: string): boolean {
  return rest.includes("\\") || rest.indexOf('"records"') !== rest.lastIndexOf('"records"');
}

/** The records of NDJSON, one on each line. */
export function parseNdjsonBatch(bytes: Uint8Array): SentBatch | null {
  const collector = new RecordCollector(bytes);
  for (let at = whitespaceEnd(bytes, 0); at < bytes.length; ) {
    const newline = bytes.indexOf(0x0a, at);
    const lineEnd = newline === -1 ? bytes.length : newline;
    const end = collector.record(at);
    if (end === SCAN_FAILED || end > lineEnd) return null;
    at = whitespaceEnd(bytes, end);
    if (at < lineEnd) return null;
  }
  return collector.finish();
}

/** Finds where the value of a member of the top-level object begins. */
function memberAt(bytes: Uint8Array, name: Uint8Array): number {
  let at = whitespaceEnd(bytes, 0);
  if (bytes[at] !== OPEN_OBJECT) return SCAN_FAILED;
  do {
    const member = whitespaceEnd(bytes, at + 1);
    const value = memberValueStart(bytes, member);
    if (value === SCAN_FAILED || isAt(bytes, member, name)) return value;
    const end = valueEnd(bytes, value, JSON_DEPTH_MAX);
    if (end === SCAN_FAILED) return SCAN_FAILED;
    at = whitespaceEnd(bytes, end);
  } while (bytes[at] === COMMA);
  return SCAN_FAILED;
}

/** One call of the parser costs as much as parsing this many values. */
const CALL_VALUES = 2;

/** Collects records from one text. Positions are as in `json-scanner.ts`. */
class RecordCollector {
  /** The number of parsed values, with `CALL_VALUES` for each call of the parser. */
  parsed = 0;
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  readonly #batch: BatchWriter;
  #isJson = true;
  /** This field and the next ones describe the current record. */
  #format: RecordFormat | null = null;
  #value: Uint8Array;
  #start = 0;
  #end = 0;
  #headers: RecordHeaders | null = null;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#view = dataViewOf(bytes);
    this.#value = bytes;
    this.#batch = new BatchWriter(0, bytes.length);
  }

  /**
   * Returns the batch, or null if it is empty or may exceed a limit. No record is longer than its JSON, so it
   * is enough to check the length of the input.
   */
  finish(): SentBatch | null {
    const { count } = this.#batch;
    if (count === 0 || count > BATCH_RECORDS_MAX || this.#bytes.length > BATCH_BYTES_MAX) return null;
    return { ...this.#batch.finish(), contentType: this.#isJson ? mediaTypes.json : null };
  }

  /** Collects the records of an array. */
  list(start: number): number {
    if (this.#bytes[start] !== OPEN_ARRAY) return SCAN_FAILED;
    return containerEnd(this.#bytes, start, CLOSE_ARRAY, (at) => this.record(at));
  }

  record(start: number): number {
    if (this.#bytes[start] !== OPEN_OBJECT || this.#batch.count === BATCH_RECORDS_MAX) return SCAN_FAILED;
    this.#format = null;
    this.#headers = null;
    const end = containerEnd(this.#bytes, start, CLOSE_OBJECT, this.#member);
    if (end === SCAN_FAILED || this.#format === null) return SCAN_FAILED;
    this.#batch.add(this.#format, this.#headers ?? [], this.#value, this.#start, this.#end);
    this.#isJson &&= this.#format === "json";
    return end;
  }

  readonly #member = (at: number): number => {
    const value = memberValueStart(this.#bytes, at);
    if (value === SCAN_FAILED) return SCAN_FAILED;
    if (isAt(this.#bytes, at, names.data)) return this.#text(value);
    if (isAt(this.#bytes, at, names.json)) return this.#json(value);
    return isAt(this.#bytes, at, names.headers) ? this.#names(value) : SCAN_FAILED;
  };

  #text(start: number): number {
    const bytes = this.#bytes;
    if (bytes[start] !== QUOTE || this.#format !== null) return SCAN_FAILED;
    const plain = longPlainEnd(bytes, this.#view, start + 1);
    if (bytes[plain] === QUOTE) return this.#take("text", bytes, start + 1, plain, plain + 1);
    const end = stringEnd(bytes, start);
    if (end === SCAN_FAILED) return SCAN_FAILED;
    this.parsed += CALL_VALUES + 1;
    const value = utf8.encode(JSON.parse(decodeTextRange(bytes, start, end)));
    return this.#take("text", value, 0, value.length, end);
  }

  #json(start: number): number {
    const end = this.#format === null ? valueEnd(this.#bytes, start, JSON_DEPTH_MAX) : SCAN_FAILED;
    return end === SCAN_FAILED ? SCAN_FAILED : this.#take("json", this.#bytes, start, end, end);
  }

  #take(format: RecordFormat, value: Uint8Array, start: number, end: number, next: number): number {
    this.#format = format;
    this.#value = value;
    this.#start = start;
    this.#end = end;
    return next;
  }

  #names(start: number): number {
    if (this.#headers !== null || this.#bytes[start] !== OPEN_OBJECT) return SCAN_FAILED;
    let count = 0;
    const end = containerEnd(this.#bytes, start, CLOSE_OBJECT, (at) => {
      count += 1;
      const value = memberValueStart(this.#bytes, at);
      return value === SCAN_FAILED ? SCAN_FAILED : valueEnd(this.#bytes, value, 0);
    });
    if (end === SCAN_FAILED || count > HEADERS_MAX) return SCAN_FAILED;
    this.parsed += CALL_VALUES + count;
    const headers: unknown = JSON.parse(decodeTextRange(this.#bytes, start, end));
    if (!isHeaders(headers) || CALL_HEADER in headers) return SCAN_FAILED;
    this.#headers = Object.entries(headers);
    // If a name occurs twice, parsing drops one of its values.
    return this.#headers.length === count ? end : SCAN_FAILED;
  }
}

pinHiddenClass(new RecordCollector(new Uint8Array()));

function isAt(bytes: Uint8Array, start: number, part: Uint8Array): boolean {
  for (let i = 0; i < part.length; i += 1) if (bytes[start + i] !== part[i]) return false;
  return true;
}
