// Converts the body of a Durable Streams request into records. A JSON message is stored exactly as it was
// sent.

import { JSON_TYPE } from "../../log/decide-append.ts";
import { RECORD_BYTES_MAX, STREAM_BATCH_BYTES_MAX } from "../../log/limits.ts";
import { encodeRecords, type RawRecord } from "../../log/records.ts";
import type { Batch } from "../../log/types.ts";
import {
  CLOSE_ARRAY,
  containerEnd,
  JSON_DEPTH_MAX,
  OPEN_ARRAY,
  SCAN_FAILED,
  UNSCANNABLE,
  valueEnd,
  whitespaceEnd,
} from "../../protocol/http/json-scanner.ts";
import { isMediaType, parseMediaType } from "../../protocol/http/media-type.ts";
import { decodeText, parseJson } from "../../protocol/http/parse-json.ts";
import { ProblemError } from "../../protocol/http/problem.ts";
import { invalidParameter } from "../../protocol/http/validation.ts";
import * as z from "../../protocol/http/zod.ts";
import { assertBatchSizes, JSON_BODY_BYTES_MAX } from "../../protocol/records/append-body.ts";
import { bytesRecord, invalidRecord } from "../../protocol/records/record-input.ts";
import { binaryBodyDoc } from "../http/api-route.ts";
import { readBody } from "../http/body.ts";

/**
 * The maximum number of messages in one JSON body. It is high because clients send all their waiting messages
 * together, and we must store them as one entry.
 */
export const MESSAGES_MAX = 50_000;

/** Reads the body, within the limit of its type. Throws the problems of `readBody`. */
export function readMessages(request: Request): Promise<Uint8Array> {
  const { essence } = parseMediaType(request.headers.get("Content-Type"));
  return readBody(
    request,
    essence === JSON_TYPE ? JSON_BODY_BYTES_MAX : STREAM_BATCH_BYTES_MAX,
    MESSAGES_MAX,
  );
}

/**
 * The records of a body. For JSON (§9.1), each element of an array is a record, and any other value is one
 * record. Throws the problems `invalid-body` and `too-large`.
 */
export function toRecords(body: Uint8Array, contentType: string | null): readonly RawRecord[] {
  if (body.length === 0) return [];
  if (contentType !== JSON_TYPE) return bytesToRecords(body);
  const text = decodeText(body);
  const hasByteOrderMark = body[0] === 0xef && body[1] === 0xbb && body[2] === 0xbf;
  const records: RawRecord[] = [];
  const take = (at: number): number => {
    const end = records.length < MESSAGES_MAX ? valueEnd(body, at, JSON_DEPTH_MAX) : SCAN_FAILED;
    if (end !== SCAN_FAILED) records.push({ format: "json", headers: [], value: body.subarray(at, end) });
    return end;
  };
  const start = whitespaceEnd(body, hasByteOrderMark ? 3 : 0);
  const end = body[start] === OPEN_ARRAY ? containerEnd(body, start, CLOSE_ARRAY, take) : take(start);
  if (end !== SCAN_FAILED && whitespaceEnd(body, end) === body.length) return records;
  // `JSON.parse` gives the best message about a syntax error.
  const value = parseJson(text);
  if (Array.isArray(value) && value.length > MESSAGES_MAX) {
    const detail = `A body has at most ${MESSAGES_MAX} messages.`;
    throw new ProblemError("too-large", detail, { members: { records_max: MESSAGES_MAX } });
  }
  throw invalidRecord(records.length, UNSCANNABLE);
}

/** One record, or two if the bytes are too long for one. Text is cut between characters, and stays text. */
export function bytesToRecords(bytes: Uint8Array): readonly RawRecord[] {
  if (bytes.length <= RECORD_BYTES_MAX) return [bytesRecord(bytes)];
  let cut = RECORD_BYTES_MAX;
  while (cut > RECORD_BYTES_MAX - 3 && isContinuationByte(bytes[cut])) cut -= 1;
  return [bytesRecord(bytes.subarray(0, cut)), bytesRecord(bytes.subarray(cut))];
}

/** A character of UTF-8 ends with up to three such bytes (RFC 3629 §3). */
const isContinuationByte = (byte = 0): boolean => (byte & 0xc0) === 0x80;

/** The batch of some records; null for none. Throws the problem `too-large`. */
export function toOptionalBatch(records: readonly RawRecord[]): Batch | null {
  if (records.length === 0) return null;
  const sizes = records.map(({ value }) => value.length);
  assertBatchSizes(sizes, STREAM_BATCH_BYTES_MAX);
  return { count: records.length, records: encodeRecords(records) };
}

export const DEFAULT_TYPE = "application/octet-stream";

/** How a stream's records are joined and shown (§5.8, §9). */
export type ContentKind = "json" | "text" | "binary";

/** The kind of a stream of this type; `contentType` is null if its records have no common type. */
export function contentKindOf(contentType: string | null): ContentKind {
  if (contentType === JSON_TYPE) return "json";
  return contentType?.startsWith("text/") ? "text" : "binary";
}

/**
 * The media type in a request, without parameters, in lower case, or null if there is none. Throws the
 * problem `invalid-request`.
 */
export function contentTypeOf(headers: Headers): string | null {
  const header = headers.get("Content-Type");
  if (header === null) return null;
  const { essence } = parseMediaType(header);
  if (isMediaType(essence)) return essence;
  throw invalidParameter("header", "Content-Type", "must be a media type");
}

/** The content of a body (§9): JSON of this schema, or bytes. */
const bodyOf = (schema: z.ZodType, ofJson: string, ofBytes: string) => ({
  "application/json": { schema: schema.meta({ description: ofJson, example: [{ id: 1 }] }) },
  "*/*": binaryBodyDoc(ofBytes),
});

/** Messages in the bodies of requests and responses. */
export const messageDocs = {
  given: bodyOf(z.unknown(), "One message, or an array of them.", "Any other type: bytes."),
  taken: bodyOf(z.array(z.unknown()), "The messages.", "The bytes of a stream of any other type."),
};
