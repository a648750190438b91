/**
 * The public types of a handler, and the validation of its options. Handlers are declared at the top level of
 * a Worker, so a bad option fails at startup instead of at the first record.
 */

import type { StandardSchemaV1 } from "@standard-schema/spec";
import {
  aBoolean,
  aCount,
  aDuration,
  aFunction,
  anAmount,
  anObject,
  aSchema,
  aString,
  checkedOptions,
  checkedValue,
  notNull,
} from "../../client/arguments.ts";
import type { LogRecord, RecordInput } from "../../client/codec.ts";
import { encodeId, type LogDefinition, type LogFamily, parseParamName } from "../../client/log-definition.ts";
import { type Duration, toMs } from "../../client/options.ts";
import { BATCH_RECORDS_MAX } from "../../log/limits.ts";
import { LOOKS_LIKE_SECONDS, looksLikeSeconds } from "../../protocol/http/instant.ts";
import { logNamePattern } from "../../protocol/http/log-name.ts";
import type { WorkerDeclaration } from "../isolate/declarations.ts";
import { handlerNamePattern } from "../rules/state.ts";
import { checkExposure, DEFAULT_CALL_BYTES, type Exposure } from "./expose.ts";
import { type Migrations, stateShapeOf } from "./migration.ts";
import { type FamilyNames, familyNamesOf } from "./params.ts";
import { stateJson } from "./state.ts";
import type { EmitOptions, TimerSchedule } from "./timer-options.ts";

/** Which records a handler receives, and what happens when it fails. */
export interface HandlerOptions<
  Json = unknown,
  Param extends string = string,
  State = object | undefined,
  In = unknown,
  Call = unknown,
  Field extends string = string,
> {
  /**
   * The logs to handle. Pass a log's name, a pattern such as `orders/*`, or a log or family from `defineLog`,
   * whose schema then applies. In a pattern, `*` matches one part between slashes and `**` matches any number
   * of parts. In a fork, the handler gets only the fork's own records, not the inherited ones.
   */
  readonly logs: string | LogDefinition<In, Json> | LogFamily<Param, In, Json>;
  /**
   * Where a new handler starts: at the earliest records, at a time in the past, or at the `tail`. The tail
   * means one minute before the cluster first runs the handler, so that it misses no append after the
   * deployment.
   * @default "earliest", but a handler with state stops in a log whose first records are trimmed
   */
  readonly from?: "earliest" | "tail" | Date;
  /** Validates each record's JSON. An invalid record fails without retries. @default no check */
  readonly schema?: StandardSchemaV1<In, Json>;
  /**
   * Gives each log a state, which starts as a copy of this JSON object. If you add a top-level field here,
   * each old state gets it once. A changed initial value does not affect a log that has handled a record.
   * For any other change, use `version` and `migrations`.
   * @default no state
   */
  readonly state?: State;
  /**
   * The version of the handler's records and state, a whole number. Raise it when older code would misread
   * either. Code never gets a state of a higher version, or a record that was accepted under one. So during
   * a gradual deployment or after a rollback, such logs wait.
   * @default 0
   */
  readonly version?: number;
  /**
   * One step for each `version`, which turns a state of the version before into one of that version. Keep the
   * old steps, because an idle log may still need them. The last step must name each new field of `state`.
   *
   * The result is stored with the log's next record. Until then each read runs the steps too, so they must be
   * synchronous and depend only on their argument. If one throws or is missing, the log waits. The first
   * step gets the state exactly as it was stored, so a field that you added since may be missing.
   * @example
   * const migrations = { 1: (old: { euros: number }) => ({ cents: 100 * old.euros }) };
   * handle("totals", { logs: "payments/*", state: { cents: 0 }, version: 1, migrations }, () => {});
   */
  readonly migrations?: Migrations;
  /**
   * What your users may send to the handler, and see of its state. All handlers of a log get its calls.
   * @default nothing
   * @example
   * const expose = { call: z.int().positive(), state: ["high"] } as const;
   * handle("auction", { logs: "lots/*", state: { high: 0, reserve: 50 }, expose }, () => {});
   */
  readonly expose?: Exposure<Call, Field>;
  /**
   * The maximum number of records whose results are committed together, up to 1,000. A handler never waits
   * for a batch to fill up.
   * @default 1000 for `handle`, 100 for `handleBatch`
   */
  readonly maxBatchSize?: number;
  /**
   * A hard limit on how many logs of a shard are handled at the same time, up to 1,000.
   * @default grows while logs are waiting
   */
  readonly maxConcurrency?: number;
  /**
   * How many times a failed record is retried. `Infinity` is allowed.
   * @default 20, about 15 minutes. A call fails at once instead, unless it throws a `RetryAfterError` or
   * the handler has `onFailure: "stop"`
   */
  readonly maxRetries?: number;
  /**
   * The delay before the first retry. It doubles with each retry, with jitter, up to about 60 times this
   * value. During a long outage it keeps growing, to a tenth of the outage so far, up to about an hour.
   * @default "1s"
   */
  readonly retryDelay?: Duration;
  /** How long one run may take before it counts as failed, up to ten minutes. @default "1m" */
  readonly timeout?: Duration;
  /**
   * What happens after the last retry. Either the record becomes a dead letter, or the handler stops at that
   * record of the log until you resume it.
   * @default "dead-letter"
   */
  readonly onFailure?: "dead-letter" | "stop";
  /**
   * Lets the handler emit to logs that it also handles. Your code must make sure that the loop ends.
   * Timers don't need this option.
   * @default false
   */
  readonly allowLoops?: boolean;
}

