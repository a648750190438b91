import {
  type Appended,
  type AppendOptions,
  appendBatch,
  type BatchNumber,
  type ProducerPool,
} from "./appending.ts";
import {
  decode,
  decodePages,
  decodeSnapshot,
  encodeBatch,
  encodeSnapshot,
  type RecordInput,
  type Schema,
  type Snapshot,
  type SnapshotInput,
  type WireSnapshot,
} from "./codec.ts";
import { type Connection, logPath } from "./connection.ts";
import { Consumer, type ConsumerState } from "./consumer.ts";
import { type ConsumeOptions, Consumption } from "./consumption.ts";
import { snakeCased } from "./errors.ts";
import { LiveReader, type TailOptions } from "./live-reader.ts";
import type { LogCreated, LogDescription, LogSettings } from "./log-description.ts";
import type { Signalled } from "./options.ts";
import { Producer, type ProducerOptions } from "./producer.ts";
import {
  consistencyParameters,
  type FromSnapshot,
  type Page,
  type PageOptions,
  pageOfLoop,
  type ReadOptions,
  Records,
  readPages,
  type SnapshotOrRecord,
  type Start,
  wirePage,
} from "./reading.ts";

/** The state of a log after a change. */
export type LogChanged = Pick<LogDescription, "earliest" | "tail" | "closed" | "fencingToken">;

/**
 * One log. `In` is the type of the JSON values that are appended, and `Out` the type of the values that are
 * read. Every method throws `TimberlineError`. A write that may have happened throws `OutcomeUnknownError`.
 */
export class Log<In = unknown, Out = In> {
  readonly name: string;
  /** Checks each value that is appended or read. */
  readonly schema: Schema<In, Out>;
  readonly #connection: Connection;
  readonly #pool: ProducerPool;

  constructor(name: string, connection: Connection, schema: Schema<In, Out>, pool: ProducerPool) {
    this.name = name;
    this.#connection = connection;
    this.schema = schema;
    this.#pool = pool;
  }

