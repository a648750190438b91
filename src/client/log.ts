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
import { offsetOf, seqOf } from "./subscription.ts";
import { Tail, type TailOptions } from "./tailing.ts";

/** The state of a log after a change. */
export interface LogChanged {
  /** The first record that is not trimmed. */
  readonly earliest: number;
  /** The next sequence number. */
  readonly tail: number;
  /** It is closed for ever. */
  readonly closed: boolean;
  /** Appends with another one are refused; null: there is none. */
  readonly fencingToken: string | null;
}

/**
 * One log. `In` is the type of the JSON values that it takes, `Out` that of those that are read. Every method throws
 * `TimberlineError`, and a write `OutcomeUnknownError` if it may have happened.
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

  /** Appends a record, or a batch as a whole, exactly once: it is sent again until its outcome is known. */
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

  /** Appends many records, fast and each exactly once. */
  producer(options: ProducerOptions = {}): Producer<In> {
    const home = { connection: this.#connection, name: this.name };
    return new Producer(home, this.#codec, options);
  }

  /** One page of records: from `from` up to a limit. `next` of the page is where the next one begins. */
  async page(options: PageOptions = {}): Promise<Page<Out>> {
    const page = await wirePage(this.#connection, this.#path("records"), options);
    return { ...page, records: await this.#codec.decode(page.records) };
  }

  /** All records from `from` up to `until`, but none after the tail that the log has when the reading begins. */
  read(options: ReadOptions = {}): Records<Out> {
    return this.#records(options.signal, (signal) =>
      readRecords(this.#connection, this.#path("records"), { ...options, signal }),
    );
  }

  /**
   * Follows the log: the records that it has from `from` on, and then each new one. It goes on through lost connections, for
   * as long as that takes, and ends when the log is closed. Throws the problem if the log is deleted (`log-not-found`), its next
   * records are `trimmed`, or the token does not allow it.
   */
  tail(options: TailOptions = {}): Records<Out> {
    return this.#records(options.signal, (signal) =>
      new Tail(this.#connection, this.#path("records"), options, signal).pages(),
    );
  }

  /**
   * Creates the log. If it exists, it keeps its records and settings, except `retention` and `archive`, which are set if they
   * are given.
   * @param settings those of a new log; without them it keeps everything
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

  /** The settings of the log, and where it begins and ends. */
  describe(options: Pick<ReadOptions, "consistency" | "signal"> = {}): Promise<LogDescription> {
    const { consistency, signal } = options;
    const query = consistencyQuery(this.#connection, consistency);
    return ask(this.#connection, { path: this.#path(), query, signal });
  }

  /** Makes a log of the name `name` that begins with this log's records, without copying them. */
  fork(name: string, options: ForkOptions = {}): Promise<Forked> {
    return forkLog(this.#connection, this.name, name, options);
  }

  /** Drops the records before this sequence number, for ever. */
  trim(before: number, options: Signalled = {}): Promise<LogChanged> {
    return this.#change("trim", { before }, { ...options, isRepeatable: true });
  }

  /** The log takes no more records, for ever, and its readers learn that it ends. */
  close(options: Signalled = {}): Promise<LogChanged> {
    return this.#change("close", undefined, { ...options, isRepeatable: true });
  }

  /**
   * Sets the fencing token: appends with another one are refused from now on. With `expected`, only if that is the token in
   * force (null: none).
   * @param token the new one; null: none
   * @param options the condition, and a signal
   */
  fence(
    token: string | null,
    { expected, ...options }: Signalled & { readonly expected?: string | null } = {},
  ): Promise<LogChanged> {
    return this.#change("fence", { token, expected }, { ...options, isRepeatable: expected === undefined });
  }

  /** Deletes the log with its records. Not tried again after a lost answer: the name may be that of a new log by then. */
  delete(options: Signalled = {}): Promise<void> {
    return ask(this.#connection, { method: "DELETE", path: this.#path(), ...options });
  }

  /**
   * The records that the consumer `name` still wants, for one `for await`. Of all workers with the same consumer one gets
   * records; when it ends or dies, another one goes on. A record is done when the next one is asked for, and comes again if
   * the loop ends before. Throws the problem that ends the work, such as `trimmed`, and the reason of the signal.
   */
  consume(name: string, options: ConsumeOptions = {}): Consumption<Out> {
    return new Consumption(this.consumer(name), (place) => this.tail(place), options);
  }

  /** A consumer, by its name. No request is sent. */
  consumer(name: string): Consumer {
    return new Consumer(name, this.#connection, this.#path("consumers"));
  }

  /** All consumers of the log, by name. */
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
  /** The fork has the records before this sequence number; without it, all that there are. */
  readonly until?: number;
  /** Aborts the request. The fork may be made all the same. */
  readonly signal?: AbortSignal | undefined;
}

/** The answer to a fork. */
export interface Forked {
  /** False if this fork existed already. */
  readonly created: boolean;
  /** Its next sequence number. */
  readonly tail: number;
}

/** Makes the log `name` as a fork of `source`, by the Durable Streams protocol (§4.2). */
function forkLog(
  connection: Connection,
  source: string,
  name: string,
  { until, signal }: ForkOptions,
): Promise<Forked> {
  const pathOf = (log: string): string => `stream/${encodeURIComponent(log)}`;
  const call = {
    method: "PUT",
    path: pathOf(name),
    headers: {
      "Stream-Forked-From": new URL(connection.url(pathOf(source))).pathname,
      ...(until === undefined ? {} : { "Stream-Fork-Offset": offsetOf(until) }),
    },
    signal,
    isRepeatable: true,
  };
  return connection.request(call, ({ status, headers }) => ({
    created: status === 201,
    tail: seqOf(headers.get("Stream-Next-Offset") ?? ""),
  }));
}