/** A record that is passed to a handler. */
export interface HandlerRecord<Json = unknown> extends LogRecord<Json> {
  /**
   * An idempotency key of 32 hexadecimal digits. It is the same each time this handler receives this record,
   * and clients can't predict it. If `handle` emits the same record again after a restore, it has the same
   * id too. A tick's id follows from its log, its timer's name and `scheduledAt`.
   */
  readonly id: string;
  /**
   * The name of the handler that emitted this record, at once or by a timer. It is null for a record that was
   * appended or came with a call. No client can set it. Backups keep it, but reads and exports leave it out.
   * @example if (json === "expire" && emittedBy === "checkout") state.status = "cancelled";
   */
  readonly emittedBy: string | null;
  /**
   * Who made the call: the subject of the token, or the `caller` that your own code has named. No user can
   * forge it. It is null if the call had neither, and for appended records, outputs and timers.
   * @example if (caller !== null) state.leader = caller;
   */
  readonly caller: string | null;
  /** For a tick of this handler's repeating timer: its scheduled time, in ms since the epoch. */
  readonly scheduledAt?: number;
}

/** The second argument of a handler's function. */
export interface HandlerContext<
  Bindings = unknown,
  Param extends string = string,
  State = unknown,
  Own = unknown,
> {
  /**
   * Appends a record to any log, exactly once and in order, if the function succeeds. The log is created if
   * its name is new. A log from `defineLog` only accepts values that fit its schema. Throws
   * `NonRetryableError` for an invalid record, or if one run of the function exceeds 1,000 records, 1 MiB or
   * 100 logs, or if the function has already returned. A record that you pass on keeps its exact bytes,
   * unless you or the schema have changed its value. On a busy shard, the commit may wait up to 250 ms to
   * share a write with the next append. A call never waits for that.
   *
   * With `options` it sets a timer: the record is appended once, and never early. For a timer that you can
   * move or cancel, use `setTimer`. Invalid options fail the record without retries.
   * @example
   * emit("invoices", { json: { total: 12 } });
   * emit("reminders", { json: { invoice: 7 } }, { delay: "1d" });
   */
  readonly emit: <In = unknown>(
    log: string | LogDefinition<In, unknown>,
    record: RecordInput<NoInfer<In>>,
    options?: EmitOptions,
  ) => void;
  /**
   * Sets a timer that appends a record to this log, once or repeatedly. It replaces any timer of that name,
   * and the handler then never gets the old one's record, even if that is already in the log. The change is
   * committed with the state, so the handler needs the option `state`.
   *
   * Throws `NonRetryableError` if an argument is invalid, or if the log already has 32 other named timers.
   * A timer that fires once frees its name when its record is handled, or its dead letter is dismissed.
   * @param name up to 64 letters, digits and `._:~-`
   * @param record up to 4 KiB. It must fit the handler's schema, which must be synchronous
   * @example
   * setTimer("close", { json: { type: "close" } }, { delay: "30s" });
   * setTimer("report", { json: { type: "report" } }, { cron: "0 9 * * MON" });
   */
  setTimer(name: string, record: RecordInput<Own>, schedule: TimerSchedule): void;
  /** Cancels the timer of this name, if there is one. The handler gets no further record from it. */
  cancelTimer(name: string): void;
  /**
   * This log's state, if the handler has the option `state`. Change it in place. It is committed together
   * with the position and the outputs, so a run that throws or times out changes nothing. The record fails
   * without retries if the state exceeds 128 KiB of JSON, or has a value that JSON would change, such as a
   * `Map`, a `Date` or `NaN`. Setting a field to `undefined` deletes it.
   */
  readonly state: State;
  /** The name of the log that the records come from. */
  readonly log: string;
  /** The parameters in that name, if `logs` is a family: `{ id: "ada" }` for `users/:id/feed`. */
  readonly params: Readonly<Record<Param, string>>;
  /**
   * The number of this attempt. It starts at 1, and increases each time the record fails. A run that is
   * repeated after a crash may have the same number.
   */
  readonly attempts: number;
  /**
   * Aborted when the run times out, or when its shard's leader changes. Pass it to `fetch`, or the request
   * may overlap with the next attempt.
   */
  readonly signal: AbortSignal;
  /** The Worker's bindings. */
  readonly env: Bindings;
}

