import { env } from "cloudflare:workers";
import type { StandardSchemaV1 } from "@standard-schema/spec";
import { decode, type LogRecord } from "../client/codec.ts";
import { type Duration, toMs } from "../client/options.ts";
import { declarations } from "../protocol/handlers/declarations.ts";
import { outages } from "./outages.ts";

/** Which records a handler gets, and what happens if it fails. */
export interface HandlerOptions<Json = unknown> {
  /** A log's name, or a pattern such as `orders/*`: `*` is one part between slashes, `**` any number. */
  readonly logs: string;
  /**
   * Where a new handler begins: at the earliest records, at a time in the past, or at the `tail`. That is one minute before the cluster
   * first runs the handler, so that no append after the deployment is skipped.
   * @default "earliest"
   */
  readonly from?: "earliest" | "tail" | Date;
  /** Checks each record's JSON. A record that does not fit fails as if the handler had thrown. @default no check */
  readonly schema?: StandardSchemaV1<unknown, Json>;
  /** The most records in one call, up to 1,000. No call waits for more records. @default 100 */
  readonly maxBatchSize?: number;
  /** How many logs are handled at the same time, up to 32. @default 8 */
  readonly maxConcurrency?: number;
  /** How often a record that has failed alone is tried again. It may be `Infinity`. @default 3 */
  readonly maxRetries?: number;
  /** The pause before the first retry. It doubles with each further one, up to an hour. @default "1s" */
  readonly retryDelay?: Duration;
  /** After this time a call counts as failed. At most ten minutes. @default "1m" */
  readonly timeout?: Duration;
  /**
   * What follows the last retry. The record goes to the log `dead-letters/NAME`, or its log stops there until an operator resumes it.
   * @default "dead-letter"
   */
  readonly onFailure?: "dead-letter" | "stop";
}

/** A record as a handler gets it. */
export interface HandlerRecord<Json = unknown> extends LogRecord<Json> {
  /** The same each time that this handler gets this record; at most 128 characters. An append with this `id` happens exactly once. */
  readonly id: string;
}

/** The next records of one log. */
export interface HandlerBatch<Json = unknown> {
  /** The log's name. */
  readonly log: string;
  /** At least one, in their order. */
  readonly records: readonly HandlerRecord<Json>[];
  /** 1, and one more each time that this record has failed alone. */
  readonly attempts: number;
  /** Aborted when the call's time is over. Pass it to `fetch`, because the next attempt does not wait for this one. */
  readonly signal: AbortSignal;
}

const patternSegment = /^(\*\*?|[A-Za-z0-9][\w.~:-]*)$/;

/**
 * Calls a function with the new records of some logs: at least once, and in order within each log. If it throws, the records come
 * again, one at a time. Declare it at the top level of the Worker that exports Timberline's objects. Throws a `TypeError` for a bad option.
 * @param name up to 64 letters, digits and `._-`. The handler's positions are stored under this name
 * @example
 * handle("invoicing", { logs: "orders/*" }, async ({ records }) => {
 *   for (const { json, id } of records) await client.log("invoices").append({ json }, { id });
 * });
 */
export function handle<Json = unknown, Bindings = Cloudflare.Env>(
  name: string,
  options: HandlerOptions<Json>,
  run: (batch: HandlerBatch<Json>, env: Bindings) => unknown,
): void {
  const { logs, from = "earliest", schema, onFailure = "dead-letter" } = options;
  const check = (holds: boolean, rule: string): void => {
    if (!holds) throw new TypeError(`The handler "${name}": ${rule}.`);
  };
  const whole = (option: string, value: number, min: number, max: number): number => {
    check(
      Math.floor(value) === value && value >= min && value <= max,
      `${option} must be a whole number from ${min} to ${max}`,
    );
    return value;
  };
  check(/^[A-Za-z0-9][\w.-]{0,63}$/.test(name), "a name has up to 64 letters, digits and ._-");
  check(!declarations.some((other) => other.name === name), "it is declared twice");
  const isPattern = typeof logs === "string" && logs.split("/").every((part) => patternSegment.test(part));
  check(isPattern, "logs must be a log's name, in which whole parts between slashes may be * or **");
  // At the top level of a Worker, `new Date()` is the year 1970.
  const isDate = from instanceof Date && from.getTime() > 0;
  check(isDate || from === "earliest" || from === "tail", 'from must be "earliest", "tail" or a fixed Date');
  check(onFailure === "dead-letter" || onFailure === "stop", 'onFailure must be "dead-letter" or "stop"');
  declarations.push({
    name,
    pattern: logs,
    from: from === "tail" ? from : from === "earliest" ? 0 : from.getTime(),
    maxBatchSize: whole("maxBatchSize", options.maxBatchSize ?? 100, 1, 1_000),
    maxConcurrency: whole("maxConcurrency", options.maxConcurrency ?? 8, 1, 32),
    maxRetries: whole("maxRetries", options.maxRetries ?? 3, 0, Number.POSITIVE_INFINITY),
    retryDelayMs: whole("retryDelay in ms", toMs(options.retryDelay ?? "1s"), 1, 3_600_000),
    timeoutMs: whole("timeout in ms", toMs(options.timeout ?? "1m"), 1, 600_000),
    onFailure,
    outages,
    async run(batch) {
      const records = (await decode(schema, batch.records)) as HandlerRecord<Json>[];
      return run({ ...batch, records }, env as Bindings);
    },
  });
}
