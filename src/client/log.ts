// The public API of one log. The work is done in appending.ts and producer.ts for writes, in reading.ts and
// live-reader.ts for reads, and in consumption.ts for consumers.

import {
  type Appended,
  type AppendOptions,
  appendBatch,
  appendWithId,
  type ProducerPool,
  type SendBatch,
} from "./appending.ts";
import {
  aBoolean,
  aCount,
  anObject,
  aSignal,
  checkedJson,
  checkedOptions,
  checkedValue,
} from "./arguments.ts";
import {
  decodePages,
  decodeSnapshot,
  decodeWireRecords,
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
import { isProblem, snakeCased } from "./errors.ts";
import { LiveReader, type TailOptions } from "./live-reader.ts";
import type { LogCreated, LogDescription, LogSettings } from "./log-description.ts";
import {
  aFencingToken,
  appendRules,
  checkedSignal,
  consumeRules,
  pageRules,
  producerRules,
  queryRules,
  readRules,
  tailRules,
} from "./option-rules.ts";
import type { Signalled, TrimOptions } from "./options.ts";
import { Producer, type ProducerOptions } from "./producer.ts";
import { readPages } from "./read-pages.ts";
import {
  consistencyParameters,
  type FromSnapshot,
  fetchNextPage,
  fetchWirePage,
  type Page,
  type PageOptions,
  type ProgressOptions,
  type ReadOptions,
  Records,
  type SnapshotOrRecord,
  type Start,
} from "./reading.ts";

/** The state of a log after a change. */
export type LogChanged = Pick<LogDescription, "earliest" | "tail" | "closed" | "fencingToken">;

/**
 * A handle to one log. `In` is the type of the JSON values that you append, and `Out` the type of those that
 * you read. A failed request throws a `TimberlineError`, which is an `OutcomeUnknownError` if a write may
 * have taken effect. An unknown option, or an argument of the wrong type, throws a `TypeError`.
 */
export class Log<In = unknown, Out = In> {
  readonly name: string;
  /** Checks each value that is appended or read. */
  readonly schema: Schema<In, Out>;
  readonly #connection: () => Connection;
  readonly #pool: ProducerPool;

  constructor(name: string, connection: () => Connection, schema: Schema<In, Out>, pool: ProducerPool) {
    this.name = name;
    this.#connection = connection;
    this.schema = schema;
    this.#pool = pool;
  }

  /**
   * Appends a record, or a batch of records atomically. The client retries after failures, and the records
   * are never stored twice. They get the sequence numbers from `start` up to, but not including, `end`.
   *
   * The first append creates the log. If that append contains only JSON, the log gets the type
   * `application/json`, and refuses text and bytes.
   *
   * Throws `sequence-mismatch` or `fenced` if a condition fails, `invalid-value` if the schema rejects a
   * value, `batch-mismatch` if `id` was used for other records, and `log-closed` or `too-large` if the log
   * can't accept the batch.
   * @example
   * const { end } = await log.append({ json: { id: 1 } });
   * await log.append([{ json: { id: 2 } }, { json: { id: 3 } }], { expectedSeq: end });
   */
  async append(
    records: RecordInput<In> | readonly RecordInput<In>[],
    options: AppendOptions = {},
  ): Promise<Appended> {
    const { id, ...terms } = checkedOptions(options, appendRules);
    const connection = this.#connection();
    const given = Array.isArray(records) ? records : [records];
    const send: SendBatch = (batch, producer, condition) =>
      appendBatch(connection, this.name, batch, producer, { ...terms, ...condition });
    if (id !== undefined) return appendWithId(id, this.schema, given, send);
    const batch = await encodeBatch(this.schema, given);
    return this.#pool.run((producer) => send(batch, producer));
  }

  /**
   * Creates a producer, which appends many records at high throughput, in order and each exactly once. Throws
   * a `TypeError` if its name is invalid.
   * @example await using producer = log.producer({ name: "importer" });
   */
  producer(options: ProducerOptions = {}): Producer<In> {
    return new Producer(this.#connection(), this.name, this.schema, checkedOptions(options, producerRules));
  }

  /**
   * Reads one page of records. Pass its `next` as `from` to get the following page. Throws `log-not-found` if
   * there is no such log, and `trimmed` or `beyond-tail` if the sequence number `from` is outside it. With an
   * epoch in `from`, it can also throw `history-changed`.
   * @example const { records, next } = await log.page({ from: { last: 10 } });
   */
  async page<State = unknown>(options: PageOptions = {}): Promise<Page<Out, State>> {
    checkedOptions(options, pageRules);
    const {
      snapshot,
      isCrowded: _,
      ...page
    } = await fetchWirePage(this.#connection(), this.#path("records"), options);
    const records = await decodeWireRecords(this.schema, page.records);
    return { ...page, records, ...(snapshot && { snapshot: decodeSnapshot<State>(snapshot) }) };
  }

  /**
   * Reads the records from `from` up to, but not including, `until`. Records that are appended after the loop
   * has started are left out. The loop throws the same problems as `page`. From its second page on, it
   * fetches one page ahead, with up to 10,000 records and about a mebibyte.
   * @example for await (const { seq, json } of log.read({ from: 100 })) console.log(seq, json);
   */
  read(options?: ReadOptions & ProgressOptions): Records<Out>;
  /**
   * Reads the log's snapshot, if it has one, and then the records after it. If the next records are trimmed
   * during the loop, you get the newer snapshot instead. Throws `trimmed` if no snapshot covers them.
   * @example
   * let count = 0;
   * for await (const item of log.read<number>({ from: "snapshot" })) {
   *   count = item.isSnapshot ? item.json : count + 1;
   * }
   */
  read<State = unknown>(
    options: FromSnapshot<ReadOptions & ProgressOptions>,
  ): Records<Out, SnapshotOrRecord<State, Out>>;
  read(options: ReadOptions<Start> & ProgressOptions = {}): Records<Out, unknown> {
    checkedOptions(options, readRules);
    const connection = this.#connection();
    const pageAt = (range: PageOptions) =>
      fetchNextPage(connection, this.#path("records"), options.from, range);
    const pages = (signal: AbortSignal) => readPages({ ...options, signal }, pageAt);
    return new Records((signal) => decodePages(this.schema, pages(signal)), options.signal);
  }

  /**
   * Follows the log: yields the records from `from` on, and then each new one, until the log is closed. It
   * reconnects as often as needed, and leaves an unresponsive node within three seconds (longer on a slow
   * connection).
   *
   * The loop throws `log-not-found` if the log is deleted, and `trimmed` if its next records are gone. It
   * throws `history-changed` if a restore has removed records that it has yielded. It also throws if the
   * token isn't allowed to read the log.
   *
   * The reader keeps a log with a time to live alive. A slow reader holds up no others, and buffers less than
   * about 2 MB. If the log is deleted and recreated while the reader is disconnected, and the new log has
   * reached the reader's position, the reader continues there without noticing. In a Worker, only the request
   * that started the loop can iterate it.
   * @example for await (const { seq, json } of log.tail({ from: "earliest" })) console.log(seq, json);
   */
  tail(options?: TailOptions): Records<Out>;
  /**
   * Follows the log, starting with its snapshot. Like `read`, it yields both snapshots and records.
   * @example
   * for await (const item of log.tail({ from: "snapshot" })) console.log(item.isSnapshot, item.json);
   */
  tail<State = unknown>(options: FromSnapshot<TailOptions>): Records<Out, SnapshotOrRecord<State, Out>>;
  tail(options: TailOptions<Start> = {}): Records<Out, unknown> {
    checkedOptions(options, tailRules);
    const connection = this.#connection();
    const open = (stop: AbortSignal) => new LiveReader(connection, this.name, options, stop);
    return new Records((signal) => decodePages(this.schema, open(signal).pages()), options.signal);
  }

  /**
   * Saves a snapshot of at most 1 MiB, which covers all records before the sequence number `before`. An
   * existing snapshot at the same or a later position is kept instead. Throws `beyond-tail` if `before` is
   * past the end of the log, and `trimmed` if records after the snapshot would be missing.
   * @example await log.saveSnapshot(1_000, { json: { count: 1_000 } }, { trim: true });
   */
  async saveSnapshot(
    before: number,
    value: SnapshotInput,
    options: SnapshotOptions = {},
  ): Promise<SnapshotSaved> {
    checkedValue("before", before, aCount);
    const { trim, signal } = checkedOptions(options, { trim: aBoolean, signal: aSignal });
    const request = { method: "PUT", path: this.#path("snapshot"), query: { before, trim }, signal };
    return this.#connection().json({ ...request, ...encodeSnapshot(value), isRepeatable: true });
  }

  /**
   * Returns the log's snapshot, or null if it has none.
   * @example const count = (await log.snapshot<number>())?.json;
   */
  async snapshot<State = unknown>(
    options: Pick<ReadOptions, "consistency" | "signal"> = {},
  ): Promise<Snapshot<State> | null> {
    checkedOptions(options, queryRules);
    const query = consistencyParameters(this.#connection(), options.consistency);
    const request = { path: this.#path("snapshot"), query, signal: options.signal };
    const { snapshot } = await this.#connection().json<{ readonly snapshot: WireSnapshot | null }>(request);
    return snapshot && decodeSnapshot(snapshot);
  }

  /**
   * Deletes the log's snapshot. This is not retried after a lost response, because the retry could delete a
   * newer snapshot.
   * @example await log.deleteSnapshot();
   */
  async deleteSnapshot(options: Signalled = {}): Promise<void> {
    return this.#connection().ask("DELETE", this.#path("snapshot"), { signal: checkedSignal(options) });
  }

  /**
   * Creates the log. If it already exists, it keeps its records, and only `retention`, `archive` and `public`
   * are updated, if you pass them.
   * @param settings by default, a new log keeps all records
   * @example await log.create({ retention: { records: 1_000_000 } });
   */
  async create(settings: LogSettings = {}, options: Signalled = {}): Promise<LogCreated> {
    const signal = checkedSignal(options);
    const json = snakeCased(checkedJson("settings", checkedValue("settings", settings, anObject)));
    return this.#connection().ask("PUT", this.#path(), { json, signal, isRepeatable: true });
  }

  /**
   * Returns the log's settings and its range of sequence numbers. Throws `log-not-found` if there is no such
   * log.
   * @example const { earliest, tail } = await log.describe();
   */
  async describe(options: Pick<ReadOptions, "consistency" | "signal"> = {}): Promise<LogDescription> {
    const { consistency, signal } = checkedOptions(options, queryRules);
    const query = consistencyParameters(this.#connection(), consistency);
    return this.#connection().ask("GET", this.#path(), { query, signal });
  }

  /**
   * Creates the log `name` as a fork, which starts with this log's records without copying them. Throws
   * `source-not-found` if this log does not exist.
   * @example await log.fork("orders-trial", { until: 100 });
   */
  async fork(name: string, options: ForkOptions = {}): Promise<LogCreated & LogDescription> {
    const { until, signal } = checkedOptions(options, { until: aCount, signal: aSignal });
    const json = { fork: { source: this.name, until } };
    return this.#connection().ask("PUT", logPath(name), { json, signal, isRepeatable: true });
  }

  /**
   * Deletes all records before this sequence number. This can't be undone. Throws `unhandled-records` if a
   * handler with state still needs some of them, unless you set `force`.
   * @example await log.trim(1_000);
   */
  async trim(before: number, options: TrimOptions = {}): Promise<LogChanged> {
    checkedValue("before", before, aCount);
    const { force, signal } = checkedOptions(options, { force: aBoolean, signal: aSignal });
    const connection = this.#connection();
    return connection.ask("POST", this.#path("trim"), {
      query: { incarnation: await this.#incarnation(connection, signal) },
      json: { before, force },
      signal,
      isRepeatable: true,
    });
  }

  /**
   * Closes the log, so that it accepts no more records and its live readers finish. This can't be undone.
   * @example const { tail } = await log.close();
   */
  async close(options: Signalled = {}): Promise<LogChanged> {
    const signal = checkedSignal(options);
    return this.#connection().ask("POST", this.#path("close"), { signal, isRepeatable: true });
  }

  /**
   * Sets the fencing token. From now on, appends with a different token are refused. The returned `tail` is
   * the position at which the token took effect, even if it was already set.
   * @param token the new token, or null to remove it
   * @param options With `expected`, the request throws `fenced` unless that is the current token. Pass null
   * to
   *   expect no token.
   * @example await log.fence("writer-2", { expected: "writer-1" });
   */
  async fence(
    token: string | null,
    options: Signalled & { readonly expected?: string | null } = {},
  ): Promise<LogChanged> {
    checkedValue("token", token, aFencingToken);
    const { expected, signal } = checkedOptions(options, { expected: aFencingToken, signal: aSignal });
    // With `expected`, a retry would be refused if the first attempt has already changed the token.
    const request = { json: { token, expected }, signal, isRepeatable: expected === undefined };
    return this.#connection().ask("POST", this.#path("fence"), request);
  }

  /**
   * Deletes the log and its records. Throws `overtaken` if a new log has taken the name meanwhile. This is
   * not retried after a lost response.
   * @example await log.delete();
   */
  async delete(options: Signalled = {}): Promise<void> {
    const signal = checkedSignal(options);
    const connection = this.#connection();
    const query = { incarnation: await this.#incarnation(connection, signal) };
    return connection.ask("DELETE", this.#path(), { query, signal });
  }

  /**
   * Yields the records that the consumer `name` has not processed yet, each at least once. Only one worker
   * per consumer receives records, and another takes over when it stops or dies.
   *
   * A record is done when your loop asks for the next one. If the loop ends before that, the record is
   * delivered again. The loop throws any problem that a retry can't fix, such as `trimmed`, or the signal's
   * reason.
   *
   * After ten seconds without work, and with everything committed, a worker releases its lease. It only
   * notices a moved or deleted consumer when the next record arrives, and throws `not-found` after a
   * deletion. Waking up takes a few round trips, so the log must keep its records for at least a few seconds.
   * @example for await (const { json } of log.consume("billing")) console.log(json);
   */
  consume(name: string, options: ConsumeOptions = {}): Consumption<Out> {
    const { follow = true } = checkedOptions(options, consumeRules);
    // The whole loop belongs to the current user.
    const connection = this.#connection();
    const log = new Log(this.name, () => connection, this.schema, this.#pool);
    return new Consumption(
      log.consumer(name),
      (range, onCaughtUp) => (follow ? log.tail({ ...range, onCaughtUp }) : log.read(range)),
      options,
    );
  }

  /**
   * Returns a handle to a consumer, without sending a request.
   * @example const billing = log.consumer("billing");
   */
  consumer(name: string): Consumer {
    return new Consumer(name, this.#connection, this.#path("consumers"));
  }

  /**
   * Lists the log's consumers, sorted by name.
   * @example for await (const { name, position } of log.consumers()) console.log(name, position);
   */
  consumers(
    options: Pick<ReadOptions, "consistency" | "signal"> = {},
  ): AsyncGenerator<ConsumerState, void, undefined> {
    checkedOptions(options, queryRules);
    const query = consistencyParameters(this.#connection(), options.consistency);
    return this.#connection().list("consumers", this.#path("consumers"), { query, signal: options.signal });
  }

  /**
   * Finds out which log has this name now, unless the token may not read. Suppose that a deletion hangs on
   * its way, and the log is deleted and created again. If the deletion didn't name the old log, only clocks
   * would protect the new one.
   */
  async #incarnation(connection: Connection, signal: AbortSignal | undefined): Promise<string | undefined> {
    try {
      const { headers } = await connection.request({ path: this.#path(), signal }, (answer) => answer);
      return headers.get("Timberline-Incarnation") ?? undefined;
    } catch (error) {
      if (!isProblem(error, "forbidden")) throw error;
      return undefined;
    }
  }

  #path(below?: string): string {
    return logPath(this.name, below);
  }
}

/** The options of `saveSnapshot`. */
export interface SnapshotOptions extends Signalled {
  /** Also trims the records that the snapshot covers. This can't be undone. @default false */
  readonly trim?: boolean | undefined;
}

/** The result of `saveSnapshot`. */
export interface SnapshotSaved {
  /** The position of the log's current snapshot. */
  readonly before: number;
  /** False if the log already had another snapshot at this position or later, and kept it. */
  readonly stored: boolean;
}

/** Which records a fork begins with. */
export interface ForkOptions extends Signalled {
  /** The fork inherits the records before this sequence number, or by default all current records. */
  readonly until?: number;
}
