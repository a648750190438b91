/**
 * Converts between the bytes of files and the API's records, so that `read` gives back what `append` was
 * given. JSON values are passed on as text, because parsing would round large numbers.
 */

import { isUtf8 } from "node:buffer";
import { jsonMemberText, partEnd } from "../../../client/json-text.ts";
import { RECORD_BYTES_MAX } from "../../../log/limits.ts";
import {
  JSON_DEPTH_MAX,
  SCAN_FAILED,
  type ScannedObject,
  scanRecord,
  UNSCANNABLE,
  valueEnd,
  whitespaceEnd,
} from "../../../protocol/http/json-scanner.ts";
import { CliError } from "../failure.ts";
import { ExportCheck } from "./export-header.ts";

/**
 * What becomes a record: each line, each line as a JSON value, each line as `read --json` gives it, or a
 * whole file.
 */
export const inputFormats = ["lines", "json", "records", "file"] as const;
export type InputFormat = (typeof inputFormats)[number];

/**
 * `records`: lines of `export`, or of `read --json`. `kafka`: messages with their key, value, headers and
 * time.
 */
export const importFormats = ["records", "kafka"] as const;
export type ImportFormat = (typeof importFormats)[number];

/** A record to send. */
export interface OutgoingRecord {
  /** Its JSON, in the form of the API. */
  readonly text: string;
  /** Its size as the limits count it, with its headers. */
  readonly bytes: number;
  /** Set if the input had no final newline, but the record is too large for the header that would say so. */
  readonly gainsNewline?: boolean;
}

/** A line of the API's NDJSON, without its `json`. A snapshot has `before` in place of `seq`. */
export interface RecordLine {
  readonly seq?: number;
  readonly before?: number;
  readonly timestamp: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly data?: string;
  readonly base64?: string;
}

/**
 * The header of a record whose input did not end with a newline. `read` adds no newline after such a record.
 */
const lineEnd = { name: "line-end", none: "none" };
const LINE_END_BYTES = lineEnd.name.length + lineEnd.none.length;

const AS_LINES = " With --format lines each line is stored as it is.";

/** The longest line that `read --json` can write. JSON may escape one byte as six, and headers add more. */
export const WRITTEN_BYTES_MAX = 8 * RECORD_BYTES_MAX;

/**
 * The records of an input, chunk by chunk. Throws `CliError` for input that can't be a record, after it has
 * yielded all earlier records.
 */
export async function* inputRecords(
  chunks: AsyncIterable<Buffer>,
  format: InputFormat,
): AsyncGenerator<readonly OutgoingRecord[]> {
  if (format === "file") {
    yield [bytesRecord({ bytes: await wholeOf(chunks), isTerminated: false })];
    return;
  }
  const encode = { lines: bytesRecord, json: jsonRecord, records: sameRecord }[format];
  const check = new ExportCheck();
  for await (const lines of splitLines(chunks, format === "records" ? WRITTEN_BYTES_MAX : RECORD_BYTES_MAX))
    yield* collected<OutgoingRecord>((records) => {
      const kept = format === "lines" ? lines : jsonLines(lines);
      for (const line of format === "records" ? check.recordsIn(kept) : kept) records.push(encode(line));
    });
  check.assertComplete();
}

/** Yields the items that `fill` adds. If it throws, the items that it has added come before the error. */
function* collected<T>(fill: (items: T[]) => void): Generator<readonly T[]> {
  const items: T[] = [];
  try {
    fill(items);
  } finally {
    yield items;
  }
}

/** The original bytes of records, each with its newline if it had one. `lines` are in the form of the API. */
export function originalBytesOf(lines: readonly string[]): Buffer {
  const parts: Buffer[] = [];
  // A buffer for each record would take most of a read's time.
  let text = "";
  for (const line of lines) {
    const { headers, data, base64 } = jsonAsText(line) ?? (JSON.parse(line) as RecordLine);
    if (base64 === undefined) text += data ?? Buffer.from(jsonIn(line)).toString();
    else {
      parts.push(Buffer.from(text), Buffer.from(base64, "base64"));
      text = "";
    }
    if (headers?.[lineEnd.name] !== lineEnd.none) text += "\n";
  }
  return Buffer.concat([...parts, Buffer.from(text)]);
}

