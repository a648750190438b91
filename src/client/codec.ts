// Converts records and snapshots between the client's types and the API's JSON, and validates values against
// the log's schema. schema.ts decides what is stored of a valid value.

import type { StandardSchemaV1 } from "@standard-schema/spec";
import { ArgumentError, aByteArray, anObject, aString, checkedValue } from "./arguments.ts";
import { TimberlineError } from "./errors.ts";
import { jsonMemberText, jsonTextOf, splitJson, stringifyStrictly, withJsonText } from "./json-text.ts";
import { applySchema, describeIssues, storedText, storedTextSync } from "./schema.ts";

/**
 * A record that was read from a log. Its content is in exactly one of `json`, `data` and `bytes`, depending
 * on how it was appended.
 */
export interface LogRecord<Json = unknown> {
  /** The record's position in the log. Sequence numbers count from 0 without gaps. */
  readonly seq: number;
  /**
   * When the record was appended, by the leader's clock, in milliseconds since the epoch. Timestamps never
   * decrease within a log.
   */
  readonly timestamp: number;
  /** The headers as they were appended; `{}` if there were none. */
  readonly headers: Readonly<Record<string, string>>;
  /** The JSON value, or `undefined` if the record holds text or bytes. */
  readonly json: Json;
  /**
   * The original text of a JSON record, which preserves numbers that are too large for `json`. This property
   * is not enumerable, so `{ ...record }` leaves it out. If you append the unchanged record, it keeps this
   * text. The text is extracted on demand, so a record keeps its whole page in memory until you copy it.
   */
  readonly jsonText?: string;
  /** The content of a text record. */
  readonly data?: string;
  /** The content of a binary record. */
  readonly bytes?: Uint8Array<ArrayBuffer>;
}

interface WithHeaders {
  /** Up to 64 strings that are stored and returned with the record. @default {} */
  readonly headers?: Readonly<Record<string, string>>;
}

/**
 * A record to append: a JSON value, text or bytes. A log with a schema accepts only JSON. Use `jsonText` to
 * store JSON exactly as written, such as `'{"id":674342688083283970}'`.
 */
export type RecordInput<Json = unknown> = WithHeaders &
  (
    | { readonly json: Json }
    | { readonly jsonText: string }
    | (unknown extends Json ? { readonly data: string } | { readonly bytes: Uint8Array } : never)
  );

/** A record as the API returns it. */
export interface WireRecord extends Omit<LogRecord, "bytes" | "jsonText"> {
  readonly base64?: string;
  /** Finds the text of `json` in the answer that the record came in. */
  findText?: () => string | undefined;
}

/** Parses a response that may contain `records`. Their original text is extracted only on demand. */
export function parseWithRecords<Answer>(text: string): Answer {
  const answer = JSON.parse(text);
  const records: readonly WireRecord[] = Array.isArray(answer?.records) ? answer.records : [];
  let texts: readonly string[] | undefined;
  records.forEach((record, at) => {
    record.findText = () => {
      texts ??= splitJson(jsonMemberText(text, "records") ?? "");
      return jsonMemberText(texts[at], "json");
    };
  });
  return answer;
}

/** Parses a single record. */
export function parseRecord(text: string): WireRecord {
  const record: WireRecord = JSON.parse(text);
  record.findText = () => jsonMemberText(text, "json");
  return record;
}

/**
 * An application's state at a position in its log. Its content is in one of `json`, `data` and `bytes`,
 * depending on how it was saved.
 */
export interface Snapshot<State = unknown> extends Pick<LogRecord<State>, "json" | "data" | "bytes"> {
  /** Distinguishes a snapshot from a record. */
  readonly isSnapshot: true;
  /** The snapshot covers all records before this sequence number. */
  readonly before: number;
  /** When it was saved, in milliseconds since the epoch. */
  readonly timestamp: number;
}

/** The content of a snapshot: JSON, text or bytes. The log's schema does not apply to it. */
export type SnapshotInput =
  | { readonly json: unknown }
  | { readonly data: string }
  | { readonly bytes: Uint8Array };

/** A snapshot as the API returns it. */
export interface WireSnapshot extends Omit<Snapshot, "isSnapshot" | "bytes"> {
  readonly base64?: string;
}

