// The fast path of appends, which copies records from JSON straight into a batch without parsing them. The
// input must be valid UTF-8.
//
// This code only handles the common forms, and never reports an error. For anything invalid or unusual it
// returns null, and the caller falls back to the schema, which says what is wrong.

import { keepShape, viewOf } from "../../base/bytes.ts";
import { BATCH_BYTES_MAX, BATCH_RECORDS_MAX, CALL_HEADER, HEADERS_MAX } from "../../log/limits.ts";
import { BatchWriter, type RecordFormat, type RecordHeaders } from "../../log/records.ts";
import type { AppendCommand } from "../../log/types.ts";
import {
  blanksEnd,
  CLOSE_ARRAY,
  CLOSE_OBJECT,
  COMMA,
  isHeaders,
  JSON_DEPTH_MAX,
  longPlainEnd,
  NONE,
  OPEN_ARRAY,
  OPEN_OBJECT,
  partsEnd,
  QUOTE,
  stringEnd,
  textOf,
  valueEnd,
  valueOfMember,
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
export function liftRecords(
  bytes: Uint8Array,
  onParsed?: (values: number) => void,
): { readonly batch: SentBatch; readonly rest: string } | null {
  const at = memberAt(bytes, names.records);
  if (at === NONE) return null;
  const collector = new RecordCollector(bytes);
  const end = collector.list(at);
  if (collector.parsed > 0) onParsed?.(collector.parsed);
  const batch = end === NONE ? null : collector.finish();
  if (batch === null) return null;
  const rest = `${textOf(bytes, 0, at)}[]${textOf(bytes, end, bytes.length)}`;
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
export function takeLines(bytes: Uint8Array): SentBatch | null {
  const collector = new RecordCollector(bytes);
  for (let at = blanksEnd(bytes, 0); at < bytes.length; ) {
    const newline = bytes.indexOf(0x0a, at);
    const lineEnd = newline === -1 ? bytes.length : newline;
    const end = collector.record(at);
    if (end === NONE || end > lineEnd) return null;
    at = blanksEnd(bytes, end);
    if (at < lineEnd) return null;
  }
  return collector.finish();
}

/** Finds where the value of a member of the top-level object begins. */
function memberAt(bytes: Uint8Array, name: Uint8Array): number {
  let at = blanksEnd(bytes, 0);
  if (bytes[at] !== OPEN_OBJECT) return NONE;
  do {
    const member = blanksEnd(bytes, at + 1);
    const value = valueOfMember(bytes, member);
    if (value === NONE || isAt(bytes, member, name)) return value;
    const end = valueEnd(bytes, value, JSON_DEPTH_MAX);
    if (end === NONE) return NONE;
    at = blanksEnd(bytes, end);
  } while (bytes[at] === COMMA);
  return NONE;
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
    this.#view = viewOf(bytes);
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
    if (this.#bytes[start] !== OPEN_ARRAY) return NONE;
    return partsEnd(this.#bytes, start, CLOSE_ARRAY, (at) => this.record(at));
  }

  record(start: number): number {
    if (this.#bytes[start] !== OPEN_OBJECT || this.#batch.count === BATCH_RECORDS_MAX) return NONE;
    this.#format = null;
    this.#headers = null;
    const end = partsEnd(this.#bytes, start, CLOSE_OBJECT, this.#member);
    if (end === NONE || this.#format === null) return NONE;
    this.#batch.add(this.#format, this.#headers ?? [], this.#value, this.#start, this.#end);
    this.#isJson &&= this.#format === "json";
    return end;
  }

  readonly #member = (at: number): number => {
    const value = valueOfMember(this.#bytes, at);
    if (value === NONE) return NONE;
    if (isAt(this.#bytes, at, names.data)) return this.#text(value);
    if (isAt(this.#bytes, at, names.json)) return this.#json(value);
    return isAt(this.#bytes, at, names.headers) ? this.#names(value) : NONE;
  };

  #text(start: number): number {
    const bytes = this.#bytes;
    if (bytes[start] !== QUOTE || this.#format !== null) return NONE;
    const plain = longPlainEnd(bytes, this.#view, start + 1);
    if (bytes[plain] === QUOTE) return this.#take("text", bytes, start + 1, plain, plain + 1);
    const end = stringEnd(bytes, start);
    if (end === NONE) return NONE;
    this.parsed += CALL_VALUES + 1;
    const value = utf8.encode(JSON.parse(textOf(bytes, start, end)));
    return this.#take("text", value, 0, value.length, end);
  }

  #json(start: number): number {
    const end = this.#format === null ? valueEnd(this.#bytes, start, JSON_DEPTH_MAX) : NONE;
    return end === NONE ? NONE : this.#take("json", this.#bytes, start, end, end);
  }

  #take(format: RecordFormat, value: Uint8Array, start: number, end: number, next: number): number {
    this.#format = format;
    this.#value = value;
    this.#start = start;
    this.#end = end;
    return next;
  }

  #names(start: number): number {
    if (this.#headers !== null || this.#bytes[start] !== OPEN_OBJECT) return NONE;
    let count = 0;
    const end = partsEnd(this.#bytes, start, CLOSE_OBJECT, (at) => {
      count += 1;
      const value = valueOfMember(this.#bytes, at);
      return value === NONE ? NONE : valueEnd(this.#bytes, value, 0);
    });
    if (end === NONE || count > HEADERS_MAX) return NONE;
    this.parsed += CALL_VALUES + count;
    const headers: unknown = JSON.parse(textOf(this.#bytes, start, end));
    if (!isHeaders(headers) || CALL_HEADER in headers) return NONE;
    this.#headers = Object.entries(headers);
    // If a name occurs twice, parsing drops one of its values.
    return this.#headers.length === count ? end : NONE;
  }
}

keepShape(new RecordCollector(new Uint8Array()));

function isAt(bytes: Uint8Array, start: number, part: Uint8Array): boolean {
  for (let i = 0; i < part.length; i += 1) if (bytes[start + i] !== part[i]) return false;
  return true;
}
