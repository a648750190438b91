/**
 * Validates and collects the records that a handler emits. The outputs of a job may all be for other shards,
 * so they must fit into one entry, together with a state. An invalid output would be just as invalid in a
 * retry, so it throws `NonRetryableError`.
 */

import type { StandardSchemaV1 } from "@standard-schema/spec";
import { aDate, aName, anyOfRules, checkedOptions, type TypeRule } from "../../client/arguments.ts";
import type { LogRecord as ClientRecord, RecordInput } from "../../client/codec.ts";
import { jsonTextOf } from "../../client/json-text.ts";
import type { LogDefinition } from "../../client/log-definition.ts";
import { type Duration, toMs } from "../../client/options.ts";
import { describeIssues, type SearchMeter, storedTextSync } from "../../client/schema.ts";
import { BATCH_BYTES_MAX, BATCH_RECORDS_MAX, CALL_HEADER, HEADERS_MAX } from "../../log/limits.ts";
import { encodeRecords, type RawRecord, recordBytes } from "../../log/records.ts";
import type { SchemaVersion } from "../../log/types.ts";
import {
  isHeaders,
  JSON_DEPTH_MAX,
  SCAN_FAILED,
  valueEnd,
  whitespaceEnd,
} from "../../protocol/http/json-scanner.ts";
import { isLogName } from "../../protocol/http/log-name.ts";
import { schemaVersionsForLog } from "../rules/accepted.ts";
import type { JobProgress } from "../rules/invocation.ts";
import type { Output } from "../rules/state.ts";
import { NonRetryableError } from "./errors.ts";
import { OUTPUT_ID_LENGTH, type OutputIds } from "./ids.ts";
import type { EmitOptions } from "./timer-options.ts";

/** The most logs that one run of a handler's function may emit to. */
export const EMIT_LOGS_MAX = 100;

/** How far ahead a timer may be: a leap year. */
export const TIMER_MS_MAX = 366 * 86_400_000;

/** What its id adds to an emitted record. */
const ID_BYTES = 1 + OUTPUT_ID_LENGTH;

/**
 * A job ends once its outputs reach one of these. They are only checked between runs of the function, so the
 * leader needs room for all that one more run may emit.
 */
const enough = { bytes: 262_144 - BATCH_RECORDS_MAX * ID_BYTES, batches: 300, timers: 200 };

/** An upper bound on the encoded fields of an `Output`, apart from its log's name and its records. */
const OUTPUT_FRAMING_BYTES = 96;

/** The same for each of its schemas, apart from the handler's name. */
const SCHEMA_FRAMING_BYTES = 40;

const utf8 = new TextEncoder();
const decoder = new TextDecoder();

type Due = JobProgress["timers"][number]["due"];

/** Where a record goes and when, and the record of the source log that emitted it. */
interface Envelope {
  readonly log: string;
  readonly due: Due | null;
  readonly seq: number;
}

/** The records of one `Output`. The envelope is that of the first. */
interface OpenBatch {
  readonly envelope: Envelope;
  readonly schemas: readonly SchemaVersion[];
  readonly records: RawRecord[];
  bytes: number;
  isJson: boolean;
}

const keyOf = ({ log, due }: Envelope): string => (due === null ? log : `${log} ${JSON.stringify(due)}`);

/** Emitted records, by log and due time, in as few batches as the limits of an append allow. */
export class Outputs {
  readonly #handler: string;
  readonly #schemas: readonly SchemaVersion[];
  readonly #batches: OpenBatch[] = [];
  /** The newest batch for each log, and for each pair of a log and a due time. */
  readonly #logs = new Map<string, OpenBatch>();
  readonly #timers = new Map<string, OpenBatch>();
  #count = 0;
  #bytes = 0;
  /** An upper bound on the bytes that encoding adds to the records. */
  #framingBytes = 0;

  constructor(handler: string, schemas: readonly SchemaVersion[] = []) {
    this.#schemas = schemas;
    this.#handler = handler;
  }