/** The body that saves a snapshot. Throws a `TypeError` unless the value has exactly one form. */
export function encodeSnapshot(value: SnapshotInput): {
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | Uint8Array<ArrayBuffer>;
} {
  const { json, data, bytes } = ofOneForm(value as Partial<LogRecord>, "A snapshot");
  const type = bytes ? "application/octet-stream" : data === undefined ? "application/json" : "text/plain";
  // Copy the bytes, because the caller's state may move on before the last attempt is sent.
  const body = bytes ? new Uint8Array(bytes) : (data ?? stringifyStrictly(json));
  return { headers: { "Content-Type": type }, body };
}

export function decodeSnapshot<State>({ base64, ...snapshot }: WireSnapshot): Snapshot<State> {
  return {
    ...snapshot,
    isSnapshot: true,
    json: snapshot.json as State,
    ...(base64 && { bytes: fromBase64(base64) }),
  };
}

/**
 * The optional schema of a log, which validates values both when they are appended and when they are read.
 */
export type Schema<In, Out = unknown> = StandardSchemaV1<In, Out> | undefined;

/** Validates a batch, and returns the JSON text of each record. Throws the problem `invalid-value`. */
export async function encodeBatch<In>(
  schema: Schema<In>,
  records: readonly RecordInput<In>[],
): Promise<string[]> {
  // Encode before the first `await`. After it, the caller may have refilled its array for the next append.
  const drafts = records.map((record) => draftOf(record as Partial<LogRecord>));
  if (schema === undefined) return drafts.map(encoded);
  return Promise.all(
    drafts.map(async (draft, at) => {
      const which = drafts.length === 1 ? "The value" : `Record ${at} of the batch`;
      const output = validValue(await schema["~standard"].validate(asRead(draft)), null, which);
      return encoded({ ...draft, text: await storedText(schema, { ...draft, output }) });
    }),
  );
}

/**
 * Validates and encodes one record synchronously, so that a producer keeps the order of its calls. Throws
 * `invalid-value`, or a `TypeError` if the schema is asynchronous.
 */
export function encodeRecord<In>(schema: Schema<In>, record: RecordInput<In>): string {
  const draft = draftOf(record as Partial<LogRecord>);
  if (schema === undefined) return encoded(draft);
  const result = schema["~standard"].validate(asRead(draft));
  if (result instanceof Promise) throw new ArgumentError("A producer needs a synchronous schema.");
  const output = validValue(result, null, "The value");
  return encoded({ ...draft, text: storedTextSync(schema, { ...draft, output }) });
}

/**
 * Returns a value as readers will see it, after a round trip through JSON. Without this, a `Date` would pass
 * `z.date()` at the writer, and then fail at every reader as a string.
 */
function asRead({ text }: Draft): unknown {
  return text === "" ? undefined : JSON.parse(text);
}

/**
 * Returns a record's JSON value. Throws a `TypeError` unless `jsonText` is exactly one value: the text is
 * spliced into the request, so `1},{"json":2` would inject a second record.
 */
function jsonOf(record: Pick<Partial<LogRecord>, "json" | "jsonText" | "headers">): unknown {
  if (record.json !== undefined || record.jsonText === undefined) return record.json;
  const rule = "jsonText must be the text of one JSON value, in well-formed Unicode.";
  if (typeof record.jsonText !== "string" || /\p{Surrogate}/u.test(record.jsonText))
    throw new ArgumentError(rule);
  try {
    return JSON.parse(record.jsonText);
  } catch (cause) {
    throw new ArgumentError(rule, { cause });
  }
}

/** Decodes records that were read. Throws the problem `invalid-value`. */
export async function decodeWireRecords<Out>(
  schema: Schema<unknown, Out>,
  records: readonly WireRecord[],
): Promise<LogRecord<Out>[]> {
  const page = records.map((record) => decoded(record, record.json as Out));
  if (schema !== undefined)
    await Promise.all(page.map(async (record) => validValue(await applySchema(schema, record), record.seq)));
  return page;
}

/**
 * Decodes pages, and skips empty ones. A snapshot is a page of its own. If a record does not fit the schema,
 * the reader first gets all records before it.
 */
