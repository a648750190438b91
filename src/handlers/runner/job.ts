/**
 * Runs a handler's function with the next records of one log.
 *
 * Invariants:
 * - Records are handled in order. Each one before the reported `next` has succeeded, is omitted, is in
 *   `skipped`, or comes from a timer that was replaced or cancelled.
 * - A run's outputs, timers, state and result count together, and only if it succeeded in time. Otherwise
 *   its retry would apply them twice.
 */

import { isProblem } from "../../client/errors.ts";
import type { StartTimer } from "../../isolate/timers.ts";
import type { PoolOptions } from "../../protocol/platform/node-options.ts";
import { runAsHandler } from "../isolate/running-handler.ts";
import { schemaVersionsOf } from "../rules/accepted.ts";
import { RESULT_BYTES_MAX } from "../rules/app-state.ts";
import {
  type Declaration,
  type Job,
  type JobProgress,
  type RecordFailure,
  SLICE_STATE_BYTES,
  TIME_SLICE_MS,
} from "../rules/invocation.ts";
import { isTimerLive } from "../rules/named-timers.ts";
import { handlesLog } from "../rules/plan.ts";
import type { HandlerContext, HandlerDefinition } from "./definition.ts";
import type { HandlerErrorSource } from "./error-listener.ts";
import { classifyThrown, lacksSubrequests, OldCodeError, type Thrown } from "./errors.ts";
import { OutputIds } from "./ids.ts";
import { type JobTimers, RunTimers } from "./named-timers.ts";
import { emitTargetOf, invalidOutputError, Outputs, parseDueOptions } from "./outputs.ts";
import { type JobRecord, jobRecords, validateRecord, whyNotDeliverable } from "./records.ts";
import type { Rollout } from "./rollout.ts";
import { byteLength, JobState, resultJson } from "./state.ts";
import { type RunnerUsage, Watchdog } from "./watchdog.ts";

/** The runner's environment, which is either a Durable Object or the simulator. */
export interface RunnerHost {
  readonly env: unknown;
  /** The version of the code. Absent or 0 if it is unknown. */
  readonly version?: number;
  /** All handlers in this code. Their versions go with the outputs. */
  readonly declarations: readonly Declaration[];
  readonly pool: Pick<PoolOptions, "connections" | "waitsMax">;
  readonly after: StartTimer;
  /** The current time, in ms since the epoch. */
  now(): number;
  /** A counter that increases whenever the cluster can't serve the Worker's own client. */
  outages(): number;
  logError(line: string, thrown: unknown, source: HandlerErrorSource): void;
}

/** How much the jobs of one invocation may compute. */
export class TimeSlice {
  /** How much JSON their runs have copied: see `JobProgress`. */
  copiedBytes = 0;
  readonly #host: RunnerHost;
  readonly #endsAt: number;

  constructor(host: RunnerHost) {
    this.#host = host;
    this.#endsAt = host.now() + TIME_SLICE_MS;
  }

  get isOver(): boolean {
    return this.copiedBytes >= SLICE_STATE_BYTES || this.#host.now() >= this.#endsAt;
  }
}

interface Deps {
  readonly host: RunnerHost;
  readonly usage: RunnerUsage;
  readonly slice: TimeSlice;
  readonly leaderSignal: AbortSignal | undefined;
  readonly rollout: Rollout;
  /** Tells the runner that a run waits for I/O. */
  onWait(): void;
}

/** A job ends once its results have this size, so that they stay within 256 KiB. */
const ENOUGH_RESULT_BYTES = 262_144 - RESULT_BYTES_MAX;

/** What one run of the function has done so far. */
interface Scope {
  readonly emitted: Outputs;
  readonly named: RunTimers;
  isOver: boolean;
}

