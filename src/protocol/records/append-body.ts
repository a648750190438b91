// Turns the body of an append into a batch in its stored format. The body is JSON, NDJSON, length-prefixed
// ("framed") records, or one raw record.
//
// JSON first takes the fast path in `json-batch.ts`. If that gives up, the body is parsed and validated here,
// which also produces the error message. Both paths must store the same bytes.

import { dataViewOf } from "../../base/bytes.ts";
import { BATCH_BYTES_MAX, BATCH_RECORDS_MAX, RECORD_BYTES_MAX } from "../../log/limits.ts";
import { BatchWriter, encodeRecords, type RawRecord, recordBytes } from "../../log/records.ts";
import { plainMessages } from "../http/issue-messages.ts";
import { mediaTypes, parseMediaType } from "../http/media-type.ts";
import { decodeText, isUtf8, parseJson } from "../http/parse-json.ts";
import { prepare } from "../http/prepare.ts";
import { ProblemError } from "../http/problem.ts";
import { invalidBody } from "../http/validation.ts";
import * as z from "../http/zod.ts";
import { extractRecords, parseNdjsonBatch, type SentBatch } from "./json-batch.ts";
import {
  batchSources,
  bytesRecord,
  type JsonSource,
  lineSource,
  type ParsedRecord,
  recordInput,
  toRecord,
} from "./record-input.ts";

/** The largest JSON or NDJSON body, in bytes: room for a full batch with every character escaped. */
export const JSON_BODY_BYTES_MAX = 8 * 1_048_576;

/** The largest framed body, in bytes: room for a full batch. */
const FRAMED_BODY_BYTES_MAX = BATCH_BYTES_MAX + 4 * BATCH_RECORDS_MAX;

/** The longest value that a problem quotes, in characters. */
const SHOWN_VALUE_LENGTH_MAX = 200;

/** The body of an append as `application/json`. */
export const batchInput = z
  .strictObject({
    records: z
      .array(recordInput)
      .min(1)
      .max(BATCH_RECORDS_MAX)
      .describe("The records to append, in order. Either all of them are stored or none."),
  })
  .meta({
    ...z.openApiName("BatchInput"),
    example: { records: [{ json: { id: 1 } }, { data: "a text", headers: { source: "shop" } }] },
  });
prepare(batchInput);

/**
 * Reads the body of an append, and checks it against all limits. Throws the problems of `readBody`,
 * `invalid-body`, `too-large` and `unsupported-media-type`.
 */
export async function readBatch(
  contentType: string | null,
  readBody: (bytesMax: number) => Promise<Uint8Array>,
): Promise<SentBatch> {
  const { essence, charset } = parseMediaType(contentType);
  if (essence === mediaTypes.framed) return framedBatch(nonEmpty(await readBody(FRAMED_BODY_BYTES_MAX)));
  const isNdjson = essence === mediaTypes.ndjson;
  if (!isNdjson && essence !== mediaTypes.json)
    return packBatch([bytesRecord(nonEmpty(await readBody(RECORD_BYTES_MAX).catch(suggestIngest)))]);
  if (charset !== null && charset !== "utf-8")
    throw new ProblemError("unsupported-media-type", "JSON must be UTF-8.");
  const bytes = nonEmpty(await readBody(JSON_BODY_BYTES_MAX));
  let text = "";
  try {
    text = decodeText(bytes);
    if (isNdjson) return parseNdjsonBatch(bytes) ?? packBatch(ndjsonBatch(text));
    return onlyRecords(bytes) ?? packBatch(jsonBatch(text));
  } catch (error) {
    if (envelopePattern.test(text)) throw error;
    return suggestIngest(error);
  }
}