  /**
   * Appends a record, or a batch as a whole, exactly once: it is sent again until its outcome is known. The
   * first append creates the log. If it has only JSON values, the log has the type `application/json`, and
   * takes no texts or bytes.
   * @example
   * const { end } = await log.append({ json: { id: 1 } });
   * await log.append([{ json: { id: 2 } }, { json: { id: 3 } }], { expectedSeq: end });
   */
  async append(
    records: RecordInput<In> | readonly RecordInput<In>[],
    options: AppendOptions = {},
  ): Promise<Appended> {
    const batch = await encodeBatch(this.schema, Array.isArray(records) ? records : [records]);
    const send = (producer: BatchNumber): Promise<Appended> =>
      appendBatch(this.#connection, this.name, batch, producer, options);
    const { id } = options;
    return id === undefined ? this.#pool.run(send) : send({ id, epoch: 0, seq: 0 });
  }

  /**
   * Makes a producer, which appends many records fast and each exactly once.
   * @example await using producer = log.producer({ name: "importer" });
   */
  producer(options: ProducerOptions = {}): Producer<In> {
    return new Producer(this.#connection, this.name, this.schema, options);
  }

  /**
   * One page of records, from `from` up to a limit. The page's `next` is where the next page begins.
   * @example const { records, next } = await log.page({ from: { last: 10 } });
   */
  async page<State = unknown>(options: PageOptions = {}): Promise<Page<Out, State>> {
    const {
      snapshot,
      isCrowded: _,
      ttlS: __,
      ...page
    } = await wirePage(this.#connection, this.#path("records"), options);
    const records = await decode(this.schema, page.records);
    return { ...page, records, ...(snapshot && { snapshot: decodeSnapshot<State>(snapshot) }) };
  }

  /**
   * Reads the records from `from` up to `until`, but none that are appended after the reading has begun.
   * @example for await (const { seq, json } of log.read({ from: 100 })) console.log(seq, json);
   */
  read(options?: ReadOptions): Records<Out>;
  /**
   * Reads the log's snapshot, if it has one, and then the records after it. If a trim passes the loop, the
   * newer snapshot comes next. Throws `trimmed` if no snapshot covers the trimmed records.
   * @example
   * let count = 0;
   * for await (const item of log.read<number>({ from: "snapshot" })) count = item.isSnapshot ? item.json : count + 1;
   */
  read<State = unknown>(options: FromSnapshot<ReadOptions>): Records<Out, SnapshotOrRecord<State, Out>>;
  read(options: ReadOptions<Start> = {}): Records<Out, unknown> {
    const pageAt = (range: PageOptions) =>
      pageOfLoop(this.#connection, this.#path("records"), options.from, range);
    const pages = (signal: AbortSignal) => readPages({ ...options, signal }, pageAt);
    return new Records((signal) => decodePages(this.schema, pages(signal)), options.signal);
  }

  /**
   * Follows the log: gives its records from `from` on, and then each new one. It reconnects as often as
   * needed, and ends when the log is closed. Throws if the log is deleted (`log-not-found`), if its next
   * records are `trimmed`, or if the token may not read the log. It leaves a node that hangs within three
   * seconds, or later if the connection has been slow.
   * @example for await (const { seq, json } of log.tail({ from: "earliest" })) console.log(seq, json);
   */
  tail(options?: TailOptions): Records<Out>;
  /**
   * Follows the log from its snapshot on. It gives snapshots and records as `read` does.
   * @example for await (const item of log.tail({ from: "snapshot" })) console.log(item.isSnapshot, item.json);
   */
  tail<State = unknown>(options: FromSnapshot<TailOptions>): Records<Out, SnapshotOrRecord<State, Out>>;
  tail(options: TailOptions<Start> = {}): Records<Out, unknown> {
    const open = (stop: AbortSignal) =>
      new LiveReader(this.#connection, this.#path("records"), options, stop);
    return new Records((signal) => decodePages(this.schema, open(signal).pages()), options.signal);
  }

  /**
   * Saves the state that the records before `before` result in: at most 1 MiB. If the log has a snapshot at
   * that position or a later one, it keeps it. Throws `beyond-tail`, and `trimmed` if the records from
   * `before` on are not all there.
   * @example await log.saveSnapshot(1_000, { json: { count: 1_000 } }, { trim: true });
   */
  async saveSnapshot(
    before: number,
    value: SnapshotInput,
    { trim, signal }: SnapshotOptions = {},
  ): Promise<SnapshotSaved> {
    const call = { method: "PUT", path: this.#path("snapshot"), query: { before, trim }, signal };
    return this.#connection.json({ ...call, ...encodeSnapshot(value), isRepeatable: true });
  }

  /**
   * The log's snapshot; null if it has none.
   * @example const count = (await log.snapshot<number>())?.json;
   */
  async snapshot<State = unknown>(
    options: Pick<ReadOptions, "consistency" | "signal"> = {},
  ): Promise<Snapshot<State> | null> {
    const query = consistencyParameters(this.#connection, options.consistency);
    const call = { path: this.#path("snapshot"), query, signal: options.signal };
    const { snapshot } = await this.#connection.json<{ readonly snapshot: WireSnapshot | null }>(call);
    return snapshot && decodeSnapshot(snapshot);
  }

  /**
   * Deletes the log's snapshot. The request is not repeated after a lost answer: there may be a new snapshot
   * by then.
   * @example await log.deleteSnapshot();
   */
  deleteSnapshot(options: Signalled = {}): Promise<void> {
    return this.#connection.ask("DELETE", this.#path("snapshot"), options);
  }

  /**
   * Creates the log. An existing log keeps its records and settings, but takes `retention`, `archive` and
   * `public` if they are given.
   * @param settings by default, a new log keeps all records
   * @example await log.create({ retention: { records: 1_000_000 } });
   */
  create(settings: LogSettings = {}, { signal }: Signalled = {}): Promise<LogCreated> {
    const json = snakeCased(settings);
    return this.#connection.ask("PUT", this.#path(), { json, signal, isRepeatable: true });
  }

  /**
   * The settings of the log, and where it begins and ends.
   * @example const { earliest, tail } = await log.describe();
   */
  describe(options: Pick<ReadOptions, "consistency" | "signal"> = {}): Promise<LogDescription> {
    const { consistency, signal } = options;
    const query = consistencyParameters(this.#connection, consistency);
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
   * Sets the fencing token: appends with another one are refused from now on. The answer's `tail` is the
   * position at which the token took effect, also if it was set already.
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
   * Deletes the log with its records. The request is not repeated after a lost answer: a new log may have the
   * name by then.
   * @example await log.delete();
   */
  delete(options: Signalled = {}): Promise<void> {
    return this.#connection.ask("DELETE", this.#path(), options);
  }

  /**
   * The records that the consumer `name` has not done yet, for one `for await`. Only one worker of a consumer
   * gets records. When that worker ends or dies, another one takes over. A record is done when the loop asks
   * for the next one. If the loop ends before that, the record comes again. Throws the problem that ends the
   * work, such as `trimmed`, or the signal's reason.
   * @example for await (const { json } of log.consume("billing")) console.log(json);
   */
  consume(name: string, options: ConsumeOptions = {}): Consumption<Out> {
    const { follow = true } = options;
    return new Consumption(
      this.consumer(name),
      (range) => (follow ? this.tail(range) : this.read(range)),
      options,
    );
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
    const query = consistencyParameters(this.#connection, options.consistency);
    return this.#connection.list("consumers", this.#path("consumers"), { query, signal: options.signal });
  }

  #path(below?: string): string {
    return logPath(this.name, below);
  }
}

/** What else happens when a snapshot is saved. */
export interface SnapshotOptions extends Signalled {
  /** Then drop the records before the snapshot. That can't be undone. @default false */
  readonly trim?: boolean | undefined;
}

/** The answer to `saveSnapshot`. */
export interface SnapshotSaved {
  /** The position of the log's snapshot now. */
  readonly before: number;
  /**
   * False: the log had a snapshot at this position or a later one, maybe from an earlier attempt, and keeps
   * it.
   */
  readonly stored: boolean;
}

/** Which records a fork begins with. */
export interface ForkOptions extends Signalled {
  /** The fork has the records before this sequence number. By default it has all current records. */
  readonly until?: number;
}
