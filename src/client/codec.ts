import type { StandardSchemaV1 } from "@standard-schema/spec";
import type { ApiCall } from "./connection.ts";
import { TimberlineError } from "./errors.ts";
import { jsonTextOf, memberOf, partsOf, withJsonText } from "./json-text.ts";

/**
 * A record as it is read. It has the form in which it was appended: exactly one of `json`, `data` and
 * `bytes`.
 */
export interface LogRecord<Json = unknown> {
  /** Its position in the log: counts from 0 without gaps. */
  readonly seq: number;
  /** The leader's clock when it was appended, ms since the epoch; never decreases within a log. */
  readonly timestamp: number;
  /** The headers as they were appended; `{}` if there were none. */
  readonly headers: Readonly<Record<string, string>>;
  /** The value; `undefined` if the record is a text or bytes. */
  readonly json: Json;
  /**
   * The value as it was written, if the record is JSON. It keeps numbers that are too large for `json`. It is
   * not enumerable, so `{ ...record }` leaves it out.
   */
  readonly jsonText?: string;
  /** The text, if the record is one. */
  readonly data?: string;
  /** The bytes, if the record is neither a JSON value nor a text. */
  readonly bytes?: Uint8Array<ArrayBuffer>;
}

interface WithHeaders {
  /** Up to 64 texts, which come back with the record. @default {} */
  readonly headers?: Readonly<Record<string, string>>;
}

/**
 * A record to append: a JSON value, a text or bytes. A log with a schema takes only JSON values. `jsonText`
 * is a JSON value that is stored as it is written, such as `'{"id":674342688083283970}'`.
 */
export type RecordInput<Json = unknown> = WithHeaders &
  (
    | { readonly json: Json }
    | { readonly jsonText: string }
    | (unknown extends Json ? { readonly data: string } | { readonly bytes: Uint8Array } : never)
  );

/** A record as the API gives it. */
export interface WireRecord extends Omit<LogRecord, "bytes" | "jsonText"> {
  readonly base64?: string;
  /** Finds the text of `json` in the answer that the record came in. */
  findText?: () => string | undefined;
}

/** Parses an answer that may have `records`. Its text is scanned only if somebody asks for a `jsonText`. */
export function parseWithRecords<Answer>(text: string): Answer {
  const answer = JSON.parse(text);
  const records: readonly WireRecord[] = Array.isArray(answer?.records) ? answer.records : [];
  let texts: readonly string[] | undefined;
  records.forEach((record, at) => {
    record.findText = () => {
      texts ??= partsOf(memberOf(text, "records") ?? "");
      return memberOf(texts[at], "json");
    };
  });
  return answer;
}

/** Parses a single record. */
export function parseRecord(text: string): WireRecord {
  const record: WireRecord = JSON.parse(text);
  record.findText = () => memberOf(text, "json");
  return record;
}

/**
 * The state of an application at a position in its log. It has the form in which it was saved: one of `json`,
 * `data` and `bytes`.
 */
export interface Snapshot<State = unknown> extends Pick<LogRecord<State>, "json" | "data" | "bytes"> {
  /** A record does not have this field. */
  readonly isSnapshot: true;
  /** The value is the state that the records before this one result in. */
  readonly before: number;
  /** When it was saved, ms since the epoch. */
  readonly timestamp: number;
}

/** The value of a snapshot: JSON, a text or bytes. The log's schema does not check it. */
export type SnapshotInput =
  | { readonly json: unknown }
  | { readonly data: string }
  | { readonly bytes: Uint8Array };

/** A snapshot as the API gives it. */
export interface WireSnapshot extends Omit<Snapshot, "isSnapshot" | "bytes"> {
  readonly base64?: string;
}

/** The body that saves a snapshot. Throws a `TypeError` unless the value has exactly one form. */
export function encodeSnapshot(value: SnapshotInput): Required<Pick<ApiCall, "headers" | "body">> {
  const { json, data, bytes } = ofOneForm(value as Partial<LogRecord>, "A snapshot");
  const type = bytes ? "application/octet-stream" : data === undefined ? "application/json" : "text/plain";
  return { headers: { "Content-Type": type }, body: bytes ?? data ?? JSON.stringify(json) };
}

export function decodeSnapshot<State>({ base64, ...snapshot }: WireSnapshot): Snapshot<State> {
  return {
    ...snapshot,
    isSnapshot: true,
    json: snapshot.json as State,
    ...(base64 && { bytes: fromBase64(base64) }),
  };
}

/** The schema of a log, if it has one. It checks each value in both directions. */
export type Schema<In, Out = unknown> = StandardSchemaV1<In, Out> | undefined;

/**
 * The JSON text of each record of a batch. A value is stored as it was given, not as the schema transforms
 * it. Throws the problem `invalid-value`.
 */
