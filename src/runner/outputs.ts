/**
 * Validates and collects the records that a handler emits. The leader commits them in one entry with the
 * handler's new position, so the outputs of an invocation must fit into one entry. An invalid output would be
 * just as invalid in a retry, so it throws `NonRetryableError`.
 */

import type { StandardSchemaV1 } from "@standard-schema/spec";
import type { LogRecord as ClientRecord, RecordInput } from "../client/codec.ts";
import { jsonTextOf } from "../client/json-text.ts";
import type { LogDefinition } from "../client/log-definition.ts";
import { describeIssues, storedTextSync } from "../client/schema.ts";
import type { Output } from "../core/handlers/state.ts";
import { BATCH_BYTES_MAX, BATCH_RECORDS_MAX, HEADERS_MAX } from "../core/log/limits.ts";
import { encodeRecords, type RawRecord, recordBytes } from "../core/log/records.ts";
import { blanksEnd, isHeaders, JSON_DEPTH_MAX, NONE, valueEnd } from "../protocol/http/json-scanner.ts";
import { isLogName } from "../protocol/http/log-name.ts";
import { NonRetryableError } from "./errors.ts";

/** The most logs that one call of a handler's function may emit to. */
export const EMIT_LOGS_MAX = 100;

/**
 * An invocation ends once its outputs reach this size. The size is only checked between calls of the
 * function, so the entry needs room for all that one more call may emit.
 */
const ENOUGH_BYTES = 262_144;

const utf8 = new TextEncoder();
const decoder = new TextDecoder();

/** Emitted records, grouped by log. */
export class Outputs {
  readonly #records = new Map<string, RawRecord[]>();
  #count = 0;
  #bytes = 0;
  /** An upper bound on the bytes that encoding adds to the records. */
  #framingBytes = 0;

