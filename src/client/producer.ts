/// <reference lib="esnext.disposable" preserve="true" />
import type { AppendOptions } from "./appending.ts";
import type { Backlog, BatchingOptions, ProducerIdentity, RecordPosition } from "./backlog.ts";
import { encodeRecord, type RecordInput, type Schema } from "./codec.ts";
import type { Connection } from "./connection.ts";
import { Delivery } from "./delivery.ts";

/** Who a producer is, and how it gathers records into batches. */
export interface ProducerOptions extends ProducerIdentity, BatchingOptions {
  /**
   * Ends the producer at once. Records that were sent and have no answer yet fail with an
   * `OutcomeUnknownError`.
   * @default none
   */
  readonly signal?: AbortSignal | undefined;
}

const room = Promise.resolve();

/**
 * Appends many records fast, in the order of the calls, each exactly once. It gathers them into batches, and
 * has many batches in flight. Close it at the end.
 *
 * If the log can't take a value or its batch, only that value or batch fails. Any other failure ends the
 * producer, and no later record is stored.
 * @example
 * await using producer = log.producer();
 * for (const id of [1, 2, 3]) producer.append({ json: { id } });
 */
export class Producer<In = unknown> implements AsyncDisposable {
  readonly #schema: Schema<In>;
  readonly #backlog: Backlog;
  readonly #delivery: Delivery;
  /** Ends the session when all is done. */
  readonly #done = new AbortController();
  #isClosed = false;

  constructor(connection: Connection, log: string, schema: Schema<In>, options: ProducerOptions) {
    const { signal: done } = this.#done;
    const signal = options.signal === undefined ? done : AbortSignal.any([options.signal, done]);
    this.#schema = schema;
    this.#delivery = new Delivery(connection, log, options, signal);
    this.#backlog = this.#delivery.backlog;
  }

  /**
   * Appends a record. The promise resolves with the record's position, or rejects with the reason. You may
   * await it, or leave the failures to `flush` and `close`. The problem `batch-trimmed` is not a failure: the
   * record was stored, and is trimmed by now. Throws if the producer is closed.
   * @param options `close: true`: this is the last record. It closes the log, and the producer takes no more.
   *   It does so even if an earlier record failed: call `flush` first to be sure of them.
   * @example
   * producer.append({ json: { word: "Hello" } });
   * const { seq } = await producer.append({ json: { word: "world" } }, { close: true });
   */
  append(record: RecordInput<In>, options?: Pick<AppendOptions, "close">): Promise<RecordPosition> {
    if (this.#isClosed) throw new Error("The producer is closed.");
    let text: string;
    try {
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
   * Waits until there is room for more records. Call it between appends, so that memory stays bounded. Throws
   * as `flush` does if the producer has ended.
   * @example
   * for (let id = 0; id < 1_000_000; id++) {
   *   producer.append({ json: { id } });
   *   await producer.ready();
   * }
   */
  ready(): Promise<void> {
    return this.#backlog.isFull || this.#delivery.hasEnded ? this.#room() : room;
  }

  /**
   * Waits for all records so far. Throws the first failure that was not thrown before.
   * @example await producer.flush();
   */
  async flush(): Promise<void> {
    const last = this.#backlog.batches.at(-1);
    this.#backlog.flush();
    await last?.settled();
    this.#delivery.throwIfFailed();
  }

  /**
   * Waits for all records as `flush` does, and ends the producer. The log stays open.
   * @example await producer.close();
   */
  async close(): Promise<void> {
    this.#isClosed = true;
    try {
      await this.flush();
    } finally {
      this.#done.abort();
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #room(): Promise<void> {
    while (this.#backlog.isFull) await this.#backlog.batches[0]?.settled();
    if (this.#delivery.hasEnded) await this.flush();
  }
}
