import type { Invocation } from "../../src/core/handlers/invocation.ts";
import { type Batch, toSeq } from "../../src/core/log/types.ts";
import { byTimer } from "../../src/isolate/time.ts";
import {
  define,
  type HandlerContext,
  type HandlerOptions,
  type HandlerRecord,
} from "../../src/runner/definition.ts";
import { Runner, type RunnerHost } from "../../src/runner/runner.ts";
import { batchOf } from "../core/handlers/records.ts";

type Run<Input> = (input: Input, context: HandlerContext) => unknown;

export const eachRecord = (run: Run<HandlerRecord>, options: Partial<HandlerOptions> = {}) =>
  define("bill", { logs: "in/*", ...options }, { form: "record", run });

export const eachBatch = (run: Run<readonly HandlerRecord[]>, options: Partial<HandlerOptions> = {}) =>
  define("bill", { logs: "in/*", ...options }, { form: "batch", run });

/** Its clock stands still, so no time slice ends. */
export const runner = (host: Partial<RunnerHost> = {}): Runner =>
  new Runner({
    env: null,
    waitsMax: 1_000,
    after: byTimer,
    now: () => 0,
    outages: () => 0,
    logError: () => {},
    ...host,
  });

/** An invocation for the log `in/a`, from its record 10 on. */
export function invocationOf(
  values: readonly unknown[] | Batch,
  fields: Partial<Invocation> = {},
): Invocation {
  const batch = "records" in values ? values : batchOf(values);
  const batches = [{ ...batch, start: toSeq(10), timestamp: 5_000 }];
  return {
    handler: "bill",
    log: "in/a",
    batches,
    attempts: 0,
    emits: true,
    skipsMax: 16,
    secret: "key",
    ...fields,
  };
}
