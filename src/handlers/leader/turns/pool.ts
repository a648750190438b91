/**
 * The runners of one handler, as their leader sees them. Jobs that begin in the same cycle share invocations.
 *
 * A runner is billed while it waits, so the pool fills one before it starts the next. It learns from the
 * reports what kind of handler it has:
 * - One that waits for I/O gets as many jobs as there are free connections, in as many runners as it needs.
 * - One that only computes gets many jobs in one invocation at a time, sized to fit a time slice. Its runner
 *   may share the leader's thread, and can't time itself: a Worker's clock stands still while code computes.
 */

import { stateBytes } from "../../rules/app-state.ts";
import {
  type Declaration,
  invocationTimeoutMs,
  type Job,
  type JobResult,
  type RunnerReport,
  TIME_SLICE_MS,
} from "../../rules/invocation.ts";
import { TIMER_NAME_BYTES } from "../../rules/named-timers.ts";
import type { TermContext } from "../term-context.ts";
import { type JobClaim, TenantShares } from "./shares.ts";

/** After this time, a job no longer counts towards the pool's default size. So hanging jobs can't fill it. */
const SLOW_MS = 1_000;

/** How many records an invocation gets before the handler's speed is known, and at most. */
const RECORDS_MIN = 8;
const RECORDS_MAX = 4_000;

/** The most jobs and bytes that begin in one cycle. */
const JOBS_MAX = 128;
const CYCLE_BYTES_MAX = 1_048_576;

interface Running {
  readonly job: Job;
  readonly claim: JobClaim;
  readonly beganAt: number;
  readonly done: (result: JobResult) => void;
}

interface Runner {
  readonly number: number;
  jobs: number;
  /** The runner has declined jobs, because runs that timed out still hold its connections. */
  fullUntil: number;
}

export const jobBytes = ({ batches, state, liveTimers }: Job): number =>
  batches.reduce((sum, { records }) => sum + records.length, stateBytes(state)) +
  (liveTimers?.length ?? 0) * TIMER_NAME_BYTES;

/** Times are on Raft's clock. */
export class RunnerPool {
  #handler: Declaration;
  readonly #term: TermContext;
  readonly #runners: Runner[] = [];
  /** The invocations that `flush` will send. */
  readonly #unsent = new Map<Runner, Running[]>();
  #cycle = { jobs: 0, records: 0, bytes: 0 };
  /** Counts the running jobs. */
  readonly #shares = new TenantShares();
  /** The jobs that began within `SLOW_MS`, oldest first. */
  readonly #young = new Set<Running>();
  /** How many jobs of an invocation are expected to end without I/O, and so to need no connection. */
  #instantJobs = 1;
  /** How many records the handler is expected to finish in one time slice. */
  #sliceRecords = RECORDS_MIN;
  /** Until this time, an invocation without its first report is taken to be computing. */
  #computesUntil = 0;

  constructor(term: TermContext, handler: Declaration) {
    this.#term = term;
    this.#handler = handler;
  }

  get handler(): Declaration {
    return this.#handler;
  }

  redeclare(handler: Declaration): void {
    this.#handler = handler;
  }

  get #capacity(): number {
    const { connections, runnersMax } = this.#term.deps.options.pool;
    return Math.min(this.#handler.maxConcurrency ?? Infinity, connections * runnersMax);
  }

