import { keepShape, viewOf } from "../../core/log/bytes.ts";
import { BATCH_BYTES_MAX, BATCH_RECORDS_MAX, HEADERS_MAX } from "../../core/log/limits.ts";
import { BatchWriter, type RecordFormat, type RecordHeaders } from "../../core/log/records.ts";
import type { AppendCommand } from "../../core/log/types.ts";
import {
  blanksEnd,
  closeArray,
  closeObject,
  comma,
  isHeaders,
  JSON_DEPTH_MAX,
  longPlainEnd,
  none,
  openArray,
  openObject,
  partsEnd,
  quote,
  stringEnd,
  textOf,
  valueEnd,
  valueOfMember,
} from "../http/json-scanner.ts";
import { mediaTypes } from "../http/media-type.ts";

/**
 * The fast path of appends: it copies records from JSON (valid UTF-8) into a batch, without parsing them. It knows only the
 * common forms, and returns null for wrong or unusual JSON. After a null, the schema reads the records, and says what is wrong.
 */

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
 * Takes the member `records` out of an object. `rest` is the object's text with `[]` in place of the records; it is not checked.
 * `onParsed` gets the number of values that still had to be parsed: headers, and texts with escapes.
 */
export function liftRecords(
  bytes: Uint8Array,
  onParsed?: (values: number) => void,
): { readonly batch: SentBatch; readonly rest: string } | null {
  const at = memberAt(bytes, names.records);
  if (at === none) return null;
  const taker = new RecordTaker(bytes);
  const end = taker.list(at);
  if (taker.parsed > 0) onParsed?.(taker.parsed);
  const batch = end === none ? null : taker.finish();
  if (batch === null) return null;
  const rest = `${textOf(bytes, 0, at)}[]${textOf(bytes, end, bytes.length)}`;
  return mayRepeat(rest) ? null : { batch, rest };
}

/** Whether the object may have a second member `records`, whose name might be written with an escape. */
function mayRepeat(rest: string): boolean {
  return rest.includes("\\") || rest.indexOf('"records"') !== rest.lastIndexOf('"records"');
}

/** The records of NDJSON, one on each line. */
export function takeLines(bytes: Uint8Array): SentBatch | null {
  const taker = new RecordTaker(bytes);
  for (let at = blanksEnd(bytes, 0); at < bytes.length; ) {
    const newline = bytes.indexOf(0x0a, at);
    const lineEnd = newline === -1 ? bytes.length : newline;
    const end = taker.record(at);
    if (end === none || end > lineEnd) return null;
    at = blanksEnd(bytes, end);
    if (at < lineEnd) return null;
  }
  return taker.finish();
}

/** Where the value of a member begins, in the object that is the whole text. */
function memberAt(bytes: Uint8Array, name: Uint8Array): number {
  let at = blanksEnd(bytes, 0);
  if (bytes[at] !== openObject) return none;
  do {
    const member = blanksEnd(bytes, at + 1);
    const value = valueOfMember(bytes, member);
    if (value === none || isAt(bytes, member, name)) return value;
    const end = valueEnd(bytes, value, JSON_DEPTH_MAX);
    if (end === none) return none;
    at = blanksEnd(bytes, end);
  } while (bytes[at] === comma);
  return none;
}

/** One call of the parser costs as much as parsing this many values. */
const callValues = 2;

/** Collects records from one text. Positions are as in `json-scanner.ts`. */
class RecordTaker {
  /** The number of parsed values, with `callValues` for each call of the parser. */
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

  /** The batch; null if it is empty, or may exceed a limit. No record is longer than its JSON. */
  finish(): SentBatch | null {
    const { count } = this.#batch;
    if (count === 0 || count > BATCH_RECORDS_MAX || this.#bytes.length > BATCH_BYTES_MAX) return null;
    return { ...this.#batch.finish(), contentType: this.#isJson ? mediaTypes.json : null };
  }

  /** Takes the records of an array. */
  list(start: number): number {
    if (this.#bytes[start] !== openArray) return none;
    return partsEnd(this.#bytes, start, closeArray, (at) => this.record(at));
  }

  record(start: number): number {
    if (this.#bytes[start] !== openObject || this.#batch.count === BATCH_RECORDS_MAX) return none;
    this.#format = null;
    this.#headers = null;
    const end = partsEnd(this.#bytes, start, closeObject, this.#member);
    if (end === none || this.#format === null) return none;
    this.#batch.add(this.#format, this.#headers ?? [], this.#value, this.#start, this.#end);
    this.#isJson &&= this.#format === "json";
    return end;
  }

  readonly #member = (at: number): number => {
    const value = valueOfMember(this.#bytes, at);
    if (value === none) return none;
    if (isAt(this.#bytes, at, names.data)) return this.#text(value);
    if (isAt(this.#bytes, at, names.json)) return this.#json(value);
    return isAt(this.#bytes, at, names.headers) ? this.#names(value) : none;
  };

  #text(start: number): number {
    const bytes = this.#bytes;
    if (bytes[start] !== quote || this.#format !== null) return none;
    const plain = longPlainEnd(bytes, this.#view, start + 1);
    if (bytes[plain] === quote) return this.#take("text", bytes, start + 1, plain, plain + 1);
    const end = stringEnd(bytes, start);
    if (end === none) return none;
    this.parsed += callValues + 1;
    const value = utf8.encode(JSON.parse(textOf(bytes, start, end)));
    return this.#take("text", value, 0, value.length, end);
  }

  #json(start: number): number {
    const end = this.#format === null ? valueEnd(this.#bytes, start, JSON_DEPTH_MAX) : none;
    return end === none ? none : this.#take("json", this.#bytes, start, end, end);
  }

  #take(format: RecordFormat, value: Uint8Array, start: number, end: number, next: number): number {
    this.#format = format;
    this.#value = value;
    this.#start = start;
    this.#end = end;
    return next;
  }

  #names(start: number): number {
    if (this.#headers !== null || this.#bytes[start] !== openObject) return none;
    let count = 0;
    const end = partsEnd(this.#bytes, start, closeObject, (at) => {
      count += 1;
      const value = valueOfMember(this.#bytes, at);
      return value === none ? none : valueEnd(this.#bytes, value, 0);
    });
    if (end === none || count > HEADERS_MAX) return none;
    this.parsed += callValues + count;
    const headers: unknown = JSON.parse(textOf(this.#bytes, start, end));
    if (!isHeaders(headers)) return none;
    this.#headers = Object.entries(headers);
    // If a name occurs twice, parsing drops one of its values.
    return this.#headers.length === count ? end : none;
  }
}

keepShape(new RecordTaker(new Uint8Array()));

function isAt(bytes: Uint8Array, start: number, part: Uint8Array): boolean {
  for (let i = 0; i < part.length; i += 1) if (bytes[start + i] !== part[i]) return false;
  return true;
}
