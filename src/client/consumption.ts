// Implements `Log.consume`: at-least-once processing by one worker at a time.
// A worker holds the lease only while there is work. In between, it waits as a live reader, and the shard
// can sleep.

import { ArgumentError } from "./arguments.ts";
import type { LogRecord } from "./codec.ts";
import type { Consumer } from "./consumer.ts";
import { isProblem, isRefusal, TimberlineError } from "./errors.ts";
import { idle, takenOver, WorkerLease } from "./lease.ts";
import { type Duration, toMs } from "./options.ts";
import { backoffMs, pause } from "./pause.ts";

/** A shorter lease than this could expire before the server's response arrives. */
const LEASE_MS_MIN = 1_000;

/** How a worker shares a consumer with others. */
export interface ConsumeOptions {
  /**
   * How long other workers wait before they take over from this one if it dies. The minimum is one second.
   * The lease is renewed while there is work, however long a record takes. But a job that blocks the thread,
   * as `execSync` does, must end within two thirds of this time. If a loop ends normally, another worker
   * takes over after about a tenth of this time.
   * @default "30s"
   */
  readonly lease?: Duration;
  /**
   * With `manual`, records are done only when you call `commit`. Use it to work on several records at once.
   * @default a record is done when the next one is asked for
   */
  readonly commit?: "manual";
  /**
   * With `false`, the loop ends once it has caught up: after the records that the log had when this worker
   * took the lease.
   * @default true: it waits for new records
   */
  readonly follow?: boolean;
  /** Ends the work: the position is stored, and the loop throws the signal's reason. @default none */
  readonly signal?: AbortSignal | undefined;
}

/** Reads the log. If it then waits for more records, it calls `onCaughtUp`. */
type Follow<Json> = (
  range: { readonly from: number | "earliest"; readonly signal: AbortSignal | undefined },
  onCaughtUp: () => void,
) => AsyncIterable<LogRecord<Json>>;

/**
 * Iterates over the records that a consumer has not processed yet. Use it in a single `for await`. Only one
 * worker per consumer receives records, while the others wait to take over.
 */
export class Consumption<Json> implements AsyncIterable<LogRecord<Json>> {
  readonly #consumer: Consumer;
  readonly #follow: Follow<Json>;
  readonly #options: ConsumeOptions;
  #lease: WorkerLease | null = null;

  constructor(consumer: Consumer, follow: Follow<Json>, options: ConsumeOptions) {
    this.#consumer = consumer;
    this.#follow = follow;
    this.#options = options;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<LogRecord<Json>, void, undefined> {
    const { lease: time = "30s", follow = true, signal } = this.#options;
    const ms = toMs(time);
    if (!(ms >= LEASE_MS_MIN))
      throw new ArgumentError(`A lease of ${ms} ms is too short. "30s" is 30 seconds.`);
    for (;;) {
      const lease = new WorkerLease(this.#consumer, ms, signal);
      try {
        await lease.take(this.#lease);
        this.#lease = lease;
        return yield* this.#work(lease);
      } catch (error) {
        if (error === takenOver) continue;
        if (error !== idle && !(follow && this.#lease === lease && isOutage(error))) throw error;
      } finally {
        await lease.end();
      }
      await this.#awaitWork(lease);
    }
  }

  /**
   * Marks the current record and all earlier ones as done, and waits until that is stored. Returns false if
   * another worker has taken over, which then continues from the last stored position.
   * @example
   * const records = log.consume("export", { commit: "manual" });
   * for await (const { seq } of records) if (seq % 100 === 99) await records.commit();
   */
  async commit(): Promise<boolean> {
    return (await this.#lease?.commit()) ?? false;
  }

  async *#work(lease: WorkerLease): AsyncGenerator<LogRecord<Json>, void, undefined> {
    const range = { from: lease.position, signal: lease.signal };
    for await (const record of this.#follow(range, () => lease.caughtUp())) {
      await lease.deliver(record.seq);
      yield record;
      if (this.#options.commit !== "manual") lease.done();
      await lease.afterJob();
    }
  }

  /**
   * Waits for a record or the end of the log. Only the next lease can tell whether the record is still due.
   */
  async #awaitWork({ position: from }: WorkerLease): Promise<void> {
    const { signal } = this.#options;
    for (let attempt = 1; ; attempt += 1) {
      try {
        for await (const _ of this.#follow({ from, signal }, () => {})) break;
        return;
      } catch (error) {
        // Another worker may have done that record, or an operator may have moved the consumer past it.
        if (isProblem(error, "trimmed", "invalid-value")) return;
        if (!isOutage(error)) throw error;
        await pause(backoffMs(attempt), signal);
      }
    }
  }
}

/**
 * A live reader gives up if its first page meets a long outage. A worker opens many readers, and must not.
 */
const isOutage = (error: unknown): boolean =>
  error instanceof TimberlineError &&
  !isRefusal(error) &&
  !isProblem(error, "invalid-value", "misconfigured");
