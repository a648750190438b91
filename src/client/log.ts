import {
  type Appended,
  type AppendOptions,
  appendBatch,
  type ProducerBatch,
  type ProducerPool,
} from "./appending.ts";
import { type Codec, decodedPages, type RecordInput, type WireRecord } from "./codec.ts";
import { ask, type Connection, type History, listed, logPath } from "./connection.ts";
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
  readRecords,
  wirePage,
} from "./reading.ts";
import { Tail, type TailOptions } from "./tailing.ts";

/** The state of a log after a change. */
export interface LogChanged {
  /** The first record that is not trimmed. */
  readonly earliest: number;
  /** The next sequence number. */
  readonly tail: number;
  /** The log takes no more records. */
  readonly closed: boolean;
  /** Appends with another fencing token are refused; null: there is none. */
  readonly fencingToken: string | null;
}

/**
 * One log. `In` is the type of the JSON values that are appended, and `Out` the type of the values that are read. Every method
 * throws `TimberlineError`. A write that may have happened throws `OutcomeUnknownError`.
 */
export class Log<In = unknown, Out = In> {
  readonly name: string;
  readonly #connection: Connection;
  readonly #codec: Codec<In, Out>;
  readonly #pool: ProducerPool;

  constructor(name: string, connection: Connection, codec: Codec<In, Out>, pool: ProducerPool) {
    this.name = name;
    this.#connection = connection;
    this.#codec = codec;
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
    const batch = await this.#codec.encode(Array.isArray(records) ? records : [records]);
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
    const home = { connection: this.#connection, name: this.name };
    return new Producer(home, this.#codec, options);
  }

  /**
   * One page of records, from `from` up to a limit. The page's `next` is where the next page begins.
   * @example const { records, next } = await log.page({ from: { last: 10 } });
   */
  async page(options: PageOptions = {}): Promise<Page<Out>> {
    const page = await wirePage(this.#connection, this.#path("records"), options);
    return { ...page, records: await this.#codec.decode(page.records) };
  }

  /**
   * Reads the records from `from` up to `until`, but none that are appended after the reading has begun.
   * @example for await (const { seq, json } of log.read({ from: 100 })) console.log(seq, json);
   */
  read(options: ReadOptions = {}): Records<Out> {
    return this.#records(options.signal, (signal) =>
      readRecords(this.#connection, this.#path("records"), { ...options, signal }),
    );
  }

  /**
   * Follows the log: gives its records from `from` on, and then each new one. It reconnects as often as needed, and ends when the
   * log is closed. Throws if the log is deleted (`log-not-found`), if its next records are `trimmed`, or if the token may not
   * read the log.
   * @example for await (const { seq, json } of log.tail({ from: "earliest" })) console.log(seq, json);
   */
  tail(options: TailOptions = {}): Records<Out> {
    return this.#records(options.signal, (signal) =>
      new Tail(this.#connection, this.#path("records"), options, signal).pages(),
    );
  }

  /**
   * Creates the log. An existing log keeps its records and settings, but takes `retention` and `archive` if they are given.
   * @param settings by default, a new log keeps all records
   * @example await log.create({ retention: { records: 1_000_000 } });
   */
  create(
    { retention, archive, contentType, ttlS, expiresAt }: LogSettings = {},
    options: Signalled = {},
  ): Promise<LogCreated> {
    const json = {
      retention: retention && {
        age_ms: retention.ageMs,
        bytes: retention.bytes,
        records: retention.records,
      },
      archive: archive && { after_bytes: archive.afterBytes, after_age_ms: archive.afterAgeMs },
      ...{ content_type: contentType, ttl_s: ttlS, expires_at: expiresAt },
    };
    return ask(this.#connection, { method: "PUT", path: this.#path(), json, ...options, isRepeatable: true });
  }

  /**
   * The settings of the log, and where it begins and ends.
   * @example const { earliest, tail } = await log.describe();
   */
  describe(options: Pick<ReadOptions, "consistency" | "signal"> = {}): Promise<LogDescription> {
    const { consistency, signal } = options;
    const query = consistencyQuery(this.#connection, consistency);
    return ask(this.#connection, { path: this.#path(), query, signal });
  }

  /**
   * Makes the log `name`, which begins with this log's records. They are not copied.
   * @example await log.fork("orders-trial", { until: 100 });
   */
  fork(name: string, { until, signal }: ForkOptions = {}): Promise<LogCreated> {
    const [path, json] = [logPath(name), { fork: { source: this.name, until } }];
    return ask(this.#connection, { method: "PUT", path, json, signal, isRepeatable: true });
  }

  /**
   * Drops the records before this sequence number. That can't be undone.
   * @example await log.trim(1_000);
   */
  trim(before: number, options: Signalled = {}): Promise<LogChanged> {
    return this.#change("trim", { before }, { ...options, isRepeatable: true });
  }

  /**
   * Closes the log: it takes no more records, and its readers learn that it ends. That can't be undone.
   * @example const { tail } = await log.close();
   */
  close(options: Signalled = {}): Promise<LogChanged> {
    return this.#change("close", undefined, { ...options, isRepeatable: true });
  }

  /**
   * Sets the fencing token: appends with another one are refused from now on.
   * @param token the new token; null: none
   * @param options `expected`: only if this is the current token (null: none)
   * @example await log.fence("writer-2", { expected: "writer-1" });
   */
  fence(
    token: string | null,
    { expected, ...options }: Signalled & { readonly expected?: string | null } = {},
  ): Promise<LogChanged> {
    return this.#change("fence", { token, expected }, { ...options, isRepeatable: expected === undefined });
  }

  /**
   * Deletes the log with its records. The request is not repeated after a lost answer: a new log may have the name by then.
   * @example await log.delete();
   */
  delete(options: Signalled = {}): Promise<void> {
    return ask(this.#connection, { method: "DELETE", path: this.#path(), ...options });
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
  consumers({
    consistency,
    signal,
  }: Pick<ReadOptions, "consistency" | "signal"> = {}): AsyncGenerator<ConsumerState, void, undefined> {
    const query = consistencyQuery(this.#connection, consistency);
    return listed(this.#connection, "consumers", { path: this.#path("consumers"), query, signal });
  }

  #records(
    signal: AbortSignal | undefined,
    begin: (signal: AbortSignal) => AsyncIterable<readonly WireRecord[]>,
  ): Records<Out> {
    return new Records((stopped) => decodedPages(this.#codec, begin(stopped)), signal);
  }

  #change(
    verb: string,
    json: object | undefined,
    options: Signalled & { readonly isRepeatable: boolean },
  ): Promise<LogChanged> {
    return ask(this.#connection, { method: "POST", path: this.#path(verb), json, ...options });
  }

  #path(below?: string): string {
    return logPath(this.name, below);
  }
}

/** Which records a fork begins with. */
export interface ForkOptions {
  /** The fork has the records before this sequence number. By default it has all current records. */
  readonly until?: number;
  /** Aborts the request. The fork may still be made. */
  readonly signal?: AbortSignal | undefined;
}
