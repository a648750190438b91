/**
 * Runs a handler's function. An invocation is one request from the leader, with the next records of one log.
 * A call is one execution of the function. The runner stores nothing: it reports how far it got, and the
 * leader either commits that or invokes it again.
 *
 * Invariants:
 * - Records are handled in order. Each record before the reported `next` has succeeded or is in `skipped`.
 * - A call's outputs are only reported if the call succeeded in time. Otherwise its retry would duplicate
 *   them.
 */
import { isProblem } from "../client/errors.ts";
import {
  type Handled,
  type Invocation,
  type RecordFailure,
  TIME_SLICE_MS,
} from "../core/handlers/invocation.ts";
import { handles } from "../core/handlers/plan.ts";
import type { After } from "../isolate/time.ts";
import type { Definition, HandlerContext, HandlerRecord } from "./definition.ts";
import { failureOf } from "./errors.ts";
import { invalid, Outputs, targetOf } from "./outputs.ts";
import { invocationRecords, validate } from "./records.ts";

/** The runner's environment, which is either a Durable Object or the simulator. */
export interface RunnerHost {
  readonly env: unknown;
  /** How many calls with I/O an invocation may make, to stay within the platform's limit on subrequests. */
  readonly waitsMax: number;
  readonly after: After;
  /** The current time, in ms since the epoch. */
  now(): number;
  /** A counter that increases whenever the cluster can't serve the Worker's own client. */
  outages(): number;
  logError(line: string, thrown: unknown): void;
}

/** A call that is still running after this many microtasks is assumed to be waiting for I/O. */
const MICROTASKS_MAX = 64;

/** How many connections an object may have open. */
const CONNECTIONS_MAX = 6;

/** An invocation in progress. */
interface Run {
  readonly handler: Definition;
  readonly invocation: Invocation;
  readonly params: HandlerContext["params"];
  readonly controller: AbortController;
  readonly outputs: Outputs;
  readonly skipped: Handled["skipped"][number][];
  readonly first: number;
  next: number;
}

/** What a call threw, or null if it succeeded. The value is wrapped because a handler can throw null too. */
type Thrown = { readonly anything: unknown; readonly wasOutage: boolean } | null;

export class Runner {
  readonly #host: RunnerHost;
  /**
   * How many calls have waited for I/O since the newest invocation arrived. Concurrent invocations share this
   * count, because the platform charges all of the object's subrequests to its newest request.
   */
  #waits = 0;
  #running = 0;
  /** How many calls have timed out and still not returned. */
  #abandoned = 0;

  constructor(host: RunnerHost) {
    this.#host = host;
  }

  /**
   * Whether the object should be reset, which is the only way to free the connections of abandoned calls.
   *
   * A reset also ends healthy calls, so it normally waits until none is running. But suppose that abandoned
   * calls hold all connections. Every retry then hangs too, and with many logs the retries overlap, so the
   * runner is never idle. In that case it is reset anyway.
   */
  get needsReset(): boolean {
    return this.#abandoned >= (this.#running === 0 ? 1 : CONNECTIONS_MAX);
  }

