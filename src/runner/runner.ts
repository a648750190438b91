/**
 * Calls a handler's function with the records of an invocation. A runner stores nothing and decides nothing:
 * it reports how far it got, and the leader commits that or calls again.
 */
import { isProblem } from "../client/errors.ts";
import {
  type Handled,
  type Invocation,
  type RecordFailure,
  TIME_SLICE_MS,
} from "../core/handlers/invocation.ts";
import { handles } from "../core/handlers/plan.ts";
import type { After } from "../protocol/transport/time.ts";
import type { Definition, HandlerContext, HandlerRecord } from "./definition.ts";
import { failureOf } from "./errors.ts";
import { invalid, Outputs, targetOf } from "./outputs.ts";
import { invocationRecords, validate } from "./records.ts";

/** What a runner needs from the world. A Durable Object provides it, and so does the simulator. */
export interface RunnerHost {
  readonly env: unknown;
  /** How many calls that wait for I/O fit into the subrequests of one invocation. */
  readonly waitsMax: number;
  readonly after: After;
  /** Ms since the epoch. */
  now(): number;
  /** Grows whenever the cluster can't serve the Worker's own client. */
  outages(): number;
  logError(line: string, thrown: unknown): void;
}

/** A function that is not done after this many microtasks is taken to wait for I/O. */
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

/** `anything` may be thrown, `undefined` too. */
type Thrown = { readonly anything: unknown; readonly wasOutage: boolean } | null;

export class Runner {
  readonly #host: RunnerHost;
  /**
   * The calls that have waited for I/O since the newest invocation came. Its subrequests pay for them all.
   */
  #waits = 0;
  #running = 0;
  /** The calls whose time is over, and that still have not returned. */
  #abandoned = 0;

  constructor(host: RunnerHost) {
    this.#host = host;
  }

  /**
   * Abandoned calls may hold all connections, and only a reset ends them. It waits for the other calls, but
   * not for ever: if many logs fail, their retries overlap, and each one hangs for lack of a connection.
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
      const failure = await (handler.form === "batch" ? this.#together(run) : this.#oneByOne(run));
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

  async #oneByOne(run: Run): Promise<RecordFailure | null> {
    const { schema } = run.handler;
    const endsAt = this.#host.now() + TIME_SLICE_MS;
    for (const record of invocationRecords(run.invocation)) {
      const thrown = await this.#call(run, async (context) => {
        if (schema !== undefined) await validate(record, schema);
        await run.handler.run(record, context);
      });
      if (thrown !== null) {
        const failure = this.#failureOf(run, thrown, 1);
        // Earlier records have used up the subrequests. This one gets a new invocation, and no blame.
        if (run.next > run.first && /Too many (subrequests|API requests)/.test(failure.error)) return null;
        if (!skip(run, failure)) return failure;
      } else run.next += 1;
      if (this.#host.now() >= endsAt || this.#waits >= this.#host.waitsMax || run.outputs.isEnough) break;
    }
    return null;
  }

  /** A batch has no gaps: it begins after the records that fail the schema, and ends before the next one. */
  async #together(run: Run): Promise<RecordFailure | null> {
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
      emit: (target, record) => {
        if (isOver) {
          const error = invalid("the handler has returned already. Await the work that emits");
          // Nobody awaits that work, so nobody would see the error.
          this.#host.logError(
            `The handler ${handler.name} lost an output at ${seq} of ${invocation.log}:`,
            error,
          );
          throw error;
        }
        const { name: log, schema } = targetOf(target);
        if (typeof log === "string" && !handler.allowLoops && handles(handler, log))
          throw invalid(`the handler would get its own output in ${log}. Set allowLoops if you want that`);
        emitted.add(log, record, schema);
      },
      log: invocation.log,
      params: run.params,
      attempts: 1 + (run.next === run.first ? invocation.attempts : 0),
      signal: controller.signal,
      env: this.#host.env,
    };
    try {
      await this.#inTime(run, body(context));
      if (invocation.emits) run.outputs.addAll(emitted);
      return null;
    } catch (anything) {
      // The error alone can't tell: the handler may wrap it, or its time may end while the client still
      // tries.
      return { anything, wasOutage: this.#host.outages() > outages || isProblem(anything, "log-incomplete") };
    } finally {
      isOver = true;
    }
  }

  /** Nothing can end a call that hangs, so it gets a signal and is left behind. */
  async #inTime({ handler, controller }: Run, call: Promise<unknown>): Promise<unknown> {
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

/** Goes past a record that can never succeed, if the leader has room for its dead letter. */
function skip(run: Run, { cause, error }: RecordFailure): boolean {
  if (cause !== "permanent" || run.skipped.length >= run.invocation.skipsMax) return false;
  run.skipped.push({ seq: run.next, error });
  run.next += 1;
  return true;
}