  /** Adds a copy of a record. Throws `NonRetryableError` if it is invalid or exceeds a limit. */
  add(log: string, input: RecordInput, schema?: StandardSchemaV1): void {
    if (!isLogName(log)) throw invalid(`${JSON.stringify(log)} is not a valid log name`);
    const given = (input ?? {}) as Partial<ClientRecord>;
    const record = schema === undefined ? toRecord(given) : toTypedRecord(given, schema, log);
    if (this.#count === BATCH_RECORDS_MAX) throw tooMuch(`${BATCH_RECORDS_MAX} records`);
    if (this.#bytes + recordBytes(record) > BATCH_BYTES_MAX) throw tooMuch(`${BATCH_BYTES_MAX} bytes`);
    if (this.#records.size === EMIT_LOGS_MAX && !this.#records.has(log))
      throw tooMuch(`records for ${EMIT_LOGS_MAX} logs`);
    this.#push(log, record);
  }

  /** Adds the outputs of a successful call. */
  addAll(other: Outputs): void {
    for (const [log, records] of other.#records) for (const record of records) this.#push(log, record);
  }

  #push(log: string, record: RawRecord): void {
    const records = this.#records.get(log) ?? [];
    records.push(record);
    this.#records.set(log, records);
    this.#count += 1;
    this.#bytes += recordBytes(record);
    // MessagePack adds at most 9 bytes to a record, and 5 each to the name and the value of a header.
    this.#framingBytes += 9 + 10 * record.headers.length;
  }

  get isEnough(): boolean {
    return this.#bytes + this.#framingBytes >= ENOUGH_BYTES || this.#records.size >= EMIT_LOGS_MAX;
  }

  /** Packs the records into as few batches as the limits of an append allow. */
  toBatches(): Output[] {
    return [...this.#records].flatMap(([log, records]) =>
      Array.from(batchesOf(records), (batch) => ({
        log,
        count: batch.length,
        records: encodeRecords(batch),
        isJson: batch.every(({ format }) => format === "json"),
      })),
    );
  }
}

/** The log that `emit` was given. Untyped code may pass anything, so `Outputs.add` checks the name. */
export function targetOf(log: string | LogDefinition): LogDefinition {
  if (typeof log !== "object" || log === null) return { name: log, schema: undefined };
  if ("pattern" in log) throw invalid(`"${log.pattern}" is a family of logs. Choose one with of()`);
  return log;
}

/**
 * Validates the value as readers will see it, after serialization. A `Date`, for example, is then a string.
 */
function toTypedRecord(input: Partial<ClientRecord>, schema: StandardSchemaV1, log: string): RawRecord {
  const record = toRecord(input);
  if (record.format !== "json") throw invalid(`${log} has a schema, and only accepts json`);
  const text = decoder.decode(record.value);
  const result = schema["~standard"].validate(JSON.parse(text));
  if (result instanceof Promise) {
    // `emit` is synchronous, so nothing awaits this promise. Avoid an unhandled rejection.
    result.catch(() => undefined);
    throw invalid(`the schema of ${log} is asynchronous or threw an error`);
  }
  if (result.issues !== undefined)
    throw invalid(`the value does not fit the schema of ${log}: ${describeIssues(result.issues)}`);
  const jsonText = storedTextSync(schema, {
    text,
    output: result.value,
    isVerbatim: text === input.jsonText,
  });
  return jsonText === text ? record : toRecord({ jsonText, headers: input.headers ?? {} });
}

function* batchesOf(records: readonly RawRecord[]): Iterable<RawRecord[]> {
  let batch: RawRecord[] = [];
  let bytes = 0;
  for (const record of records) {
    const size = recordBytes(record);
    if (batch.length === BATCH_RECORDS_MAX || bytes + size > BATCH_BYTES_MAX) {
      yield batch;
      batch = [];
      bytes = 0;
    }
    batch.push(record);
    bytes += size;
  }
  yield batch;
}

/**
 * Applies the same rules as an append over HTTP. JSON must be validated here, because its text is later
 * copied into responses without being parsed.
 */
function toRecord(input: Partial<ClientRecord>): RawRecord {
  const { data, bytes, headers: named = {} } = input;
  const json = jsonOf(input);
  if ([json, data, bytes].filter((form) => form !== undefined).length !== 1)
    throw invalid("a record needs exactly one of json, data and bytes");
  // A `Headers` object or a `Map` has no fields, so its entries would be lost.
  if (!isHeaders(named) || Symbol.iterator in named)
    throw invalid(`headers must be an object of at most ${HEADERS_MAX} strings`);
  const headers = Object.entries(named);
  if (bytes instanceof Uint8Array) return { format: "binary", headers, value: new Uint8Array(bytes) };
  const text = json ?? data;
  if (typeof text !== "string" || !text.isWellFormed())
    throw invalid("data must be a well-formed string, and bytes a Uint8Array");
  const value = utf8.encode(text);
  if (json === undefined) return { format: "text", headers, value };
  const start = blanksEnd(value, 0);
  const end = valueEnd(value, start, JSON_DEPTH_MAX);
  if (end === NONE || blanksEnd(value, end) < value.length)
    throw invalid(`json must be well-formed, and at most ${JSON_DEPTH_MAX} levels deep`);
  return { format: "json", headers, value: value.subarray(start, end) };
}

/**
 * Serializes the value. A BigInt or a circular reference would fail in every retry and hold up the log, so
 * the error is not retryable.
 */
function jsonOf(input: Partial<ClientRecord>): string | undefined {
  // After a forgotten `await`, the promise would silently be stored as `{}`.
  if (input.json instanceof Promise) throw invalid("json is a promise. Await it first");
  try {
    return jsonTextOf(input);
  } catch (error) {
    throw invalid(`json can't be serialized (${error})`);
  }
}

export const invalid = (rule: string): NonRetryableError => new NonRetryableError(`Can't emit: ${rule}.`);

const tooMuch = (limit: string) => invalid(`one call of a handler may emit at most ${limit}`);