  /** Adds a copy of a record. Throws `NonRetryableError` if it is invalid or exceeds a limit. */
  add(
    envelope: Envelope,
    input: RecordInput,
    ids: OutputIds,
    schema?: StandardSchemaV1,
    meter?: SearchMeter,
  ): void {
    const { log, due } = envelope;
    if (!isLogName(log)) throw invalidOutputError(`${JSON.stringify(log)} is not a valid log name`);
    const record = checkedRecord(input, schema, log, meter);
    if (this.#count === BATCH_RECORDS_MAX) throw tooMuch(`${BATCH_RECORDS_MAX} records`);
    if (this.#bytes + recordBytes(record) > BATCH_BYTES_MAX) throw tooMuch(`${BATCH_BYTES_MAX} bytes`);
    if (due === null && this.#logs.size === EMIT_LOGS_MAX && !this.#logs.has(log))
      throw tooMuch(`records for ${EMIT_LOGS_MAX} logs`);
    this.#push(envelope, { ...record, emittedBy: this.#handler, outputId: ids.next(log, record) });
  }

  /**
   * Adds the outputs of a successful run. Suppose that it has emitted text to a log that only accepts JSON.
   * That output must not share a batch with valid ones of other records, or they would all be refused.
   */
  addAll(other: Outputs): void {
    for (const { envelope, records, isJson } of other.#batches) {
      const key = keyOf(envelope);
      const newest = this.#newest(envelope);
      if (newest.get(key)?.isJson !== isJson) newest.delete(key);
      for (const record of records) this.#push(envelope, record);
    }
  }

  #newest({ due }: Envelope): Map<string, OpenBatch> {
    return due === null ? this.#logs : this.#timers;
  }

  #push(envelope: Envelope, record: RawRecord): void {
    const bytes = recordBytes(record);
    const batch = this.#batchWithRoom(envelope, bytes);
    batch.records.push(record);
    batch.bytes += bytes;
    batch.isJson &&= record.format === "json";
    this.#count += 1;
    this.#bytes += bytes;
    // MessagePack adds at most 11 bytes to a record and its emitter, and 10 to a header.
    this.#framingBytes += 11 + this.#handler.length + ID_BYTES + 10 * record.headers.length;
  }

  #batchWithRoom(envelope: Envelope, bytes: number): OpenBatch {
    const key = keyOf(envelope);
    const newest = this.#newest(envelope);
    const last = newest.get(key);
    if (last && last.records.length < BATCH_RECORDS_MAX && last.bytes + bytes <= BATCH_BYTES_MAX) return last;
    const schemas = schemaVersionsForLog(envelope.log, this.#schemas);
    const batch = { envelope, schemas, records: [], bytes: 0, isJson: true };
    newest.set(key, batch);
    this.#batches.push(batch);
    this.#framingBytes += OUTPUT_FRAMING_BYTES + envelope.log.length;
    for (const { reader } of schemas) this.#framingBytes += SCHEMA_FRAMING_BYTES + reader.length;
    return batch;
  }

  /** An upper bound on the encoded size. */
  get bytes(): number {
    return this.#bytes + this.#framingBytes;
  }

  /** The number of records. */
  get count(): number {
    return this.#count;
  }

  get isEnough(): boolean {
    return (
      this.bytes >= enough.bytes ||
      this.#batches.length >= enough.batches ||
      this.#timers.size >= enough.timers
    );
  }

  toBatches(): Output[] {
    return this.#batches.filter(({ envelope }) => envelope.due === null).map(toOutput);
  }

  toTimers(): JobProgress["timers"] {
    return this.#batches.flatMap((batch) => {
      const { due } = batch.envelope;
      return due === null ? [] : { output: toOutput(batch), due };
    });
  }
}

export const toOutput = ({
  envelope: { log, seq },
  schemas,
  records,
  isJson,
}: Omit<OpenBatch, "bytes">): Output => ({
  log,
  seq,
  count: records.length,
  records: encodeRecords(records),
  isJson,
  ...(schemas.length > 0 && { schemas }),
});

const aNumber: TypeRule = ["a number", (value) => typeof value === "number" && !Number.isNaN(value)];
export const timerRules = { delay: anyOfRules(aNumber, aName), at: anyOfRules(aDate, aNumber) };

/** A Unix time in seconds looks like a day in 1970, and its timer would fire at once. */
const AT_MIN = Date.UTC(1971, 0);

/** A delay such as `deadline - Date.now()` is negative if the record is handled late. */
const signedMs = (delay: Duration): number =>
  typeof delay === "string" && delay.startsWith("-") ? -toMs(delay.slice(1) as Duration) : toMs(delay);

/** Checks the options of `emit`. Times are rounded up, so that a timer is never early. */
export function parseDueOptions(options: EmitOptions, now: number): Due {
  const { delay, at } = checkedOptions(options, timerRules);
  // Suppose that `delay` comes from a field that a record lacks. The output must not be appended at once.
  if ((delay === undefined) === (at === undefined))
    throw invalidOutputError("a timer needs exactly one of delay and at");
  const ms = Math.ceil(delay === undefined ? Number(at) : signedMs(delay));
  if (delay === undefined && ms < AT_MIN)
    throw invalidOutputError(
      `at is ${ms}, which is before 1971. Use milliseconds since the epoch, not seconds`,
    );
  if ((delay === undefined ? ms - now : ms) > TIMER_MS_MAX)
    throw invalidOutputError("a timer can be at most a year ahead");
  return delay === undefined ? { at: ms } : { delayMs: ms };
}

