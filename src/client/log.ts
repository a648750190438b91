import {
  type Appended,
  type AppendOptions,
  appendBatch,
  type ProducerBatch,
  type ProducerPool,
} from "./appending.ts";
import { decode, decodePages, encodeBatch, type RecordInput, type Schema } from "./codec.ts";
import { type Connection, type History, logPath } from "./connection.ts";
import { Consumer, type ConsumerState } from "./consumer.ts";
import { type ConsumeOptions, Consumption } from "./consumption.ts";
import type { LogCreated, LogDescription, LogSettings } from "./log-description.ts";
import type { Signalled } from "./options.ts";
import { Producer, type ProducerOptions } from "./producer.ts";
import {
  consistencyQuery,
  type Page,
  type PageOptions,
  type ReadOptions,
  Records,
  readPages,
  wirePage,
} from "./reading.ts";
import { Tail, type TailOptions } from "./tailing.ts";

/** The state of a log after a change. */
export type LogChanged = Pick<LogDescription, "earliest" | "tail" | "closed" | "fencingToken">;

/**
 * One log. `In` is the type of the JSON values that are appended, and `Out` the type of the values that are read. Every method
 * throws `TimberlineError`. A write that may have happened throws `OutcomeUnknownError`.
 */
export class Log<In = unknown, Out = In> {
  readonly name: string;
  readonly #connection: Connection;
  readonly #schema: Schema<In, Out>;
  readonly #pool: ProducerPool;

  constructor(name: string, connection: Connection, schema: Schema<In, Out>, pool: ProducerPool) {
    this.name = name;
    this.#connection = connection;
    this.#schema = schema;
    this.#pool = pool;
  }