/** How today's server begins a JSON record without headers. A later one may add fields after the value. */
const USUAL_START = /^\{"seq":\d+,"timestamp":\d+,"headers":\{\},"json":/;

/** A JSON record with the text of its value as `data`, or null for a line that needs to be parsed. */
function jsonAsText(line: string): Partial<RecordLine> | null {
  const start = USUAL_START.exec(line)?.[0].length;
  if (start !== undefined) return { data: line.slice(start, partEnd(line, start)).trim() };
  const data = line.includes('"json":') && !line.includes(lineEnd.name) && jsonMemberText(line, "json");
  return data ? { data } : null;
}

/** A record of text if the bytes are valid UTF-8, or else of base64. */
function bytesRecord({ bytes, isTerminated }: Omit<Line, "number">): OutgoingRecord {
  const content = isUtf8(bytes) ? { data: bytes.toString("utf8") } : { base64: bytes.toString("base64") };
  const size = bytes.length + LINE_END_BYTES;
  if (!isTerminated && size <= RECORD_BYTES_MAX)
    return { text: JSON.stringify({ ...content, headers: { [lineEnd.name]: lineEnd.none } }), bytes: size };
  return { text: JSON.stringify(content), bytes: bytes.length, gainsNewline: !isTerminated };
}

/** A record of a JSON value, which keeps its text. */
function jsonRecord(line: Line): OutgoingRecord {
  parsed(line, AS_LINES);
  return { text: `{"json":${line.bytes}}`, bytes: line.bytes.length };
}

/** A copy of a record that `read --json` wrote. It gets a new position and a new time. */
function sameRecord(line: Line): OutgoingRecord {
  const { data, base64, headers } = Object(parseRecordLine(line, AS_LINES)) as Readonly<
    Record<string, unknown>
  >;
  const json = memberText(line, "json");
  if (Number(json !== null) + Number(data !== undefined) + Number(base64 !== undefined) !== 1)
    throw new CliError(
      `Line ${line.number} is not a record: it needs one of json, data and base64, as ` +
        "`timberline read --json` writes them. For JSON values of your own use --format json.",
    );
  if (typeof (data ?? base64 ?? "") !== "string")
    throw new CliError(`Line ${line.number} is not a record: data and base64 must be strings.`);
  const rest = JSON.stringify({ data, base64, headers });
  const text = json === null ? rest : `{"json":${json}${rest === "{}" ? "" : ","}${rest.slice(1)}`;
  return { text, bytes: line.bytes.length };
}

/** The JSON value of a line. Throws `CliError`, which ends with `advice`. */
function parsed({ bytes, number }: Line, advice: string): unknown {
  if (!isUtf8(bytes)) throw new CliError(`Line ${number} is not UTF-8, as JSON must be.${advice}`);
  let value: unknown;
  try {
    value = JSON.parse(String(bytes));
  } catch (error) {
    throw new CliError(`Line ${number} is not JSON: ${(error as Error).message}.${advice}`);
  }
  // A record adds one level of nesting around its value.
  if (valueEnd(bytes, whitespaceEnd(bytes, 0), JSON_DEPTH_MAX + 1) === SCAN_FAILED)
    throw new CliError(`Line ${number} ${UNSCANNABLE}.${advice}`);
  return value;
}

/**
 * Parses a line that holds a record. Throws `CliError` if it is invalid or has a duplicate key, which would
 * silently lose one of the values.
 */
export function parseRecordLine(line: Line, advice = ""): unknown {
  const value = parsed(line, advice);
  scanned(line);
  return value;
}

/** The source text of a JSON property, or null if it is absent. Parsing it could lose digits of a number. */
export function memberText(line: Line, name: string): string | null {
  const value = scanned(line).member(name);
  return value && Buffer.from(value).toString();
}

/** The value of `json` in a record that the server has sent. */
function jsonIn(line: string): Uint8Array | string {
  const record = scanRecord(Buffer.from(line));
  if (typeof record === "string") throw new CliError(`A record ${record}.`);
  return record.member("json") ?? "";
}

function scanned({ bytes, number }: Line): ScannedObject {
  const record = scanRecord(bytes);
  if (typeof record === "string") throw new CliError(`Line ${number} ${record}.`);
  return record;
}

const byteOrderMark = Buffer.from("\ufeff");

/**
 * Drops blank lines and byte order marks (RFC 8259 §8.1). Any line can start with a mark, because files may
 * have been joined with `cat`.
 */
export function jsonLines(lines: readonly Line[]): readonly Line[] {
  const { length } = byteOrderMark;
  const unmarked = (line: Line): Line =>
    byteOrderMark.equals(line.bytes.subarray(0, length))
      ? { ...line, bytes: line.bytes.subarray(length) }
      : line;
  return lines.map(unmarked).filter(({ bytes }) => whitespaceEnd(bytes, 0) < bytes.length);
}

async function wholeOf(chunks: AsyncIterable<Buffer>): Promise<Buffer> {
  const parts: Buffer[] = [];
  let length = 0;
  for await (const chunk of chunks) {
    length += chunk.length;
    if (length > RECORD_BYTES_MAX)
      throw new CliError(
        `It has more than ${RECORD_BYTES_MAX} bytes, too many for one record. ` +
          "With --format lines each line is a record.",
      );
    parts.push(chunk);
  }
  return Buffer.concat(parts);
}

const LINE_FEED = 0x0a;

/** One line of an input. */
export interface Line {
  /** Its bytes without the newline; a carriage return before it belongs to the line. */
  readonly bytes: Buffer;
  /** Counts from 1. */
  readonly number: number;
  /** False only for a last line without a newline. */
  readonly isTerminated: boolean;
}

/**
 * Splits bytes into lines, and gives the lines that each chunk completes. It needs memory only for a chunk
 * and the longest line. Throws `CliError` for a line of more than `bytesMax` bytes, before all of it has been
 * read.
 */
export async function* splitLines(
  chunks: AsyncIterable<Buffer>,
  bytesMax: number,
): AsyncGenerator<readonly Line[]> {
  let rest: Buffer[] = [];
  let length = 0;
  let number = 1;
  const take = (part: Buffer): void => {
    length += part.length;
    if (length > bytesMax)
      throw new CliError(`Line ${number} is longer than a record may be (${bytesMax} bytes).`);
    rest.push(part);
  };
  const end = (isTerminated: boolean): Line => {
    const line = { bytes: Buffer.concat(rest), number, isTerminated };
    rest = [];
    length = 0;
    number += 1;
    return line;
  };
  const split = (chunk: Buffer, lines: Line[]): void => {
    let start = 0;
    for (let at = chunk.indexOf(LINE_FEED); at !== -1; at = chunk.indexOf(LINE_FEED, start)) {
      take(chunk.subarray(start, at));
      lines.push(end(true));
      start = at + 1;
    }
    if (start < chunk.length) take(chunk.subarray(start));
  };
  for await (const chunk of chunks) yield* collected<Line>((lines) => split(chunk, lines));
  if (length > 0) yield [end(false)];
}