/** The start of a body whose sender has meant this route. */
const envelopePattern = /^\s*\{\s*"records"\s*:\s*\[/;

/** Rethrows an error. If it is about the body's shape or size, it then names the more lenient route. */
function suggestIngest(error: unknown): never {
  if (!(error instanceof ProblemError) || !["invalid-body", "too-large"].includes(error.kind)) throw error;
  throw hinted(error, "For plain JSON or many lines, use POST /v1/logs/{log}/ingest.");
}

/**
 * Reads a body that is one record in JSON. Throws as `readBatch`, but leaves its size to `checkRecordLimits`.
 */
export async function readRecord(
  contentType: string | null,
  readBody: (bytesMax: number) => Promise<Uint8Array>,
): Promise<RawRecord> {
  const { essence, charset } = parseMediaType(contentType);
  if (essence !== mediaTypes.json || (charset ?? "utf-8") !== "utf-8")
    throw new ProblemError("unsupported-media-type", "The body must be application/json, in UTF-8.");
  const text = decodeText(nonEmpty(await readBody(JSON_BODY_BYTES_MAX)));
  const parsed = recordInput.safeParse(parseJson(text), plainMessages);
  if (!parsed.success) throw hinted(invalidBody(parsed.error.issues), RECORD_FORMS);
  return toRecord(parsed.data, lineSource(text, 0), 0);
}

/** The fast path for an object whose only member is `records`. Returns null if the body must be parsed. */
function onlyRecords(bytes: Uint8Array): SentBatch | null {
  const lifted = extractRecords(bytes);
  return lifted?.rest.replace(/[ \t\r\n]+/g, "") === '{"records":[]}' ? lifted.batch : null;
}

/** The records of a parsed batch, within its limits. Throws the problems `invalid-body` and `too-large`. */
export function toBatch(
  inputs: readonly ParsedRecord[],
  sources: readonly JsonSource[],
): readonly RawRecord[] {
  return checkRecordLimits(inputs.map((input, at) => toRecord(input, sources[at] ?? null, at)));
}

/** A batch of these records. If all are JSON values, a log of JSON accepts it. */
export function packBatch(records: readonly RawRecord[]): SentBatch {
  const isJson = records.every(({ format }) => format === "json");
  const contentType = isJson ? mediaTypes.json : null;
  return { count: records.length, records: encodeRecords(records), contentType };
}

function nonEmpty(body: Uint8Array): Uint8Array {
  if (body.length === 0) throw new ProblemError("invalid-body", "The body is empty.");
  return body;
}

function jsonBatch(text: string): readonly RawRecord[] {
  const value = parseJson(text);
  if (typeof value !== "object" || value === null || !("records" in value)) throw noEnvelope(text);
  // A huge array is refused before its records are checked.
  if (Array.isArray(value.records) && value.records.length > BATCH_RECORDS_MAX) throw tooMany();
  const parsed = batchInput.safeParse(value, plainMessages);
  if (!parsed.success) throw invalidBatch(parsed.error);
  return toBatch(parsed.data.records, batchSources(text));
}

/** A client that sends a bare value probably wants to append it, so the problem says how. */
function noEnvelope(text: string): ProblemError {
  const value = text.length <= SHOWN_VALUE_LENGTH_MAX ? text.trim() : "…";
  const detail =
    'An application/json body must be {"records":[…]}. To append one JSON value send ' +
    `{"records":[{"json":${value}}]}. To append the body as it is, give it another Content-Type, such ` +
    "as text/plain.";
  return new ProblemError("invalid-body", detail);
}

function ndjsonBatch(text: string): readonly RawRecord[] {
  const lines = nonBlankLines(text);
  if (lines.length === 0) throw new ProblemError("invalid-body", "The body has only blank lines.");
  const records = lines.map(({ number, text: line }, at) => {
    const parsed = recordInput.safeParse(
      parseJson(line, `Line ${number}, record ${at},`, { record: at, line: number }),
      plainMessages,
    );
    if (!parsed.success) throw invalidLine(parsed.error, number, at);
    return toRecord(parsed.data, lineSource(line, at), at);
  });
  return checkRecordLimits(records);
}

/** Returns the non-blank lines, numbered from 1. Throws `too-large` as soon as there are too many. */
function nonBlankLines(text: string): readonly { readonly number: number; readonly text: string }[] {
  const lines = [];
  for (let start = 0, number = 1; start < text.length; number += 1) {
    const newline = text.indexOf("\n", start);
    const end = newline === -1 ? text.length : newline;
    const line = text.slice(start, end);
    if (!/^[ \t\r]*$/.test(line)) lines.push({ number, text: line });
    if (lines.length > BATCH_RECORDS_MAX) throw tooMany();
    start = end + 1;
  }
  return lines;
}

/** Returns the records. Throws the problem `too-large`. */
export function checkRecordLimits(records: readonly RawRecord[]): readonly RawRecord[] {
  assertBatchSizes(records.map(recordBytes));
  return records;
}

/** A hint for a record of the wrong shape. */
const RECORD_FORMS =
  'A record is {"json":VALUE}, {"data":"TEXT"} or {"base64":"BYTES"}, and may have "headers". Put ' +
  'your own value in "json".';

/** Conditions apply to the whole request, so they belong in the query. */
const conditions = ["close", "expected_seq", "fencing_token"];

type Issue = z.core.$ZodIssue;

/** The problem for a JSON body of the wrong shape. It says how to send what was probably meant. */
function invalidBatch({ issues }: z.ZodError): ProblemError {
  const position = issues[0]?.path[1];
  const problem = invalidBody(issues, typeof position === "number" ? position : undefined);
  const moved = issues.filter(({ path }) => path.length === 0).flatMap(unknownKeys);
  const condition = moved.find((key) => conditions.includes(key));
  if (condition !== undefined)
    return hinted(problem, `Pass "${condition}" in the query: …/records?${condition}=….`);
  return hasWrongShape(issues, 2) ? hinted(problem, RECORD_FORMS) : problem;
}

/** The problem for a line of NDJSON. `record` is its position in the batch. */
function invalidLine({ issues }: z.ZodError, line: number, record: number): ProblemError {
  const placed = issues.map(({ path, message }) => ({ path: [record, ...path], message }));
  const { options } = invalidBody(placed, record);
  const faults = issues.map(({ path, message }) =>
    path.length === 0 ? message : `"${path.join(".")}" ${message}`,
  );
  const detail = `Line ${line}, record ${record}: ${faults.join("; ")}.`;
  const problem = new ProblemError("invalid-body", detail, { members: { ...options.members, line } });
  return hasWrongShape(issues, 0) ? hinted(problem, RECORD_FORMS) : problem;
}

/** Whether a record is not an object, or has unknown members. `depth` is the length of a record's path. */
function hasWrongShape(issues: readonly Issue[], depth: number): boolean {
  const codes = issues.filter(({ path }) => path.length === depth).map(({ code }) => code);
  return codes.includes("unrecognized_keys") || codes.includes("invalid_type");
}

function unknownKeys(issue: Issue): readonly string[] {
  return issue.code === "unrecognized_keys" ? issue.keys : [];
}

function hinted({ kind, message, options }: ProblemError, hint: string): ProblemError {
  return new ProblemError(kind, `${message}${message.endsWith(".") ? "" : "."} ${hint}`, options);
}

const LENGTH_BYTES = 4;

/**
 * Decodes a framed body, in which each record is preceded by its length (4 bytes, big-endian). Records that
 * are valid UTF-8 are stored as text. Modifies `body`. Throws `invalid-body` and `too-large`.
 */
function framedBatch(body: Uint8Array): SentBatch {
  const sizes = takeSizes(body);
  assertBatchSizes(sizes);
  const areTexts = isUtf8(body);
  const batch = new BatchWriter(sizes.length, body.length);
  let start = 0;
  for (const size of sizes) {
    start += LENGTH_BYTES;
    const end = start + size;
    const isText = areTexts || isUtf8(body.subarray(start, end));
    batch.add(isText ? "text" : "binary", [], body, start, end);
    start = end;
  }
  return { ...batch.finish(), contentType: null };
}

/**
 * Returns the lengths of the records, and overwrites them with zeros in `body`. Zeros are valid UTF-8, so one
 * check of the whole body then shows whether all records are text.
 */
function takeSizes(body: Uint8Array): readonly number[] {
  const view = dataViewOf(body);
  const sizes: number[] = [];
  for (let at = 0; at < body.length; ) {
    if (sizes.length === BATCH_RECORDS_MAX) throw tooMany();
    const left = body.length - at - LENGTH_BYTES;
    const size = left < 0 ? 0 : view.getUint32(at);
    if (size > left) throw cutOff(sizes.length, size, left);
    view.setUint32(at, 0);
    sizes.push(size);
    at += LENGTH_BYTES + size;
  }
  return sizes;
}

function cutOff(record: number, size: number, left: number): ProblemError {
  const detail =
    left < 0
      ? `The length of record ${record} is cut off: it needs ${LENGTH_BYTES} bytes.`
      : `Record ${record} should have ${size} bytes, but the body ends after ${left}.`;
  return new ProblemError("invalid-body", detail, { members: { record } });
}

/** Throws `too-large` unless records of these sizes, in bytes, fit into one batch. */
export function assertBatchSizes(sizes: readonly number[], bytesMax = BATCH_BYTES_MAX): void {
  let sum = 0;
  for (const [record, bytes] of sizes.entries()) {
    if (bytes > RECORD_BYTES_MAX) throw tooLarge(`Record ${record}`, bytes, RECORD_BYTES_MAX, { record });
    sum += bytes;
  }
  if (sum > bytesMax) throw tooLarge("The batch", sum, bytesMax);
}

function tooLarge(what: string, bytes: number, bytes_max: number, members = {}): ProblemError {
  const detail = `${what} has ${bytes} bytes, but the limit is ${bytes_max}.`;
  return new ProblemError("too-large", detail, { members: { ...members, bytes, bytes_max } });
}

function tooMany(): ProblemError {
  const detail = `A batch can have at most ${BATCH_RECORDS_MAX} records.`;
  return new ProblemError("too-large", detail, { members: { records_max: BATCH_RECORDS_MAX } });
}