export class RunningJob {
  readonly #handler: HandlerDefinition;
  readonly #job: Job;
  readonly #deps: Deps;
  /** Undefined until the first run. */
  #params: HandlerContext["params"] | undefined;
  readonly #watchdog: Watchdog;
  readonly #outputs: Outputs;
  #state: JobState | null = null;
  #timers: JobTimers;
  readonly #results: JobProgress["results"][number][] = [];
  readonly #skipped: JobProgress["skipped"][number][] = [];
  readonly #running: { readonly handler: string; isOver: boolean };
  readonly #first: number;
  #next: number;
  #resultBytes = 0;
  #copiedBytes = 0;
  #failure: RecordFailure | null = null;

  constructor(handler: HandlerDefinition, job: Job, deps: Deps) {
    this.#handler = handler;
    this.#job = job;
    this.#deps = deps;
    this.#watchdog = new Watchdog({ ...deps, after: deps.host.after, timeoutMs: handler.timeoutMs });
    this.#outputs = new Outputs(handler.name, schemaVersionsOf(deps.host.declarations));
    this.#timers = { live: job.liveTimers ?? [], added: [] };
    this.#running = { handler: handler.name, isOver: false };
    this.#first = job.batches[0]?.start ?? 0;
    this.#next = this.#first;
  }

  /** The approximate size of what the job has to report so far. */
  get bytes(): number {
    const errors = this.#skipped.reduce((sum, { error }) => sum + error.length, 0);
    const timers = this.#timers.added.reduce((sum, { output }) => sum + output.records.length, 0);
    const outputs = this.#outputs.bytes + timers;
    return outputs + this.#resultBytes + byteLength(this.#state?.changed?.json ?? "") + errors;
  }

