// Finds the records in a body without an envelope, and cuts them into batches. Nothing is decoded or copied
// until a batch is encoded.
//
// The same body must give the same batches in every version. Suppose that a request with a key stores its
// batch 0, and is retried after a deployment. If batch 1 now began elsewhere, lines would be lost or doubled.

import { dataViewOf } from "../../../base/bytes.ts";
import { isUtf8Range } from "../../../base/utf8.ts";
import {
  BATCH_BYTES_MAX,
  BATCH_RECORDS_MAX,
  INGEST_RECORDS_MAX,
  RECORD_BYTES_MAX,
} from "../../../log/limits.ts";
import { BatchWriter, type RecordFormat } from "../../../log/records.ts";
import type { Batch } from "../../../log/types.ts";
import {
  CLOSE_ARRAY,
  containerEnd,
  decodeTextRange,
  JSON_DEPTH_MAX,
  OPEN_ARRAY,
  OPEN_OBJECT,
  SCAN_FAILED,
  valueEnd,
  whitespaceEnd,
} from "../../../protocol/http/json-scanner.ts";
import { ProblemError } from "../../../protocol/http/problem.ts";

/** How a body is read: as JSON, or as lines of any kind. */
export type Syntax = "json" | "lines";

/** A record, as a range of the body. */
export interface RecordSpan {
  readonly format: RecordFormat;
  readonly start: number;
  readonly end: number;
}

/** An upper bound on the memory of a `RecordSpan` in a list, in bytes. */
export const SPAN_BYTES = 64;

const LF = 0x0a;
const CR = 0x0d;

/** Checks a whole body, and returns its batches. Throws the problems `invalid-body` and `too-large`. */
export function splitIntoBatches(body: Uint8Array, syntax: Syntax): readonly (readonly RecordSpan[])[] {
  const scanner = new BodyScanner(body);
  const hasByteOrderMark = body[0] === 0xef && body[1] === 0xbb && body[2] === 0xbf;
  scanner[syntax](hasByteOrderMark ? 3 : 0);
  return scanner.batches;
}

/** If `needsJson`, each span of text must be JSON except for its lone surrogates, which are replaced. */
export function encodeSpans(body: Uint8Array, spans: readonly RecordSpan[], needsJson: boolean): Batch {
  const bytes = spans.reduce((sum, { start, end }) => sum + end - start, 0);
  const batch = new BatchWriter(spans.length, bytes);
  for (const { format, start, end } of spans) {
    if (needsJson && format === "text") batch.add("json", [], wellFormed(body, start, end), 0, end - start);
    else batch.add(format, [], body, start, end);
  }
  return batch.finish();
}

/** A surrogate pair, half of one, or the start of any other escape. */
const escapes = /\\(?:ud[89ab]..\\ud[c-f]..|(ud[89a-f]..)|.)/gi;

/** Like `String.toWellFormed`, for the escapes in JSON. The length stays, and so do the batches. */
function wellFormed(body: Uint8Array, start: number, end: number): Uint8Array {
  const json = decodeTextRange(body, start, end).replace(escapes, (whole, half) =>
    half ? "\\ufffd" : whole,
  );
  return new TextEncoder().encode(json);
}

/** The number of the line that has this position, from 1. */
export function lineNumberAt(body: Uint8Array, position: number): number {
  let line = 1;
  for (let at = 0; at < position; at += 1) if (body[at] === LF) line += 1;
  return line;
}

class BodyScanner {
  readonly batches: RecordSpan[][] = [];
  readonly #body: Uint8Array;
  readonly #view: DataView;
  #count = 0;
  /** The size of the records in the last batch. */
  #batchBytes = 0;

  constructor(body: Uint8Array) {
    this.#body = body;
    this.#view = dataViewOf(body);
  }

  /** Takes each line that is not empty. */
  lines(from: number): void {
    const body = this.#body;
    for (let start = from; start < body.length; ) {
      const lineEnd = this.#lineEnd(start);
      const end = lineEnd < body.length && body[lineEnd - 1] === CR ? lineEnd - 1 : lineEnd;
      if (end > start) this.#add(this.#lineRecord(start, end));
      start = lineEnd + 1;
    }
  }

