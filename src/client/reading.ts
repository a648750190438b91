import type { LogRecord, WireRecord } from "./codec.ts";
import type { Call, Connection, Query } from "./connection.ts";

/** A place in a log: a sequence number, an end of the log, the last N records, or a time (ms since the epoch). */
export type Position =
  | number
  | "earliest"
  | "tail"
  | { readonly last: number }
  | { readonly time: number | Date };

/** Which records are read, and how fresh they must be. */
export interface ReadOptions {
  /** Where to begin. @default "earliest" */
  readonly from?: Position;
  /** Where to end: no record at or after this sequence number is read. @default the log's tail */
  readonly until?: number;
  /**
   * `linearizable` sees every append that was acknowledged before. `local` sees what the nearest node has, which saves a round
   * trip between regions but may miss the newest appends. `local` always sees what this client has appended or read, except for
   * records that the client got through a tail.
   * @default "linearizable"
   */
  readonly consistency?: "linearizable" | "local";
  /** Ends the reading, which then throws the signal's reason. @default none */
  readonly signal?: AbortSignal | undefined;
}

/** How long a page is, and how long it waits for its first record. */
export interface PageOptions extends ReadOptions {
  /** The most records in the page. @default 1_000 */
  readonly limit?: number;
  /**
   * The most stored bytes in the page, in whole batches. The first batch always fits. Lower it for a slow connection.
   * @default 1_048_576
   */
  readonly maxBytes?: number;
  /** How long to wait if there is no record yet, ms; at most 30,000. A long wait costs less than many requests. @default 0 */
  readonly waitMs?: number;
}

/** Records, and where the next ones are. */
export interface Page<Json = unknown> {
  /** In the order of the log. */
  readonly records: readonly LogRecord<Json>[];
  /** Where the next page begins. */
  readonly next: number;
  /** The log's next sequence number. */
  readonly tail: number;
  /** False if a limit cut the page. */
  readonly complete: boolean;
  /** The log is closed, and nothing follows `next`. */
  readonly closed: boolean;
}

/** A page as the API gives it. */
export interface WirePage extends Omit<Page, "records"> {
  readonly records: readonly WireRecord[];
}

/** The parameters of a read's consistency. */
export function consistencyQuery(connection: Connection, consistency: ReadOptions["consistency"]): Query {
  return consistency === "local" ? { consistency, min_index: connection.index } : {};
}

/** One page, with its records as they came. */
export function wirePage(connection: Connection, path: string, options: PageOptions): Promise<WirePage> {
  return connection.request(callOf(connection, path, "application/json", options), ({ text }) => {
    const page = JSON.parse(text) as WirePage;
    if (!Array.isArray(page.records)) throw new TypeError("It is not a page.");
    return page;
  });
}

/** A page whose records are lines of JSON, as the server writes them. So a value keeps the text that was appended. */
export interface LinesPage extends Omit<Page, "records" | "complete"> {
  readonly records: readonly string[];
}

/** One page as lines. `path` leads to a log's records, or to its export. */
export function linesPage(connection: Connection, path: string, options: PageOptions): Promise<LinesPage> {
  const call = callOf(connection, path, "application/x-ndjson", options);
  return connection.request(call, ({ text, headers }) => {
    const [next, tail] = [headers.get("Timberline-Next"), headers.get("Timberline-Tail")];
    if (next === null || tail === null) throw new TypeError("It is not a page.");
    return {
      records: text.split("\n").slice(0, -1),
      next: Number(next),
      tail: Number(tail),
      closed: headers.get("Timberline-Closed") === "true",
    };
  });
}

/** All records as lines, page by page. `limit` applies to each page. */
export function readLines(
  connection: Connection,
  path: string,
  options: PageOptions,
): AsyncGenerator<LinesPage, void, undefined> {
  return readPages(options, (place) => linesPage(connection, path, place));
}

function callOf(connection: Connection, path: string, accept: string, options: PageOptions): Call {
  const { from, until, limit, maxBytes, waitMs, consistency, signal } = options;
  const place = from === undefined ? undefined : fromParameter(from);
  const query = { from: place, until, limit, max_bytes: maxBytes, wait: waitMs };
  return {
    path,
    query: { ...query, ...consistencyQuery(connection, consistency) },
    headers: { Accept: accept },
    signal,
    waitMs: waitMs ?? 0,
  };
}