  get #jobs(): number {
    return this.#shares.total;
  }

  /**
   * Whether a tenant may have one more job. Jobs that are expected to only compute share one runner, and need
   * no share. If they hang after all, it declines all but a few, which must leave half of the pool free.
   */
  hasShare(claim: JobClaim): boolean {
    const capacity = this.#capacity;
    const onlyComputes = this.#instantJobs > 0 && this.#jobs === this.#cycle.jobs;
    if (onlyComputes && this.#term.deps.options.pool.connections <= capacity / 2) return true;
    return this.#shares.admits(claim, capacity - this.#jobs, 1);
  }

  /** Whether only the end of a running job can make room. */
  get isFull(): boolean {
    return this.#jobs >= this.#capacity;
  }

  get hasRoom(): boolean {
    return this.#nextRunner() !== null;
  }

  /** How many records a log's next job should get. */
  get jobSize(): number {
    const { form, maxBatchSize } = this.handler;
    return form === "batch" ? maxBatchSize : Math.min(maxBatchSize, this.#sliceRecords);
  }

  #nextRunner(): Runner | null {
    const { deps, subrequestsLeft } = this.#term;
    const { connections, runnersMax, jobsMax } = deps.options.pool;
    const { maxConcurrency } = this.handler;
    const { jobs, records, bytes } = this.#cycle;
    const now = deps.now();
    if (subrequestsLeft <= 0 || jobs >= JOBS_MAX || bytes >= CYCLE_BYTES_MAX) return null;
    if (maxConcurrency !== null && this.#jobs >= maxConcurrency) return null;
    if (this.#instantJobs > 0) {
      if (now < this.#computesUntil || records >= this.#sliceRecords) return null;
      const [open] = this.#unsent.keys();
      if (open !== undefined) return open.jobs < connections + this.#instantJobs ? open : null;
    }
    for (const running of this.#young) {
      if (now - running.beganAt < SLOW_MS) break;
      this.#young.delete(running);
    }
    if (maxConcurrency === null && this.#young.size >= jobsMax) return null;
    const free = this.#runners.find((one) => one.jobs < connections && now >= one.fullUntil);
    const number = this.#runners.length;
    return free ?? (number < runnersMax ? { number, jobs: 0, fullUntil: 0 } : null);
  }

  /** Adds a job to an invocation of this cycle. Without room, the job is declined at once. */
  submit(job: Job, claim: JobClaim, done: (result: JobResult) => void): void {
    const runner = this.#nextRunner();
    if (runner === null) {
      done({ kind: "declined" });
      return;
    }
    const running = { job, claim, beganAt: this.#term.deps.now(), done };
    this.#runners[runner.number] = runner;
    this.#unsent.set(runner, [...(this.#unsent.get(runner) ?? []), running]);
    this.#young.add(running);
    runner.jobs += 1;
    this.#shares.add(claim, 1);
    this.#cycle.jobs += 1;
    this.#cycle.bytes += jobBytes(job);
    for (const { count } of job.batches) this.#cycle.records += count;
  }

  /** Counts a job that was read in vain, so that a cycle does not read a hundred large ones. */
  skip(job: Job): void {
    this.#cycle.bytes += jobBytes(job);
  }

  /** Sends the invocations of this cycle. */
  flush(): void {
    for (const [runner, jobs] of this.#unsent) this.#invoke(runner, jobs);
    this.#unsent.clear();
    this.#cycle = { jobs: 0, records: 0, bytes: 0 };
  }

  #invoke(runner: Runner, jobs: readonly Running[]): void {
    const { deps, store, resume, signal } = this.#term;
    const { name, pattern, hasState } = this.handler;
    const invocation = {
      handler: name,
      runner: runner.number,
      expected: { pattern, hasState, ...store.versions.newest },
      jobs: jobs.map(({ job }) => job),
    };
    // A job leaves this map with its report, so that a hanging one does not keep the others in memory.
    const open = new Map(jobs.entries());
    const sentAt = deps.now();
    let isFirst = true;
    this.#term.subrequestsLeft -= 1;
    this.#computesUntil = sentAt + SLOW_MS;
    const onReport = (report: RunnerReport): void => {
      const records = this.#end(runner, open, report);
      if (isFirst) this.#learnKind(runner, report, open.size);
      if (records > 0) this.#learnSpeed(records, deps.now() - sentAt);
      isFirst = false;
      resume();
    };
    deps.app.invoke(invocation, invocationTimeoutMs(this.handler), onReport, signal);
  }

  /** Ends the reported jobs, and returns how many records they handled. */
  #end(runner: Runner, open: Map<number, Running>, report: RunnerReport): number {
    let records = 0;
    for (const [at, result] of report) {
      const running = open.get(at);
      if (running === undefined) continue;
      open.delete(at);
      this.#young.delete(running);
      runner.jobs -= 1;
      this.#shares.add(running.claim, -1);
      if (result.kind === "handled") records += result.next - (running.job.batches[0]?.start ?? 0);
      running.done(result);
    }
    return records;
  }

  #learnKind(runner: Runner, first: RunnerReport, waiting: number): void {
    const instant = first.filter(([, { kind }]) => kind !== "declined").length;
    const areAllInstant = waiting === 0 && instant === first.length;
    this.#instantJobs = areAllInstant ? Math.max(this.#instantJobs, 4 * instant) : instant;
    this.#computesUntil = 0;
    if (instant + waiting === 0) runner.fullUntil = this.#term.deps.now() + SLOW_MS;
  }

  #learnSpeed(records: number, ms: number): void {
    const estimate = Math.ceil((records * TIME_SLICE_MS) / Math.max(1, ms));
    // A short invocation is mostly overhead, so it only shows that the handler is at least this fast.
    const least = ms > TIME_SLICE_MS ? RECORDS_MIN : this.#sliceRecords;
    this.#sliceRecords = Math.min(RECORDS_MAX, Math.max(least, estimate));
  }
}