  /** Takes one value, or one on each line. A whole value on the first line can't begin a longer one. */
  json(from: number): void {
    const body = this.#body;
    const start = whitespaceEnd(body, from);
    if (start === body.length) return;
    const lineEnd = this.#lineEnd(start);
    const hasMoreLines = whitespaceEnd(body, lineEnd) < body.length;
    if (hasMoreLines && this.#onlyValueEnd(start, lineEnd, true) !== SCAN_FAILED) this.#jsonLines(start);
    else this.#oneValue(start);
  }

  #jsonLines(from: number): void {
    for (let start = from; start < this.#body.length; ) {
      const lineEnd = this.#lineEnd(start);
      this.#addValue(start, (isLenient) => this.#onlyValueEnd(start, lineEnd, isLenient));
      start = whitespaceEnd(this.#body, lineEnd);
    }
  }

  #oneValue(start: number): void {
    const body = this.#body;
    let lastEnd = start;
    const take = (at: number): number => {
      lastEnd = this.#addValue(at, (isLenient) => valueEnd(body, at, JSON_DEPTH_MAX, isLenient));
      return lastEnd;
    };
    const end = body[start] === OPEN_ARRAY ? containerEnd(body, start, CLOSE_ARRAY, take) : take(start);
    if (end === SCAN_FAILED) throw this.#notJson(lastEnd);
    const rest = whitespaceEnd(body, end);
    if (rest < body.length) throw this.#notJson(rest);
  }

  #lineRecord(start: number, end: number): RecordSpan {
    const body = this.#body;
    if (!isUtf8Range(this.#view, start, end)) return { format: "binary", start, end };
    let first = start;
    while (first < end - 1 && (body[first] === 0x20 || body[first] === 0x09)) first += 1;
    const mayBeJson = body[first] === OPEN_OBJECT || body[first] === OPEN_ARRAY;
    const last = mayBeJson ? this.#onlyValueEnd(first, end) : SCAN_FAILED;
    return last === SCAN_FAILED
      ? { format: "text", start, end }
      : { format: "json", start: first, end: last };
  }

  /** The position of the next line feed, or the end of the body. */
  #lineEnd(start: number): number {
    // A body can have millions of empty lines, and a search for each would be slow.
    const at = this.#body[start] === LF ? start : this.#body.indexOf(LF, start);
    return at === -1 ? this.#body.length : at;
  }

  /** The end of the value at `start`, or `SCAN_FAILED` unless only blanks follow it up to `lineEnd`. */
  #onlyValueEnd(start: number, lineEnd: number, isLenient = false): number {
    const line = this.#body.subarray(start, lineEnd);
    const end = valueEnd(line, 0, JSON_DEPTH_MAX, isLenient);
    return end === line.length || (end !== SCAN_FAILED && whitespaceEnd(line, end) === line.length)
      ? start + end
      : SCAN_FAILED;
  }

  /** Takes the value at `start`, and returns its end, which `scan` finds. */
  #addValue(start: number, scan: (isLenient: boolean) => number): number {
    const strictEnd = scan(false);
    // Suppose that a logger has cut a message within an emoji. Many readers of JSON would fail at that value,
    // so it becomes text.
    const end = strictEnd === SCAN_FAILED ? scan(true) : strictEnd;
    if (end === SCAN_FAILED || !isUtf8Range(this.#view, start, end)) throw this.#notJson(start);
    this.#add({ format: end === strictEnd ? "json" : "text", start, end });
    return end;
  }

  #add(span: RecordSpan): void {
    const bytes = span.end - span.start;
    if (bytes > RECORD_BYTES_MAX) {
      const what = `has a record of ${bytes} bytes, but the limit is ${RECORD_BYTES_MAX}`;
      throw this.#problem("too-large", span.start, what, { bytes, bytes_max: RECORD_BYTES_MAX });
    }
    if (this.#count === INGEST_RECORDS_MAX) {
      const what = `goes beyond the limit of ${INGEST_RECORDS_MAX} records in a body`;
      throw this.#problem("too-large", span.start, what, { records_max: INGEST_RECORDS_MAX });
    }
    this.#count += 1;
    this.#batchBytes += bytes;
    const batch = this.batches.at(-1);
    if (batch && batch.length < BATCH_RECORDS_MAX && this.#batchBytes <= BATCH_BYTES_MAX) batch.push(span);
    else {
      this.batches.push([span]);
      this.#batchBytes = bytes;
    }
  }

  #notJson(position: number): ProblemError {
    const what =
      `has a value that is not valid JSON in UTF-8, or is nested deeper than ${JSON_DEPTH_MAX}. A JSON ` +
      "body is one value, or has one on each line. To store lines of any kind, send them as text/plain";
    return this.#problem("invalid-body", position, what);
  }

  #problem(kind: ProblemError["kind"], position: number, what: string, members = {}): ProblemError {
    const line = lineNumberAt(this.#body, position);
    return new ProblemError(kind, `Line ${line} ${what}.`, {
      members: { line, record: this.#count, ...members },
    });
  }
}
