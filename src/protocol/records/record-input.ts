import { BATCH_RECORDS_MAX, CALL_HEADER, HEADERS_MAX } from "../../log/limits.ts";
import type { RawRecord } from "../../log/records.ts";
import {
  CLOSE_ARRAY,
  containerEnd,
  type HeadersInput,
  isHeaders,
  JSON_DEPTH_MAX,
  membersEnd,
  OPEN_ARRAY,
  SCAN_FAILED,
  scanRecord,
  valueEnd,
  whitespaceEnd,
} from "../http/json-scanner.ts";
import { isUtf8 } from "../http/parse-json.ts";
import { prepare } from "../http/prepare.ts";
import { ProblemError } from "../http/problem.ts";
import * as z from "../http/zod.ts";

const utf8 = new TextEncoder();
const base64Pattern = /^[A-Za-z0-9+/]*={0,2}$/;

/** The headers are not a `z.record`, which would drop the name `__proto__`. */
const headers = z
  .custom<HeadersInput>(isHeaders, `must be an object of at most ${HEADERS_MAX} well-formed strings`)
  .meta({ type: "object", additionalProperties: { type: "string" }, maxProperties: HEADERS_MAX });

/** A record in JSON. */
export const recordInput = z
  .strictObject({
    data: z
      .string()
      .refine((text) => text.isWellFormed(), "must be well-formed Unicode")
      .optional()
      .describe("A text."),
    json: z
      .unknown()
      .optional()
      .describe("Any JSON value. It is stored and returned exactly as you sent it."),
    base64: z.string().optional().meta({ description: "Bytes (RFC 4648 §4, padded).", format: "byte" }),
    headers: headers
      .optional()
      .describe(
        `Key-value pairs of strings, which are returned with the record. \`${CALL_HEADER}\` is dropped.`,
      ),
  })
  .meta({
    ...z.openApiName("RecordInput"),
    example: { json: { id: 1 } },
    description: "Exactly one of `data`, `json` and `base64`.",
  });
prepare(recordInput);

export type ParsedRecord = z.infer<typeof recordInput>;

/**
 * Converts a parsed record to its stored form. `at` is its position in the batch. Throws the problem
 * `invalid-body`.
 */
export function toRecord(input: ParsedRecord, source: JsonSource, at: number): RawRecord {
  const { data, base64 } = input;
  const forms = Number(data !== undefined) + Number(source !== null) + Number(base64 !== undefined);
  if (forms !== 1) throw invalidRecord(at, "needs exactly one of data, json and base64");
  // A writer could otherwise pass a record off as a call, which leaves no dead letter if it fails. We drop
  // the header instead of refusing it, so that a call's record can be copied to another log.
  const headers = Object.entries(input.headers ?? {}).filter(([name]) => name !== CALL_HEADER);
  if (source !== null) return { format: "json", headers, value: source };
  if (data !== undefined) return { format: "text", headers, value: utf8.encode(data) };
  return { format: "binary", headers, value: bytesOf(base64 ?? "", at) };
}

/** Wraps bytes in a record, which has the format `text` if they are valid UTF-8. */
export function bytesRecord(value: Uint8Array): RawRecord {
  return { format: isUtf8(value) ? "text" : "binary", headers: [], value };
}

/** The value of `json` in a record, as it was sent. Null if the record has none. */
export type JsonSource = Uint8Array | null;

/**
 * The source of the record in a line of valid JSON. `at` is its position in the batch. Throws the problem
 * `invalid-body`.
 */
export function lineSource(line: string, at: number): JsonSource {
  const record = scanRecord(utf8.encode(line));
  if (typeof record === "string") throw invalidRecord(at, record);
  return record.member("json");
}

/**
 * The sources of the records in `{"records":[…]}`. The schema must have accepted `text`. Throws the problem
 * `invalid-body`.
 */
export function batchSources(text: string): readonly JsonSource[] {
  const bytes = utf8.encode(text);
  const sources: JsonSource[] = [];
  const recordEnd = (start: number): number => {
    if (sources.length === BATCH_RECORDS_MAX) return SCAN_FAILED;
    const record = scanRecord(bytes, start);
    if (typeof record === "string") throw invalidRecord(sources.length, record);
    sources.push(record.member("json"));
    return record.end;
  };
  let lists = 0;
  const end = membersEnd(bytes, whitespaceEnd(bytes, 0), (name, at) => {
    if (name !== "records") return valueEnd(bytes, at, JSON_DEPTH_MAX);
    lists += 1;
    return lists === 1 && bytes[at] === OPEN_ARRAY
      ? containerEnd(bytes, at, CLOSE_ARRAY, recordEnd)
      : SCAN_FAILED;
  });
  // The schema has checked the last value of each name. So the scanner can only fail here if a name occurs
  // twice.
  if (end === SCAN_FAILED)
    throw new ProblemError("invalid-body", 'The body has "records", or another name, twice.');
  return sources;
}

/** A problem for a record that does not have the documented shape. */
export function invalidRecord(at: number, what: string): ProblemError {
  return new ProblemError("invalid-body", `Record ${at} ${what}.`, { members: { record: at } });
}

function bytesOf(base64: string, at: number): Uint8Array {
  if (base64.length % 4 !== 0 || !base64Pattern.test(base64)) throw invalidRecord(at, "has malformed base64");
  const text = atob(base64);
  const bytes = new Uint8Array(text.length);
  for (let offset = 0; offset < text.length; offset += 1) bytes[offset] = text.charCodeAt(offset);
  return bytes;
}