export async function encodeBatch<In>(
  schema: Schema<In>,
  records: readonly RecordInput<In>[],
): Promise<string[]> {
  if (schema !== undefined) await Promise.all(records.map((record) => parsed(schema, asRead(record), null)));
  return records.map((record) => encoded(record as Partial<LogRecord>));
}

/**
 * The JSON text of one record, at once. Throws `invalid-value`, and a `TypeError` if the schema is
 * asynchronous.
 */
export function encodeRecord<In>(schema: Schema<In>, record: RecordInput<In>): string {
  const result = schema?.["~standard"].validate(asRead(record));
  if (result instanceof Promise) throw new TypeError("A producer needs a schema that is not asynchronous.");
  if (result !== undefined) checked(result, null);
  return encoded(record as Partial<LogRecord>);
}

/** A value as its readers will get it. A `Date` would pass `z.date()` here, and fail there as a string. */
function asRead(record: Parameters<typeof jsonOf>[0]): unknown {
  const text: string | undefined = JSON.stringify(jsonOf(record));
  return text && JSON.parse(text);
}

/** Throws a `TypeError` unless a `jsonText` is one value. Otherwise it could add records to a batch. */
function jsonOf(record: Pick<Partial<LogRecord>, "json" | "jsonText" | "headers">): unknown {
  if (record.json !== undefined || record.jsonText === undefined) return record.json;
  const rule = "jsonText must be the text of one JSON value, in well-formed Unicode.";
  if (typeof record.jsonText !== "string" || /\p{Surrogate}/u.test(record.jsonText))
    throw new TypeError(rule);
  try {
    return JSON.parse(record.jsonText);
  } catch (cause) {
    throw new TypeError(rule, { cause });
  }
}

/** Decodes records that were read. Throws the problem `invalid-value`. */
export async function decode<Out>(
  schema: Schema<unknown, Out>,
  records: readonly WireRecord[],
): Promise<LogRecord<Out>[]> {
  if (schema === undefined) return records.map((record) => decoded(record, record.json as Out));
  return Promise.all(
    records.map(async (record) => decoded(record, await parsed(schema, record.json, record.seq))),
  );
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
    const page = await decode(schema, records).catch(() => null);
    // One by one, the first record that does not fit throws in its turn.
    if (page === null) for (const record of records) yield decode(schema, [record]);
    else if (page.length > 0) yield page;
  }
}

/**
 * The JSON text of a record. Other fields are left out, so a record that was read can be appended again.
 * Throws a `TypeError` here, because the API's refusal would use other field names.
 */
function encoded(record: Partial<LogRecord>): string {
  const { data, bytes, headers } = record;
  ofOneForm({ json: jsonOf(record), data, bytes }, "A record");
  const json = jsonTextOf(record);
  if (json === undefined) return JSON.stringify({ data, base64: bytes && toBase64(bytes), headers });
  return `{"json":${json}${headers === undefined ? "" : `,"headers":${JSON.stringify(headers)}`}}`;
}

function ofOneForm<T extends Partial<Record<"json" | "data" | "bytes", unknown>>>(
  value: T,
  called: string,
): T {
  if ([value.json, value.data, value.bytes].filter((form) => form !== undefined).length === 1) return value;
  throw new TypeError(`${called} needs exactly one of json, data and bytes.`);
}

function decoded<Out>(record: WireRecord, json: Out): LogRecord<Out> {
  const { seq, timestamp, headers, data, base64, findText } = record;
  if (data !== undefined) return { seq, timestamp, headers, data, json };
  if (base64 !== undefined) return { seq, timestamp, headers, json, bytes: fromBase64(base64) };
  const plain = { seq, timestamp, headers, json };
  return findText === undefined ? plain : withJsonText(plain, findText);
}

async function parsed<Out>(
  schema: StandardSchemaV1<unknown, Out>,
  json: unknown,
  seq: number | null,
): Promise<Out> {
  return checked(await schema["~standard"].validate(json), seq);
}

function checked<Out>(result: StandardSchemaV1.Result<Out>, seq: number | null): Out {
  if (result.issues === undefined) return result.value;
  const { issues } = result;
  const which = seq === null ? "The value" : `Record ${seq}`;
  const detail = `${which} does not fit the schema: ${issues.map(({ message }) => message).join("; ")}`;
  throw new TimberlineError({ kind: "invalid-value", status: 0, detail, seq, issues });
}

/** The most arguments in one call of `String.fromCharCode`. All runtimes allow this many. */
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

/** Base64 for addresses, without padding (RFC 4648 §5). */
export function toBase64Url(bytes: Uint8Array): string {
  return toBase64(bytes).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}

export function fromBase64Url(text: string): Uint8Array<ArrayBuffer> {
  return fromBase64(text.replaceAll("-", "+").replaceAll("_", "/"));
}
