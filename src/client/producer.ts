/// <reference lib="esnext.disposable" preserve="true" />

import type { AppendOptions } from "./appending.ts";
import { aBoolean, checkedOptions } from "./arguments.ts";
import type { Backlog, BatchingOptions, ProducerIdentity, RecordPosition } from "./backlog.ts";
import { encodeRecord, type RecordInput, type Schema } from "./codec.ts";
import type { Connection } from "./connection.ts";
import { Delivery } from "./delivery.ts";
import { EventLoopWatch } from "./event-loop.ts";
import { bindToRequest } from "./in-worker.ts";
import { eitherSignal } from "./pause.ts";

/** The options of `Log.producer`. */
export interface ProducerOptions extends ProducerIdentity, BatchingOptions {
  /**
   * Ends the producer immediately. Records that were sent and have no answer yet fail with an
   * `OutcomeUnknownError`.
   * @default none
   */
  readonly signal?: AbortSignal | undefined;
}

/**
 * After a job has blocked the thread for this long, `ready` waits until all is stored. A request needs
 * several turns of the event loop. With only one after each job, it would time out.
 */
const LONG_JOB_MS = 500;

const room = Promise.resolve();

/**
 * Appends many records at high throughput, in the order of your calls and each exactly once. It groups them
 * into batches, and keeps many batches in flight. Close it when you are done.
 *
 * If a value or its batch is invalid or too large, only that value or batch fails. Any other failure ends the
 * producer, and no later record is stored.
 *
 * In a Worker, a producer belongs to the request or the Durable Object that created it. Anywhere else, and
 * at the top level of a module, it throws a `TypeError`.
 * @example
 * await using producer = log.producer();
 * for (const id of [1, 2, 3]) producer.append({ json: { id } });
 */
export class Producer<In = unknown> implements AsyncDisposable {
  readonly #checkRequest = bindToRequest("producer");
  readonly #schema: Schema<In>;
  readonly #backlog: Backlog;
  readonly #delivery: Delivery;
  /** Ends the session when all is done. */
  readonly #done = new AbortController();
  readonly #eventLoop = new EventLoopWatch();
  #isClosed = false;

  constructor(connection: Connection, log: string, schema: Schema<In>, options: ProducerOptions) {
    const { signal: done } = this.#done;
    const signal = eitherSignal(options.signal, done);
    this.#schema = schema;
    this.#delivery = new Delivery(connection, log, options, signal);
    this.#backlog = this.#delivery.backlog;
  }

  /**
   * Queues a record, and returns a promise of its `seq` and `timestamp`. You can await the promise, or let
   * `flush` and `close` report failures. If it rejects with `batch-trimmed`, the record was stored but has
   * since been trimmed. Throws if the producer is closed.
   * @param options With `close: true`, this record closes both the log and the producer. That happens even if
   *   an earlier record has failed, so call `flush` first if you need to be sure of them.
   * @example
   * producer.append({ json: { word: "Hello" } });
   * const { seq } = await producer.append({ json: { word: "world" } }, { close: true });
   */
  append(record: RecordInput<In>, options?: Pick<AppendOptions, "close">): Promise<RecordPosition> {
    this.#checkRequest();
    if (this.#isClosed) throw new Error("The producer is closed.");
    let text: string;
    try {
      if (options !== undefined) checkedOptions(options, { close: aBoolean });
      text = encodeRecord(this.#schema, record);
    } catch (error) {
      this.#delivery.note(error);
      const rejected = Promise.reject(error);
      // Nobody needs to handle this rejection, because `flush` throws the error too.
      rejected.catch(() => {});
      return rejected;
    }
    this.#isClosed = options?.close === true;
    return this.#backlog.add(text, this.#isClosed);
  }

  /**
   * Waits until there is room for more records. Call it between appends to keep memory bounded, and to let a
   * synchronous loop send its records. If a failure has ended the producer, this throws it, like `flush`.
   * @example
   * for (let id = 0; id < 1_000_000; id++) {
   *   producer.append({ json: { id } });
   *   await producer.ready();
   * }
   */
  ready(): Promise<void> {
    this.#checkRequest();
    if (this.#eventLoop.blockedMs >= LONG_JOB_MS) return this.#afterLongJob();
    return this.#backlog.isFull || this.#delivery.hasEnded ? this.#room() : (this.#eventLoop.turn() ?? room);
  }

  /**
   * Waits until every queued record is stored or has failed. Throws the first failure since the last flush.
   * @example await producer.flush();
   */
  async flush(): Promise<void> {
    this.#checkRequest();
    await this.#settled();
    this.#delivery.throwIfFailed();
  }

  /**
   * Flushes and then closes the producer, and throws whatever `flush` throws. The log stays open.
   * @example await producer.close();
   */
  async close(): Promise<void> {
    this.#checkRequest();
    this.#isClosed = true;
    try {
      await this.flush();
    } finally {
      this.#done.abort();
      this.#eventLoop.stop();
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #settled(): Promise<void> {
    const last = this.#backlog.batches.at(-1);
    this.#backlog.flush();
    await last?.settled();
  }

  async #afterLongJob(): Promise<void> {
    await this.#eventLoop.turn();
    await this.#settled();
    await this.#room();
    this.#eventLoop.start();
  }

  async #room(): Promise<void> {
    while (this.#backlog.isFull) await this.#backlog.batches[0]?.settled();
    if (this.#delivery.hasEnded) await this.flush();
  }
}