  async run(handler: Definition, invocation: Invocation): Promise<Handled> {
    const first = invocation.batches[0]?.start ?? 0;
    const controller = new AbortController();
    const run: Run = {
      handler,
      invocation,
      params: handler.paramsOf(invocation.log),
      controller,
      outputs: new Outputs(),
      skipped: [],
      first,
      next: first,
    };
    this.#waits = 0;
    this.#running += 1;
    try {
      const failure = await (handler.form === "batch" ? this.#runBatch(run) : this.#runEach(run));
      return {
        kind: "handled",
        next: run.next,
        outputs: run.outputs.toBatches(),
        skipped: run.skipped,
        failure,
      };
    } finally {
      this.#running -= 1;
    }
  }

  async #runEach(run: Run): Promise<RecordFailure | null> {
    const { schema } = run.handler;
    const endsAt = this.#host.now() + TIME_SLICE_MS;
    for (const record of invocationRecords(run.invocation)) {
      const thrown = await this.#call(run, async (context) => {
        if (schema !== undefined) await validate(record, schema);
        await run.handler.run(record, context);
      });
      if (thrown !== null) {
        const failure = this.#failureOf(run, thrown, 1);
        // Earlier records have used up the subrequests. Leave this one to the next invocation, without
        // counting a failed attempt.
        if (run.next > run.first && /Too many (subrequests|API requests)/.test(failure.error)) return null;
        if (!skip(run, failure)) return failure;
      } else run.next += 1;
      const isOverBudget = this.#host.now() >= endsAt || this.#waits >= this.#host.waitsMax;
      if (isOverBudget || run.outputs.isEnough) break;
    }
    return null;
  }

  /**
   * Calls the function once, with consecutive records. Invalid records at the start are skipped, and an
   * invalid record after that ends the batch.
   */
  async #runBatch(run: Run): Promise<RecordFailure | null> {
    const { schema } = run.handler;
    const endsAt = this.#host.now() + TIME_SLICE_MS;
    const batch: HandlerRecord[] = [];
    for (const record of invocationRecords(run.invocation)) {
      const thrown = schema === undefined ? null : await this.#call(run, () => validate(record, schema));
      if (thrown === null) batch.push(record);
      else if (batch.length > 0) break;
      else {
        const failure = this.#failureOf(run, thrown, 1);
        if (!skip(run, failure)) return failure;
      }
      if (this.#host.now() >= endsAt) break;
    }
    const { length } = batch;
    const thrown =
      length === 0 ? null : await this.#call(run, async (context) => run.handler.run(batch, context));
    if (thrown !== null) return this.#failureOf(run, thrown, length);
    run.next += length;
    return null;
  }

  /** Makes one call. What it emits counts only if it succeeds in time. */
  async #call(run: Run, body: (context: HandlerContext) => Promise<unknown>): Promise<Thrown> {
    const { handler, invocation, controller, next: seq } = run;
    const emitted = new Outputs();
    const outages = this.#host.outages();
    let isOver = false;
    const context: HandlerContext = {
      emit: (target, record, options?: unknown) => {
        if (isOver) {
          const error = invalid("the handler has already returned. Await the work that emits");
          // Log the error as well. Nothing awaits the code that emitted, so nobody would see it otherwise.
          this.#host.logError(
            `The handler ${handler.name} lost an output at ${seq} of ${invocation.log}:`,
            error,
          );
          throw error;
        }
        const { name: log, schema } = targetOf(target);
        if (typeof log === "string" && !handler.allowLoops && handles(handler, log))
          throw invalid(`the handler would get its own output in ${log}. Set allowLoops if you want that`);
        if (options !== undefined) throw invalid("emit takes one record, and no options");
        emitted.add(log, record, schema);
      },
      log: invocation.log,
      params: run.params,
      attempts: 1 + (run.next === run.first ? invocation.attempts : 0),
      signal: controller.signal,
      env: this.#host.env,
    };
    try {
      await this.#withTimeout(run, body(context));
      if (invocation.emits) run.outputs.addAll(emitted);
      return null;
    } catch (anything) {
      // An outage of the cluster is not the record's fault. The error alone does not reveal one, because the
      // handler may wrap it, or may time out while the client is still retrying.
      return { anything, wasOutage: this.#host.outages() > outages || isProblem(anything, "log-incomplete") };
    } finally {
      isOver = true;
    }
  }

  /**
   * Awaits a call until its timeout. A promise can't be cancelled, so a late call is signalled and abandoned.
   */
  async #withTimeout({ handler, controller }: Run, call: Promise<unknown>): Promise<unknown> {
    let state: "running" | "abandoned" | "settled" = "running";
    const settle = (): void => {
      if (state === "abandoned") this.#abandoned -= 1;
      state = "settled";
    };
    call.then(settle, settle);
    for (let turns = 0; turns < MICROTASKS_MAX && state === "running"; turns += 1) await null;
    if (state !== "running") return call;
    this.#waits += 1;
    const late = Promise.withResolvers<never>();
    const cancel = this.#host.after(handler.timeoutMs, () => {
      const error = new Error(`The handler took longer than ${handler.timeoutMs} ms.`);
      state = "abandoned";
      this.#abandoned += 1;
      late.reject(error);
      controller.abort(error);
    });
    return Promise.race([late.promise, call]).finally(cancel);
  }

  /** Logs and classifies the failure of the next `count` records. */
  #failureOf({ invocation, next }: Run, thrown: NonNullable<Thrown>, count: number): RecordFailure {
    const records = count === 1 ? `record ${next}` : `records ${next} to ${next + count - 1}`;
    const line = `The handler ${invocation.handler} failed at ${records} of ${invocation.log}:`;
    this.#host.logError(line, thrown.anything);
    const failure = failureOf(thrown.anything);
    if (failure.cause === "permanent")
      return count === 1 ? failure : { ...failure, cause: "batch", delayMs: 0 };
    if (thrown.wasOutage) return { ...failure, cause: "cluster" };
    return count === 1 ? failure : { ...failure, cause: "batch" };
  }
}

/** Skips a record that can never succeed, if the leader has room for its dead letter. */
function skip(run: Run, { cause, error }: RecordFailure): boolean {
  if (cause !== "permanent" || run.skipped.length >= run.invocation.skipsMax) return false;
  run.skipped.push({ seq: run.next, error });
  run.next += 1;
  return true;
}