  /**
   * Appends a record, or a batch as a whole, exactly once: it is sent again until its outcome is known.
   * @example
   * const { end } = await log.append({ json: { id: 1 } });
   * await log.append([{ data: "two" }, { data: "three" }], { expectedSeq: end });
   */
  async append(
    records: RecordInput<In> | readonly RecordInput<In>[],
    options: AppendOptions = {},
  ): Promise<Appended> {
    const batch = await encodeBatch(this.#schema, Array.isArray(records) ? records : [records]);
    const send = (producer: ProducerBatch, history?: History): Promise<Appended> =>
      appendBatch(this.#connection, this.name, batch, producer, { ...options, history });
    const { id } = options;
    return id === undefined ? this.#pool.run(send) : send({ id, epoch: 0, seq: 0 });
  }

  /**
   * Makes a producer, which appends many records fast and each exactly once.
   * @example await using producer = log.producer({ name: "importer" });
   */
  producer(options: ProducerOptions = {}): Producer<In> {
    return new Producer(this.#connection, this.name, this.#schema, options);
  }

  /**
   * One page of records, from `from` up to a limit. The page's `next` is where the next page begins.
   * @example const { records, next } = await log.page({ from: { last: 10 } });
   */
  async page(options: PageOptions = {}): Promise<Page<Out>> {
    const page = await wirePage(this.#connection, this.#path("records"), options);
    return { ...page, records: await decode(this.#schema, page.records) };
  }

  /**
   * Reads the records from `from` up to `until`, but none that are appended after the reading has begun.
   * @example for await (const { seq, json } of log.read({ from: 100 })) console.log(seq, json);
   */
  read(options: ReadOptions = {}): Records<Out> {
    const pageAt = (place: ReadOptions) => wirePage(this.#connection, this.#path("records"), place);
    const pages = (signal: AbortSignal) => readPages({ ...options, signal }, pageAt);
    return new Records((signal) => decodePages(this.#schema, pages(signal)), options.signal);
  }

  /**
   * Follows the log: gives its records from `from` on, and then each new one. It reconnects as often as needed, and ends when the
   * log is closed. Throws if the log is deleted (`log-not-found`), if its next records are `trimmed`, or if the token may not
   * read the log.
   * @example for await (const { seq, json } of log.tail({ from: "earliest" })) console.log(seq, json);
   */
  tail(options: TailOptions = {}): Records<Out> {
    const tail = (signal: AbortSignal) => new Tail(this.#connection, this.#path("records"), options, signal);
    return new Records((signal) => decodePages(this.#schema, tail(signal).pages()), options.signal);
  }

  /**
   * Creates the log. An existing log keeps its records and settings, but takes `retention` and `archive` if they are given.
   * @param settings by default, a new log keeps all records
   * @example await log.create({ retention: { records: 1_000_000 } });
   */
  create(settings: LogSettings = {}, { signal }: Signalled = {}): Promise<LogCreated> {
    const { retention, archive, contentType, ttlS, expiresAt } = settings;
    const json = {
      retention: retention && {
        age_ms: retention.ageMs,
        bytes: retention.bytes,
        records: retention.records,
      },
      archive: archive && { after_bytes: archive.afterBytes, after_age_ms: archive.afterAgeMs },
      ...{ content_type: contentType, ttl_s: ttlS, expires_at: expiresAt },
    };
    return this.#connection.ask("PUT", this.#path(), { json, signal, isRepeatable: true });
  }

  /**
   * The settings of the log, and where it begins and ends.
   * @example const { earliest, tail } = await log.describe();
   */
  describe(options: Pick<ReadOptions, "consistency" | "signal"> = {}): Promise<LogDescription> {
    const { consistency, signal } = options;
    const query = consistencyQuery(this.#connection, consistency);
    return this.#connection.ask("GET", this.#path(), { query, signal });
  }

  /**
   * Makes the log `name`, which begins with this log's records. They are not copied.
   * @example await log.fork("orders-trial", { until: 100 });
   */
  fork(name: string, { until, signal }: ForkOptions = {}): Promise<LogCreated> {
    const json = { fork: { source: this.name, until } };
    return this.#connection.ask("PUT", logPath(name), { json, signal, isRepeatable: true });
  }

  /**
   * Drops the records before this sequence number. That can't be undone.
   * @example await log.trim(1_000);
   */
  trim(before: number, { signal }: Signalled = {}): Promise<LogChanged> {
    return this.#connection.ask("POST", this.#path("trim"), { json: { before }, signal, isRepeatable: true });
  }

  /**
   * Closes the log: it takes no more records, and its readers learn that it ends. That can't be undone.
   * @example const { tail } = await log.close();
   */
  close({ signal }: Signalled = {}): Promise<LogChanged> {
    return this.#connection.ask("POST", this.#path("close"), { signal, isRepeatable: true });
  }

  /**
   * Sets the fencing token: appends with another one are refused from now on.
   * @param token the new token; null: none
   * @param options `expected`: only if this is the current token (null: none)
   * @example await log.fence("writer-2", { expected: "writer-1" });
   */
  fence(
    token: string | null,
    { expected, signal }: Signalled & { readonly expected?: string | null } = {},
  ): Promise<LogChanged> {
    const question = { json: { token, expected }, signal, isRepeatable: expected === undefined };
    return this.#connection.ask("POST", this.#path("fence"), question);
  }

  /**
   * Deletes the log with its records. The request is not repeated after a lost answer: a new log may have the name by then.
   * @example await log.delete();
   */
  delete(options: Signalled = {}): Promise<void> {
    return this.#connection.ask("DELETE", this.#path(), options);
  }

  /**
   * The records that the consumer `name` has not done yet, for one `for await`. Only one worker of a consumer gets records. When
   * that worker ends or dies, another one takes over. A record is done when the loop asks for the next one. If the loop ends
   * before that, the record comes again. Throws the problem that ends the work, such as `trimmed`, or the signal's reason.
   * @example for await (const { json } of log.consume("billing")) console.log(json);
   */
  consume(name: string, options: ConsumeOptions = {}): Consumption<Out> {
    return new Consumption(this.consumer(name), (place) => this.tail(place), options);
  }

  /**
   * A consumer, by its name. No request is sent.
   * @example const billing = log.consumer("billing");
   */
  consumer(name: string): Consumer {
    return new Consumer(name, this.#connection, this.#path("consumers"));
  }

  /**
   * All consumers of the log, sorted by name.
   * @example for await (const { name, position } of log.consumers()) console.log(name, position);
   */
  consumers(
    options: Pick<ReadOptions, "consistency" | "signal"> = {},
  ): AsyncGenerator<ConsumerState, void, undefined> {
    const query = consistencyQuery(this.#connection, options.consistency);
    return this.#connection.list("consumers", this.#path("consumers"), { query, signal: options.signal });
  }

  #path(below?: string): string {
    return logPath(this.name, below);
  }
}

/** Which records a fork begins with. */
export interface ForkOptions extends Signalled {
  /** The fork has the records before this sequence number. By default it has all current records. */
  readonly until?: number;
}
