import type { StandardSchemaV1 } from "@standard-schema/spec";
import type { LogRecord, RecordInput } from "../client/codec.ts";
import { type LogDefinition, type LogFamily, paramIn } from "../client/log-definition.ts";
import { type Duration, toMs } from "../client/options.ts";
import type { Declaration } from "../core/handlers/invocation.ts";
import { handlerNamePattern } from "../core/handlers/state.ts";
import { BATCH_RECORDS_MAX } from "../core/log/limits.ts";

/** Which records a handler gets, and what happens if it fails. */
export interface HandlerOptions<Json = unknown, Param extends string = string> {
  /**
   * A log or a family from `defineLog`, which brings its schema. Or a log's name, or a pattern such as
   * `orders/*`: `*` is one part between slashes, `**` any number.
   */
  readonly logs: string | LogDefinition<unknown, Json> | LogFamily<Param, unknown, Json>;
  /**
   * Where a new handler begins: at the earliest records, at a time in the past, or at the `tail`. That is one
   * minute before the cluster first runs the handler, so that no append after the deployment is skipped.
   * @default "earliest"
   */
  readonly from?: "earliest" | "tail" | Date;
  /** Checks each record's JSON. A record that does not fit is given up at once. @default no check */
  readonly schema?: StandardSchemaV1<unknown, Json>;
  /**
   * The most records whose results are committed together, up to 1,000. No batch waits for more records.
   * @default 1000 for `handle`, 100 for `handleBatch`
   */
  readonly maxBatchSize?: number;
  /** How many logs of a shard are handled at the same time, up to 32. @default 8 */
  readonly maxConcurrency?: number;
  /** How often a failed record is tried again. It may be `Infinity`. @default 20, about 15 minutes */
  readonly maxRetries?: number;
  /** The delay before the first retry. It doubles, with jitter, up to about 60 times that. @default "1s" */
  readonly retryDelay?: Duration;
  /** After this time a call counts as failed. At most ten minutes. @default "1m" */
  readonly timeout?: Duration;
  /**
   * What follows the last retry. The record becomes a dead letter, or its log stops there until an operator
   * resumes it.
   * @default "dead-letter"
   */
  readonly onFailure?: "dead-letter" | "stop";
  /** Lets the handler emit to logs that it handles itself. It must then end the loop. @default false */
  readonly allowLoops?: boolean;
}

/** A record as a handler gets it. */
export interface HandlerRecord<Json = unknown> extends LogRecord<Json> {
  /**
   * An idempotency key: 32 hexadecimal digits, the same each time that this handler gets this record. Nobody
   * else can compute it.
   */
  readonly id: string;
}

/** The second argument of a handler's function. */
export interface HandlerContext<Bindings = unknown, Param extends string = string> {
  /**
   * Appends a record to any log, exactly once and in order, if the function succeeds. It creates a log whose
   * name is new. Throws `NonRetryableError` for a bad record, and beyond 1,000 records, 1 MiB or 100 logs in
   * one call of the function. A log from `defineLog` takes only values that fit its schema.
   * @example emit("invoices", { json: { total: 12 } });
   */
  readonly emit: <In = unknown>(
    log: string | LogDefinition<In, unknown>,
    record: RecordInput<NoInfer<In>>,
  ) => void;
  /** The name of the log that the records come from. */
  readonly log: string;
  /** The parameters in that name, if `logs` is a family: `{ id: "ada" }` for `users/:id/feed`. */
  readonly params: Readonly<Record<Param, string>>;
  /** 1, and one more each time that this record has failed. */
  readonly attempts: number;
  /**
   * Aborted when the call's time is over. Pass it to `fetch`: the next attempt does not wait for this one.
   */
  readonly signal: AbortSignal;
  /** The Worker's bindings. */
  readonly env: Bindings;
}

/** A handler with its function. */
export interface Definition extends Declaration {
  readonly schema: StandardSchemaV1 | undefined;
  readonly allowLoops: boolean;
  /** The parameters in the name of one of its logs. */
  paramsOf(log: string): HandlerContext["params"];
  /** Gets one record, or a list of them, as `form` says. */
  run(input: unknown, context: HandlerContext): unknown;
}

const patternSegment = /^(\*\*?|[A-Za-z0-9][\w.~:-]*)$/;

/** Checks a handler's options, and fills in the defaults. Throws a `TypeError`. */
export function define(
  name: string,
  options: HandlerOptions,
  { form, run }: Pick<Definition, "form" | "run">,
): Definition {
  const { pattern: logs, params, schema = options.schema } = sourceOf(options.logs);
  const { from = "earliest", onFailure = "dead-letter", allowLoops = false } = options;
  const check = (holds: boolean, rule: string): void => {
    if (!holds) throw new TypeError(`The handler "${name}": ${rule}.`);
  };
  const whole = (option: string, value: number, min: number, max: number): number => {
    const isInRange = Math.floor(value) === value && value >= min && value <= max;
    check(isInRange, `${option} must be a whole number from ${min} to ${max}`);
    return value;
  };
  check(handlerNamePattern.test(name), "a name has up to 64 letters, digits and ._-");
  const isPattern = typeof logs === "string" && logs.split("/").every((part) => patternSegment.test(part));
  check(isPattern, "logs must be a log's name, in which whole parts between slashes may be * or **");
  check(schema === (options.schema ?? schema), "its logs have a schema already, so leave out schema");
  // At the top level of a Worker, `new Date()` is the year 1970.
  const isDate = from instanceof Date && from.getTime() > 0;
  check(isDate || from === "earliest" || from === "tail", 'from must be "earliest", "tail" or a fixed Date');
  check(onFailure === "dead-letter" || onFailure === "stop", 'onFailure must be "dead-letter" or "stop"');
  const batchSize = options.maxBatchSize ?? (form === "batch" ? 100 : BATCH_RECORDS_MAX);
  return {
    name,
    pattern: logs,
    from: from === "tail" ? from : from === "earliest" ? 0 : from.getTime(),
    maxBatchSize: whole("maxBatchSize", batchSize, 1, BATCH_RECORDS_MAX),
    maxConcurrency: whole("maxConcurrency", options.maxConcurrency ?? 8, 1, 32),
    maxRetries: whole("maxRetries", options.maxRetries ?? 20, 0, Number.POSITIVE_INFINITY),
    retryDelayMs: whole("retryDelay in ms", toMs(options.retryDelay ?? "1s"), 1, 3_600_000),
    timeoutMs: whole("timeout in ms", toMs(options.timeout ?? "1m"), 1, 600_000),
    onFailure,
    form,
    schema,
    allowLoops,
    paramsOf: (log) => Object.fromEntries(params.map(([param, at]) => [param, log.split("/")[at] ?? ""])),
    run,
  };
}

/** The logs of a handler. */
interface Source {
  readonly pattern: string;
  /** Each parameter, with the number of its part in a log's name. */
  readonly params: readonly (readonly [string, number])[];
  readonly schema?: StandardSchemaV1 | undefined;
}

function sourceOf(logs: HandlerOptions["logs"]): Source {
  if (typeof logs !== "object" || logs === null) return { pattern: logs, params: [] };
  if (!("pattern" in logs)) return { pattern: logs.name, params: [], schema: logs.schema };
  const params: [string, number][] = [];
  const parts = logs.pattern.split("/").map((part, at) => {
    const param = paramIn(part);
    if (param === undefined) return part;
    params.push([param, at]);
    return "*";
  });
  return { pattern: parts.join("/"), params, schema: logs.schema };
}
