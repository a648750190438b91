/**
 * Runs the jobs of invocations. An invocation is one request from the leader, a job is the next records of
 * one log, and a run is one execution of the handler's function. The runner stores nothing: it reports how
 * far each job got, and the leader either commits that or sends the records again.
 *
 * A job only starts if a connection is free. The platform would otherwise queue its `fetch` while its timeout
 * runs, and a healthy record would fail because of other logs.
 */

import {
  copyJobRecords,
  type Invocation,
  type Job,
  type JobResult,
  type RunnerReport,
} from "../rules/invocation.ts";
import type { HandlerDefinition } from "./definition.ts";
import { type RunnerHost, RunningJob, TimeSlice } from "./job.ts";
import { Rollout } from "./rollout.ts";
import type { RunnerUsage } from "./watchdog.ts";

/** An invocation starts no further job once its results have this size. */
const ENOUGH_BYTES = 1_000_000;

const otherVersion: JobResult = {
  kind: "unavailable",
  error: "The runner is on a different version of the code, which does not have this handler.",
};

export class Runner {
  readonly #host: RunnerHost;
  readonly #usage: RunnerUsage = { waits: 0, abandoned: 0 };
  readonly #startedAt: number;
  readonly #rollout: Rollout;
  #hasRun = false;
  #invocations = 0;
  #jobs = 0;
  /** Invocations start their jobs in turn, so that a job without I/O never makes another one decline. */
  #starting: Promise<void> = Promise.resolve();

  constructor(host: RunnerHost) {
    this.#host = host;
    this.#startedAt = host.now();
    this.#rollout = new Rollout(host.version ?? 0);
  }

  /** Call this for each `fetch` that brings no invocation. */
  notePrestart(): void {
    this.#rollout.mayBePrestarted = true;
  }

  /**
   * Returns null if this runner has the right code for an invocation, and otherwise the result for all its
   * jobs. With `restart`, the object should be reset instead, because a new instance gets the deployed code.
   */
  refusalOf(handler: HandlerDefinition | undefined, invocation: Invocation): JobResult | "restart" | null {
    const uptimeMs = this.#host.now() - this.#startedAt;
    const instance = { uptimeMs, hasRun: this.#hasRun, isBusy: this.#invocations > 0 };
    return this.#rollout.refusalOf(handler, invocation, instance);
  }

  /**
   * Whether the object should be reset, which is the only way to free the connections of abandoned runs. A
   * reset would end healthy jobs too, so it waits for them. If abandoned runs come to hold all connections,
   * no job starts, and that wait ends.
   */
  get needsReset(): boolean {
    return this.#usage.abandoned > 0 && this.#invocations === 0;
  }

  /**
   * Sends the reports that `Invocation` describes, and resolves after the last one. `leaderSignal` aborts
   * once nobody can commit them any more, which ends the runs.
   *
   * Suppose that one tiny job hangs, beside others with large states. Whatever waits for it must not refer to
   * `jobs`. An async function keeps its arguments, and the closures of a function share their variables.
   */
  async invoke(
    handler: HandlerDefinition | undefined,
    jobs: readonly Job[],
    send: (report: RunnerReport) => void,
    leaderSignal?: AbortSignal,
  ): Promise<void> {
    this.#rollout.hasHeldUpLog ||= handler === undefined;
    if (handler === undefined) return send(jobs.map((_, at) => [at, otherVersion]));
    this.#hasRun = true;
    this.#usage.waits = 0;
    const results = new Results(jobs.length);
    this.#starting = this.#starting.then(() => this.#start(handler, jobs, results, leaderSignal));
    return this.#report(results, send);
  }

  async #report(results: Results, send: (report: RunnerReport) => void): Promise<void> {
    this.#invocations += 1;
    try {
      await this.#starting;
      for (send(results.take()); results.open > 0; send(results.take())) {
        await results.next();
        // Jobs whose answers have arrived together share a report, and so a commit.
        if (results.open > 0) await new Promise<void>((resolve) => this.#host.after(0, resolve));
      }
    } finally {
      this.#invocations -= 1;
    }
  }

  /** Runs each job until it ends or waits for I/O, and declines those for which there is no room. */
  async #start(
    handler: HandlerDefinition,
    jobs: readonly Job[],
    results: Results,
    leaderSignal: AbortSignal | undefined,
  ): Promise<void> {
    const host = this.#host;
    const usage = this.#usage;
    const slice = new TimeSlice(host);
    let bytes = 0;
    for (const [at, job] of jobs.entries()) {
      const isFull = this.#jobs + usage.abandoned >= host.pool.connections;
      if (isFull || bytes >= ENOUGH_BYTES || slice.isOver || leaderSignal?.aborted) {
        results.add(at, { kind: "declined" });
        continue;
      }
      const { promise: paused, resolve: onWait } = Promise.withResolvers<void>();
      const deps = { host, usage, slice, leaderSignal, rollout: this.#rollout, onWait };
      const running = new RunningJob(handler, copyJobRecords(job), deps);
      await Promise.race([paused, this.#resultOf(running).then((result) => results.add(at, result))]);
      bytes += running.bytes;
    }
  }

  async #resultOf(job: RunningJob): Promise<JobResult> {
    this.#jobs += 1;
    try {
      return await job.run();
    } catch (error) {
      // A record that can't be decoded, for example, must not cost other logs their results.
      job.logError("A runner could not finish a job:", error);
      return { kind: "lost" };
    } finally {
      this.#jobs -= 1;
    }
  }
}

/** The results of one invocation, until they are reported. */
class Results {
  /** How many jobs have no result yet. */
  open: number;
  readonly #ready: RunnerReport[number][] = [];
  #onResult = (): void => {};

  constructor(jobs: number) {
    this.open = jobs;
  }

  add(job: number, result: JobResult): void {
    this.open -= 1;
    this.#ready.push([job, result]);
    this.#onResult();
  }

  take(): RunnerReport {
    return this.#ready.splice(0);
  }

  next(): Promise<void> {
    return new Promise((resolve) => {
      this.#onResult = resolve;
    });
  }
}
