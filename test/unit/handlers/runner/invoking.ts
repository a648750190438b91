import type { Job, JobProgress, RunnerReport } from "../../../../src/handlers/rules/invocation.ts";
import {
  defineHandler,
  type HandlerContext,
  type HandlerDefinition,
  type HandlerOptions,
  type HandlerRecord,
} from "../../../../src/handlers/runner/definition.ts";
import type { RunnerHost } from "../../../../src/handlers/runner/job.ts";
import { Runner } from "../../../../src/handlers/runner/runner.ts";
import { Deadlines } from "../../../../src/isolate/timers.ts";
import { type Batch, toSeq } from "../../../../src/log/types.ts";
import { runnerPoolsByPlan } from "../../../../src/protocol/platform/node-options.ts";
import { batchOf } from "../../../support/handlers/rules/records.ts";

type Run<Input> = (input: Input, context: HandlerContext) => unknown;

export const eachRecord = (run: Run<HandlerRecord>, options: Partial<HandlerOptions> = {}) =>
  defineHandler("bill", { logs: "in/*", ...options }, { form: "record", run });

export const eachBatch = (run: Run<readonly HandlerRecord[]>, options: Partial<HandlerOptions> = {}) =>
  defineHandler("bill", { logs: "in/*", ...options }, { form: "batch", run });

class TestRunner extends Runner {
  async reports(handler: HandlerDefinition | undefined, jobs: readonly Job[]): Promise<RunnerReport[]> {
    const reports: RunnerReport[] = [];
    await this.invoke(handler, jobs, (report) => reports.push(report));
    return reports;
  }

  /** Runs a job that must not be declined. */
  async run(handler: HandlerDefinition, job: Job): Promise<JobProgress> {
    const result = (await this.reports(handler, [job])).flat()[0]?.[1];
    if (result?.kind !== "handled") throw new Error(`The job is ${result?.kind}.`);
    return result;
  }
}

/** Its clock stands still, so no time slice ends. */
export const runner = (host: Partial<RunnerHost> = {}): TestRunner =>
  new TestRunner({
    env: null,
    declarations: [],
    pool: runnerPoolsByPlan.paid,
    after: new Deadlines(() => performance.now()).after,
    now: () => 0,
    outages: () => 0,
    logError: () => {},
    ...host,
  });

/** A job for the log `in/a`, from its record 10 on. */
export function jobOf(values: readonly unknown[] | Batch, fields: Partial<Job> = {}): Job {
  const batch = "records" in values ? values : batchOf(values);
  const batches = [{ ...batch, start: toSeq(10), timestamp: 5_000 }];
  return {
    log: "in/a",
    batches,
    omitted: [],
    accepted: { versions: [], firstCall: 0 },
    state: null,
    attempts: 0,
    emits: true,
    skipsMax: 16,
    secret: "key",
    ...fields,
  };
}