  async run(): Promise<JobProgress> {
    const { version } = this.#deps.host;
    const timersBefore = this.#timers;
    try {
      if (this.#loadState()) await runAsHandler(this.#running, () => this.#handleAll());
    } finally {
      this.#running.isOver = true;
      this.#watchdog.stop();
    }
    const cause = this.#failure?.cause;
    this.#deps.rollout.hasHeldUpLog ||= cause === "version" || cause === "rollout";
    return {
      kind: "handled",
      next: this.#next,
      outputs: this.#outputs.toBatches(),
      timers: [...this.#outputs.toTimers(), ...this.#timers.added],
      ...(this.#timers !== timersBefore && { liveTimers: this.#timers.live }),
      state: this.#state?.changed ?? null,
      results: this.#results,
      skipped: this.#skipped,
      failure: this.#failure,
      ...(version && { version }),
      ...(this.#copiedBytes > 0 && { copiedBytes: this.#copiedBytes }),
    };
  }

  logError(line: string, thrown: unknown, seq = this.#next): void {
    const source = { handler: this.#handler.name, log: this.#job.log, seq, attempts: this.#attemptsAt(seq) };
    this.#deps.host.logError(line, thrown, source);
  }

  /** Counts work on JSON, which ends the time slice and is charged to the log's tenant. */
  readonly #meter = (bytes: number): void => {
    this.#copiedBytes += bytes;
    this.#deps.slice.copiedBytes += bytes;
  };

  #attemptsAt(seq: number): number {
    return 1 + (seq === this.#first ? this.#job.attempts : 0);
  }

  /** Returns whether this code can use the log's state. */
  #loadState(): boolean {
    const { name, stateShape } = this.#handler;
    try {
      this.#state = stateShape && new JobState(stateShape, this.#job.state);
      return true;
    } catch (error) {
      const { message } = error as Error;
      this.logError(`The handler ${name} can't use the state of ${this.#job.log}:`, error);
      this.#failure = {
        error: message,
        cause: error instanceof OldCodeError ? "version" : "state",
        delayMs: null,
      };
      return false;
    }
  }

  get #hasRoom(): boolean {
    const { host, usage, slice } = this.#deps;
    const isLarge = this.#outputs.isEnough || this.#resultBytes >= ENOUGH_RESULT_BYTES;
    const isAtLimit = this.#outputs.count >= (this.#job.emitsMax ?? Infinity);
    return !isLarge && !isAtLimit && usage.waits < host.pool.waitsMax && !slice.isOver;
  }

  /**
   * Runs the function on the job's records, in batches of consecutive ones. A record whose caller waits gets
   * a batch of its own, so that the result belongs to it.
   */
  async #handleAll(): Promise<void> {
    const { name, form } = this.#handler;
    const omitted = new Set(this.#job.omitted);
    const batch: JobRecord[] = [];
    for (const input of jobRecords(this.#job, name)) {
      const { record, wantsResult } = input;
      const isStale = input.timer !== null && !isTimerLive(input.timer, this.#timers.live);
      const isOmitted = isStale || omitted.has(record.seq);
      const obstacle = isOmitted ? null : whyNotDeliverable(input, this.#job, this.#handler);
      if (form === "batch" && !wantsResult && !isOmitted && obstacle === null) {
        if (await this.#collect(input, batch)) continue;
        break;
      }
      if (batch.length > 0 && !(await this.#handleBatch(batch.splice(0)))) return;
      this.#failure = obstacle;
      if (obstacle !== null) return;
      if (isOmitted) this.#next += 1;
      else if (!(await this.#handleOne(input))) return;
    }
    if (batch.length > 0) await this.#handleBatch(batch);
  }

  /**
   * Adds a record to a batch, and returns whether the batch may grow. Invalid records at its start are
   * skipped, and a later one ends it.
   */
  async #collect(input: JobRecord, batch: JobRecord[]): Promise<boolean> {
    const { record } = input;
    const { schema } = this.#handler;
    const { rollout } = this.#deps;
    const thrown =
      schema &&
      (await this.#attempt(() => this.#watchdog.watch(validateRecord(record, schema, rollout, this.#meter))));
    if (thrown) return batch.length === 0 && this.#fail(thrown, 1, false);
    batch.push(input);
    return this.#hasRoom;
  }

  #handleBatch(batch: readonly JobRecord[]): Promise<boolean> {
    return this.#handle(batch, false, async (run) => run(batch.map(({ record }) => record)));
  }

  #handleOne(input: JobRecord): Promise<boolean> {
    const { record, wantsResult } = input;
    const { schema, form } = this.#handler;
    return this.#handle([input], wantsResult, async (run) => {
      if (schema !== undefined) await validateRecord(record, schema, this.#deps.rollout, this.#meter);
      return run(form === "batch" ? [record] : record);
    });
  }

  /** Runs the function once for the next records, and returns whether the job goes on. */
  async #handle(
    records: readonly JobRecord[],
    wantsResult: boolean,
    body: (run: (input: unknown) => unknown) => Promise<unknown>,
  ): Promise<boolean> {
    const count = records.length;
    // Nobody waits for a call that a replay repeats, so it is retried like any other record.
    const failsFast = wantsResult && this.#handler.failsFast && this.#job.replayedAt === undefined;
    const ids = new OutputIds(records, this.#job);
    const scope = this.#scopeOf(records, ids);
    this.#meter(this.#state?.json.length ?? 0);
    const thrown = await this.#attempt(async () => {
      const context = this.#contextOf(scope, ids);
      const run = (input: unknown) => runAsHandler(this.#running, () => this.#handler.run(input, context));
      const returned = await this.#watchdog.watch(body(run));
      // Both checks can throw. The state is only saved after the second, and nothing can fail after that.
      const json = wantsResult ? resultJson(returned) : null;
      this.#state?.save(context.state);
      if (!wantsResult) return;
      this.#results.push({ seq: this.#next, json });
      this.#resultBytes += byteLength(json ?? "");
    });
    scope.isOver = true;
    if (thrown !== null) return this.#fail(thrown, count, failsFast);
    if (this.#job.emits) this.#outputs.addAll(scope.emitted);
    this.#timers = scope.named.timers;
    this.#next += count;
    return this.#hasRoom;
  }

  #scopeOf([first]: readonly JobRecord[], ids: OutputIds): Scope {
    const handler = this.#handler;
    const input = handler.form === "record" ? first : undefined;
    const run = { handler, job: this.#job, host: this.#deps.host, ids, input, meter: this.#meter };
    const named = new RunTimers(this.#timers, run);
    return { emitted: new Outputs(handler.name), named, isOver: false };
  }

  #contextOf(scope: Scope, ids: OutputIds): HandlerContext {
    const { host } = this.#deps;
    const handler = this.#handler;
    const seq = this.#next;
    this.#params ??= handler.paramsOf(this.#job.log);
    return {
      emit: (target, record, options) => {
        if (scope.isOver) throw this.#lateOutput(seq);
        const { name: log, schema } = emitTargetOf(target);
        const due = options === undefined ? null : parseDueOptions(options, host.now());
        if (due === null && typeof log === "string" && !handler.allowLoops && handlesLog(handler, log))
          throw invalidOutputError(
            `the handler would get its own output in ${log}. Set allowLoops if you want that`,
          );
        scope.emitted.add({ log, due, seq }, record, ids, schema, this.#meter);
      },
      setTimer: (name, record, schedule) => {
        if (scope.isOver) throw this.#lateOutput(seq);
        scope.named.set(name, record, schedule);
      },
      cancelTimer: (name) => {
        if (scope.isOver) throw this.#lateOutput(seq);
        scope.named.cancel(name);
      },
      state: this.#state?.copy(),
      log: this.#job.log,
      params: this.#params,
      attempts: this.#attemptsAt(seq),
      signal: this.#watchdog.signal,
      env: host.env,
    };
  }

  /** Logs the error as well. Nothing awaits the code that emitted, so nobody would see it otherwise. */
  #lateOutput(seq: number): Error {
    const error = invalidOutputError("the handler has already returned. Await the work that emits");
    const line = `The handler ${this.#handler.name} lost an output at ${seq} of ${this.#job.log}:`;
    this.logError(line, error, seq);
    return error;
  }

  async #attempt(work: () => Promise<unknown>): Promise<Thrown | null> {
    const { host } = this.#deps;
    const outages = host.outages();
    try {
      await work();
      return null;
    } catch (anything) {
      // An outage of the cluster is not the record's fault. The error alone does not reveal one, because the
      // handler may wrap it, or may time out while the client is still retrying.
      return { anything, wasOutage: host.outages() > outages || isProblem(anything, "log-incomplete") };
    }
  }

  /** Notes the failure of the next `count` records, and returns whether the job goes on. */
  #fail(thrown: Thrown, count: number, failsFast: boolean): boolean {
    // The record is not at fault, and the next leader sends it again.
    if (this.#deps.leaderSignal?.aborted) return false;
    const seq = this.#next;
    const records = count === 1 ? `record ${seq}` : `records ${seq} to ${seq + count - 1}`;
    const line = `The handler ${this.#handler.name} failed at ${records} of ${this.#job.log}:`;
    // Classify first. The application's listener gets the error, and may rename or redact it.
    const failure = classifyThrown(thrown, count, failsFast);
    this.logError(line, thrown.anything);
    // Earlier records have used up the subrequests. Leave this one to the next job, without counting a
    // failed attempt.
    if (seq > this.#first && lacksSubrequests(failure)) return false;
    // After a timeout, the next record would get a signal that is already aborted.
    const maySkip = this.#skipped.length < this.#job.skipsMax && !this.#watchdog.signal.aborted;
    if (failure.cause !== "permanent" || !maySkip) {
      this.#failure = failure;
      return false;
    }
    this.#skipped.push({ seq, error: failure.error });
    this.#next += 1;
    return this.#hasRoom;
  }
}