/** A position as the parameter `from`. */
function fromParameter(position: Position): string {
  if (typeof position !== "object") return String(position);
  return "last" in position ? `-${position.last}` : `time:${Number(position.time)}`;
}

/** Pages up to `until`, but not beyond the tail that the log has when the reading begins. `pageAt` asks for one page. */
export async function* readPages<Options extends ReadOptions, Found extends Pick<Page, "next" | "tail">>(
  options: Options,
  pageAt: (options: Options) => Promise<Found>,
): AsyncGenerator<Found, void, undefined> {
  let page = await pageAt(options);
  const until = Math.min(options.until ?? page.tail, page.tail);
  yield page;
  while (page.next < until) {
    page = await pageAt({ ...options, from: page.next, until });
    yield page;
  }
}

/** Pages of records. An abort of the signal ends them at once, and closes their connections. */
type Pages<Json> = (signal: AbortSignal) => AsyncGenerator<readonly LogRecord<Json>[], void, undefined>;

/** Records for `for await`, or as a `ReadableStream`. Each use reads from the beginning again. */
export class Records<Json> implements AsyncIterable<LogRecord<Json>> {
  readonly #iterate: () => PagedIterator<Json>;

  /** `signal` comes from the caller. Its abort also ends the reading. */
  constructor(begin: Pages<Json>, signal?: AbortSignal) {
    this.#iterate = () => new PagedIterator(begin, signal);
  }

  [Symbol.asyncIterator](): AsyncIterableIterator<LogRecord<Json>, undefined, undefined> {
    return this.#iterate();
  }

  /**
   * The records as a `ReadableStream`. It asks for a record only when its reader wants one.
   * @example const reader = log.tail().stream().getReader();
   */
  stream(): ReadableStream<LogRecord<Json>> {
    const records = this.#iterate();
    return new ReadableStream(
      {
        async pull(controller) {
          const { done, value } = await records.next();
          if (done === true) controller.close();
          else controller.enqueue(value);
        },
        async cancel() {
          await records.return();
        },
      },
      { highWaterMark: 0 },
    );
  }
}

type Result<Json> = IteratorResult<LogRecord<Json>, undefined>;

/**
 * Gives the records of pages one by one. A generator would cost several times as much for each record, and could not be stopped
 * while it waits.
 */
class PagedIterator<Json> implements AsyncIterableIterator<LogRecord<Json>, undefined, undefined> {
  readonly #stop = new AbortController();
  readonly #signal: AbortSignal;
  readonly #pages: ReturnType<Pages<Json>>;
  #page: readonly LogRecord<Json>[] = [];
  #at = 0;
  #turning: Promise<boolean> | null = null;

  constructor(begin: Pages<Json>, signal?: AbortSignal) {
    const stopped = this.#stop.signal;
    this.#signal = signal === undefined ? stopped : AbortSignal.any([signal, stopped]);
    this.#pages = begin(this.#signal);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  next(): Promise<Result<Json>> {
    const record = this.#page[this.#at];
    if (record === undefined || this.#signal.aborted) return this.#later();
    this.#at += 1;
    return Promise.resolve({ done: false, value: record });
  }

  /** Also ends a `next` that waits. */
  async return(): Promise<Result<Json>> {
    this.#stop.abort();
    await this.#pages.return();
    return { done: true, value: undefined };
  }

  async #later(): Promise<Result<Json>> {
    try {
      this.#turning ??= this.#turn();
      if (await this.#turning) return this.next();
    } catch (error) {
      if (!this.#stop.signal.aborted) throw error;
    }
    return { done: true, value: undefined };
  }

  /** Goes to the next page. False: there is none. */
  async #turn(): Promise<boolean> {
    try {
      const { done, value } = await this.#pages.next();
      this.#signal.throwIfAborted();
      this.#page = value ?? [];
      this.#at = 0;
      return done !== true;
    } finally {
      this.#turning = null;
    }
  }
}