/** The second argument of the function of `handleBatch`, which has no named timers. */
export type BatchContext<Bindings = unknown, Param extends string = string, State = unknown> = Omit<
  HandlerContext<Bindings, Param, State>,
  "setTimer" | "cancelTimer"
>;

/** A handler with its function. */
export interface HandlerDefinition extends WorkerDeclaration {
  readonly allowLoops: boolean;
  /** Whether a call that throws fails at once. */
  readonly failsFast: boolean;
  /** Extracts the parameters from a log's name. Throws if none give this name: see `FamilyNames`. */
  paramsOf(log: string): HandlerContext["params"];
  /** The user's function. Depending on `form`, `input` is one record or an array of records. */
  run(input: unknown, context: HandlerContext): unknown;
}

const wildcards = /(?<=^|\/)\*\*?(?=\/|$)/g;

const optionRules = {
  logs: notNull,
  from: notNull,
  schema: aSchema,
  state: notNull,
  version: aCount,
  migrations: anObject,
  expose: anObject,
  maxBatchSize: anAmount,
  maxConcurrency: anAmount,
  maxRetries: anAmount,
  retryDelay: aDuration,
  timeout: aDuration,
  onFailure: notNull,
  allowLoops: aBoolean,
};

/** A misspelled `onFailure`, for example, would let the handler skip a record at which it should stop. */
function checkTypes(name: string, options: HandlerOptions, run: unknown): void {
  try {
    checkedValue("the name", name, aString);
    checkedOptions(options, optionRules);
    checkedValue("the third argument", run, aFunction);
    if (options.state !== undefined) stateJson(options.state);
    checkMigration(options);
    checkExposure(options.expose ?? {}, options.state);
  } catch (error) {
    throw new TypeError(`The handler "${name}": ${(error as Error).message}`);
  }
}

function checkMigration({ state, version = 0, migrations = {} }: HandlerOptions): void {
  for (const [key, step] of Object.entries(migrations)) {
    if (state === undefined) throw new TypeError("migrations needs the option state.");
    if (!/^[1-9]\d*$/.test(key)) throw new TypeError("the keys of migrations must be versions from 1 on.");
    if (Number(key) > version) throw new TypeError(`migrations[${key}] needs a version of at least ${key}.`);
    checkedValue(`migrations[${key}]`, step, aFunction);
  }
  if (state !== undefined && version > 0 && migrations[version] === undefined)
    throw new TypeError(
      `version ${version} needs migrations[${version}], even if it returns the state as it is.`,
    );
}