export async function* decodePages<Out>(
  schema: Schema<unknown, Out>,
  pages: AsyncIterable<{ readonly records: readonly WireRecord[]; readonly snapshot?: WireSnapshot | null }>,
): AsyncGenerator<readonly (LogRecord<Out> | Snapshot)[], void, undefined> {
  for await (const { records, snapshot } of pages) {
    if (snapshot) yield [decodeSnapshot(snapshot)];
    const page = await decodeWireRecords(schema, records).catch(() => null);
    // Some record is invalid. Decode them one by one, so that the error comes at the right position.
    if (page === null) for (const record of records) yield decodeWireRecords(schema, [record]);
    else if (page.length > 0) yield page;
  }
}

/** A copy of a record to append, which the caller can no longer change. */
interface Draft {
  /** The JSON value. It is empty if the record holds text or bytes. */
  readonly text: string;
  readonly isVerbatim: boolean;
  /** The other fields, as a JSON object. */
  readonly rest: string;
}

function encoded({ text, rest }: Draft): string {
  if (text === "") return rest;
  return rest === "{}" ? `{"json":${text}}` : `{"json":${text},${rest.slice(1)}`;
}

/**
 * Serializes a record. Fields such as `seq` are dropped, so a record that was read can be appended
 * again. A malformed record throws a `TypeError` here, because the API's error would use other field names.
 */
function draftOf(record: Partial<LogRecord>): Draft {
  const { data, bytes, headers } = record;
  ofOneForm({ json: jsonOf(record), data, bytes }, "A record");
  // `append({ json, expectedSeq })` would append without its condition. A handler's record has its own `id`.
  for (const name of ["expectedSeq", "fencingToken", "close", "create", "id"])
    if (name in record && !("seq" in record))
      throw new ArgumentError(`${name} is an option of append, not a field of a record.`);
  // JSON would turn a `Headers` object or a `Map` into `{}`.
  if (headers !== undefined) checkedValue("headers", headers, anObject);
  const text = jsonTextOf(record) ?? "";
  const rest = JSON.stringify({ data, base64: bytes && toBase64(bytes), headers });
  return { text, isVerbatim: text === record.jsonText, rest };
}

function ofOneForm<T extends Partial<Record<"json" | "data" | "bytes", unknown>>>(
  value: T,
  called: string,
): T {
  if (value.data !== undefined) checkedValue("data", value.data, aString);
  // An `ArrayBuffer` has no `length`, and would be stored as an empty record.
  if (value.bytes !== undefined) checkedValue("bytes", value.bytes, aByteArray);
  if ([value.json, value.data, value.bytes].filter((form) => form !== undefined).length === 1) return value;
  throw new ArgumentError(`${called} needs exactly one of json, data and bytes.`);
}

function decoded<Out>(record: WireRecord, json: Out): LogRecord<Out> {
  const { seq, timestamp, headers, data, base64, findText } = record;
  if (data !== undefined) return { seq, timestamp, headers, data, json };
  if (base64 !== undefined) return { seq, timestamp, headers, json, bytes: fromBase64(base64) };
  const plain = { seq, timestamp, headers, json };
  return findText === undefined ? plain : withJsonText(plain, findText);
}

function validValue<Out>(
  result: StandardSchemaV1.Result<Out>,
  seq: number | null,
  which = `Record ${seq}`,
): Out {
  if (result.issues === undefined) return result.value;
  const { issues } = result;
  const detail = `${which} does not fit the schema: ${describeIssues(issues)}`;
  throw new TimberlineError({ kind: "invalid-value", status: 0, detail, seq, issues });
}

/** How many arguments to pass to `String.fromCharCode` at a time. All runtimes allow this many. */
const PIECE_LENGTH = 8_192;

/** Base64 (RFC 4648 §4). */
export function toBase64(bytes: Uint8Array): string {
  let text = "";
  for (let at = 0; at < bytes.length; at += PIECE_LENGTH)
    text += String.fromCharCode(...bytes.subarray(at, at + PIECE_LENGTH));
  return btoa(text);
}

export function fromBase64(text: string): Uint8Array<ArrayBuffer> {
  return Uint8Array.from(atob(text), (character) => character.charCodeAt(0));
}

/** URL-safe Base64 without padding (RFC 4648 §5). */
export function toBase64Url(bytes: Uint8Array): string {
  return toBase64(bytes).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}

export function fromBase64Url(text: string): Uint8Array<ArrayBuffer> {
  return fromBase64(text.replaceAll("-", "+").replaceAll("_", "/"));
}