/** The log that `emit` was given. Untyped code may pass anything, so `Outputs.add` checks the name. */
export function emitTargetOf(log: string | LogDefinition): LogDefinition {
  if (typeof log !== "object" || log === null) return { name: log, schema: undefined };
  if ("pattern" in log)
    throw invalidOutputError(`"${log.pattern}" is a family of logs. Choose one with of()`);
  return log;
}

/** Returns a copy of a record for `log`. Throws `NonRetryableError` if it is invalid. */
export function checkedRecord(
  input: RecordInput,
  schema: StandardSchemaV1 | undefined,
  log: string,
  meter?: SearchMeter,
): RawRecord {
  const given = (input ?? {}) as Partial<ClientRecord>;
  return schema === undefined ? toRecord(given) : toTypedRecord(given, schema, log, meter);
}

/**
 * Validates the value as readers will see it, after serialization. A `Date`, for example, is then a string.
 */
function toTypedRecord(
  input: Partial<ClientRecord>,
  schema: StandardSchemaV1,
  log: string,
  meter?: SearchMeter,
): RawRecord {
  const record = toRecord(input);
  if (record.format !== "json") throw invalidOutputError(`${log} has a schema, and only accepts json`);
  const text = decoder.decode(record.value);
  const result = schema["~standard"].validate(JSON.parse(text));
  if (result instanceof Promise) {
    // `emit` is synchronous, so nothing awaits this promise. Avoid an unhandled rejection.
    result.catch(() => undefined);
    throw invalidOutputError(`the schema of ${log} is asynchronous or threw an error`);
  }
  if (result.issues !== undefined)
    throw invalidOutputError(`the value does not fit the schema of ${log}: ${describeIssues(result.issues)}`);
  const jsonText = storedTextSync(schema, {
    text,
    output: result.value,
    isVerbatim: text === input.jsonText,
    meter,
  });
  return jsonText === text ? record : toRecord({ jsonText, headers: input.headers ?? {} });
}

/**
 * Applies the same rules as an append over HTTP. JSON must be validated here, because its text is later
 * copied into responses without being parsed.
 */
function toRecord(input: Partial<ClientRecord>): RawRecord {
  const { data, bytes, headers: named = {} } = input;
  const json = jsonOf(input);
  if ([json, data, bytes].filter((form) => form !== undefined).length !== 1)
    throw invalidOutputError("a record needs exactly one of json, data and bytes");
  // A `Headers` object or a `Map` has no fields, so its entries would be lost.
  if (!isHeaders(named) || Symbol.iterator in named)
    throw invalidOutputError(`headers must be an object of at most ${HEADERS_MAX} strings`);
  if (Object.hasOwn(named, CALL_HEADER)) throw invalidOutputError(`the header ${CALL_HEADER} is reserved`);
  const headers = Object.entries(named);
  if (bytes instanceof Uint8Array) return { format: "binary", headers, value: new Uint8Array(bytes) };
  const text = json ?? data;
  if (typeof text !== "string" || !text.isWellFormed())
    throw invalidOutputError("data must be a well-formed string, and bytes a Uint8Array");
  const value = utf8.encode(text);
  if (json === undefined) return { format: "text", headers, value };
  const start = whitespaceEnd(value, 0);
  const end = valueEnd(value, start, JSON_DEPTH_MAX);
  if (end === SCAN_FAILED || whitespaceEnd(value, end) < value.length)
    throw invalidOutputError(`json must be well-formed, and at most ${JSON_DEPTH_MAX} levels deep`);
  return { format: "json", headers, value: value.subarray(start, end) };
}

/**
 * Serializes the value. A BigInt or a circular reference would fail in every retry and hold up the log, so
 * the error is not retryable.
 */
function jsonOf(input: Partial<ClientRecord>): string | undefined {
  // After a forgotten `await`, the promise would silently be stored as `{}`.
  if (input.json instanceof Promise) throw invalidOutputError("json is a promise. Await it first");
  try {
    return jsonTextOf(input);
  } catch (error) {
    throw invalidOutputError(`json can't be serialized (${error})`);
  }
}

export class InvalidOutput extends NonRetryableError {
  readonly rule: string;

  constructor(rule: string) {
    super(`Can't emit: ${rule}.`);
    this.rule = rule;
  }
}

export const invalidOutputError = (rule: string): NonRetryableError => new InvalidOutput(rule);

const tooMuch = (limit: string) => invalidOutputError(`one run of a handler may emit at most ${limit}`);