function startOf(from: HandlerOptions["from"]): HandlerDefinition["from"] {
  if (from instanceof Date) return from.getTime();
  return from === "earliest" ? 0 : (from ?? null);
}

/** Checks a handler's options, and fills in the defaults. Throws a `TypeError`. */
export function defineHandler(
  name: string,
  options: HandlerOptions,
  { form, run }: Pick<HandlerDefinition, "form" | "run">,
): HandlerDefinition {
  checkTypes(name, options, run);
  const { pattern: logs, names, schema = options.schema } = sourceOf(options.logs);
  const { from = "earliest", onFailure = "dead-letter", allowLoops = false, maxConcurrency, state } = options;
  const check = (holds: boolean, rule: string): void => {
    if (!holds) throw new TypeError(`The handler "${name}": ${rule}.`);
  };
  const whole = (option: string, value: number, min: number, max: number): number => {
    const isInRange = Math.floor(value) === value && value >= min && value <= max;
    check(isInRange, `${option} must be a whole number from ${min} to ${max}`);
    return value;
  };
  check(handlerNamePattern.test(name), "the name must consist of up to 64 letters, digits and ._-");
  const isPattern = typeof logs === "string" && logNamePattern.test(logs.replace(wildcards, "x"));
  check(isPattern, "logs must be a log's name, or a pattern with * or ** as whole parts between slashes");
  check(schema === (options.schema ?? schema), "its logs already have a schema, so remove the schema option");
  // Reject `new Date()`. At the top level of a Worker the clock is 0, so it would mean 1970 instead of now.
  const isDate = from instanceof Date && from.getTime() > 0;
  check(isDate || from === "earliest" || from === "tail", 'from must be "earliest", "tail" or a fixed Date');
  check(!looksLikeSeconds(Number(from)), `from has a time that ${LOOKS_LIKE_SECONDS}`);
  check(onFailure === "dead-letter" || onFailure === "stop", 'onFailure must be "dead-letter" or "stop"');
  const { expose = {}, version = 0, migrations = {} } = options;
  const batchSize = options.maxBatchSize ?? (form === "batch" ? 100 : BATCH_RECORDS_MAX);
  return {
    name,
    pattern: logs,
    version,
    from: startOf(options.from),
    maxBatchSize: whole("maxBatchSize", batchSize, 1, BATCH_RECORDS_MAX),
    maxConcurrency: maxConcurrency === undefined ? null : whole("maxConcurrency", maxConcurrency, 1, 1_000),
    maxRetries: whole("maxRetries", options.maxRetries ?? 20, 0, Number.POSITIVE_INFINITY),
    retryDelayMs: whole("retryDelay in ms", toMs(options.retryDelay ?? "1s"), 1, 3_600_000),
    timeoutMs: whole("timeout in ms", toMs(options.timeout ?? "1m"), 1, 600_000),
    onFailure,
    form,
    schema,
    allowLoops,
    expose: {
      call: expose.call ?? null,
      maxCallBytes: expose.maxCallBytes ?? DEFAULT_CALL_BYTES,
      state: expose.state ?? null,
    },
    failsFast: options.maxRetries === undefined && onFailure !== "stop",
    hasState: state !== undefined,
    stateShape: state === undefined ? null : stateShapeOf(state, version, migrations),
    paramsOf: () => ({}),
    encodeId,
    ...names,
    run,
  };
}

/** The logs of a handler. */
interface Source {
  readonly pattern: string;
  readonly names?: FamilyNames;
  readonly schema?: StandardSchemaV1 | undefined;
}

function sourceOf(logs: HandlerOptions["logs"]): Source {
  if (typeof logs !== "object" || logs === null) return { pattern: logs };
  if (!("pattern" in logs)) return { pattern: logs.name, schema: logs.schema };
  const parts = logs.pattern.split("/").map((part) => (parseParamName(part) === undefined ? part : "*"));
  return { pattern: parts.join("/"), names: familyNamesOf(logs), schema: logs.schema };
}
