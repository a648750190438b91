import { decodeBase64 } from "hono/utils/encode";
import { HEADERS_MAX } from "../../log/limits.ts";
import type { LogRecord } from "../../log/records.ts";
import { isUtf8 } from "../body.ts";
import {
  type Extent,
  elementsOf,
  type HeadersInput,
  hasLoneSurrogate,
  isHeaders,
  memberOf,
  namesOf,
  repeatedIn,
  rootStart,
} from "../json-scanner.ts";
import { Problem } from "../problem.ts";
import * as z from "../zod.ts";

/** How deep a JSON value may be nested. */
export const JSON_DEPTH_MAX = 128;

const utf8 = new TextEncoder();
const base64Pattern = /^[A-Za-z0-9+/]*={0,2}$/;

/** Not `z.record`, which drops the name `__proto__`. */
const headers = z
  .custom<HeadersInput>(isHeaders, `must be an object of at most ${HEADERS_MAX} well-formed strings`)
  .openapi({ type: "object", additionalProperties: { type: "string" }, maxProperties: HEADERS_MAX });

/** A record in JSON. */
export const recordInput = z
  .strictObject({
    data: z
      .string()
      .refine((text) => text.isWellFormed(), "must be well-formed Unicode")
      .optional()
      .openapi({ description: "A text." }),
    json: z.unknown().optional().openapi({
      description: "It is kept, and comes back, as the text that was sent.",
    }),
    base64: z.string().optional().openapi({ description: "Bytes (RFC 4648 §4, padded).", format: "byte" }),
    headers: headers.optional().openapi({ description: "Texts by name, which come back with the record." }),
  })
  .openapi("RecordInput", {
    example: { json: { id: 1 } },
    description: "Exactly one of `data`, `json` and `base64`.",
  });

export type RecordInput = z.infer<typeof recordInput>;

/**
 * A record, as it is stored. `source` is the text of `json`, if it has one. `at` is its position in the batch, for the
 * problem `invalid-body`.
 */
export function toRecord(input: RecordInput, source: Source | null, at: number): LogRecord {
  const { data, base64 } = input;
  const forms = Number(data !== undefined) + Number(source !== null) + Number(base64 !== undefined);
  if (forms > 1) throw notOneForm(at);
  const headers = input.headers === undefined ? [] : Object.entries(input.headers);
  if (source !== null) return jsonRecord(source, headers, at);
  if (data !== undefined) return { format: "text", headers, value: utf8.encode(data) };
  if (base64 !== undefined) return { format: "binary", headers, value: bytesOf(base64, at) };
  throw notOneForm(at);
}

/** A record of bytes, as a text if they are UTF-8. */
export function bytesRecord(value: Uint8Array): LogRecord {
  return { format: isUtf8(value) ? "text" : "binary", headers: [], value };
}

/** A record with a JSON value, as the text that was sent. Throws the problem `invalid-body`. */
export function jsonRecord({ text, depth }: Source, headers: LogRecord["headers"], at: number): LogRecord {
  if (depth > JSON_DEPTH_MAX) throw invalidRecord(at, `is nested deeper than ${JSON_DEPTH_MAX}`);
  if (hasLoneSurrogate(text)) throw invalidRecord(at, "has a string that is not well-formed");
  return { format: "json", headers, value: utf8.encode(text) };
}

/** The text of a JSON value, and how deep it is nested. */
export interface Source {
  readonly text: string;
  readonly depth: number;
}

export function sourceAt(text: string, { start, end, depth }: Extent): Source {
  return { text: text.slice(start, end), depth };
}

/**
 * The text of `json` in the record at `start`; null: it has none. Throws `invalid-body` for a name that is there twice, because
 * one of its values would be lost. `at` is as above.
 */
export function recordSource(text: string, start: number, at: number): Source | null {
  const repeated = repeatedIn(text, start);
  if (repeated !== null) throw invalidRecord(at, `has ${JSON.stringify(repeated)} twice`);
  const json = memberOf(text, start, "json");
  return json && sourceAt(text, json);
}

/** The texts of `json` in the records of a batch, `{"records":[…]}`, or of a message that has them. Throws as above. */
export function batchSources(text: string): readonly (Source | null)[] {
  const root = rootStart(text);
  if (namesOf(text, root).filter((name) => name === "records").length > 1)
    throw new Problem("invalid-body", 'The body has "records" twice.');
  const records = memberOf(text, root, "records");
  if (records === null) return [];
  return elementsOf(text, records.start).map(({ start }, at) => recordSource(text, start, at));
}

function notOneForm(at: number): Problem {
  return invalidRecord(at, "needs exactly one of data, json and base64");
}

/** A problem for a record that does not have the documented shape. */
function invalidRecord(at: number, what: string): Problem {
  return new Problem("invalid-body", `Record ${at} ${what}.`, { members: { record: at } });
}

function bytesOf(base64: string, at: number): Uint8Array {
  if (base64.length % 4 !== 0 || !base64Pattern.test(base64)) throw invalidRecord(at, "has malformed base64");
  return decodeBase64(base64);
}
