import { decode, type LogRecord, parseRecord } from "./codec.ts";
import type { Connection } from "./connection.ts";
import { camelCased } from "./errors.ts";
import type { HandlerState } from "./handler-state.ts";
import { memberOf, partsOf } from "./json-text.ts";
import type { Signalled } from "./options.ts";

/** A record that a handler has given up. It stays open until a retry succeeds, or it is dismissed. */
export interface DeadLetter<Json = unknown> {
  /** The record's log. */
  readonly log: string;
  /** Its sequence number. */
  readonly seq: number;
  /** More than 1 only for records that were trimmed or expired before they were handled. */
  readonly count: number;
  /** The last error. Its first line is a summary, and the stack follows. */
  readonly error: string;
  /** How often the record has failed. */
  readonly attempts: number;
  /** The last failure, ms since the epoch. */
  readonly failedAt: number;
  /** A copy of the record. Null: it was gone, or is over 8 KiB. */
  readonly record: LogRecord<Json> | null;
}

/** Which records a handler gets again. */
export interface ReplayOptions extends Signalled {
  /** Only this log. It may also move forward, to skip records. @default all logs, which only move back */
  readonly log?: string | undefined;
  /** A time, or with `log` a sequence number. @default "earliest" */
  readonly from?: "earliest" | Date | number | undefined;
  /** Whether the repeated records emit again. @default false */
  readonly emit?: boolean | undefined;
  /** Only count the records, and change nothing. @default false */
  readonly dryRun?: boolean | undefined;
}

/** The size of a replay. */
export interface ReplayCount {
  /** How many records the handler gets a second time, counted just before the replay. */
  readonly records: number;
  /** False: the count ended after about 100,000 logs. The replay covers all logs anyway. */
  readonly complete: boolean;
}

/** Which dead letters are meant. */
export interface DeadLetterOptions extends Signalled {
  /** Only the letters of this log. @default all logs */
  readonly log?: string | undefined;
  /** Only with `log`: only the letter of this record. @default all records */
  readonly seq?: number | undefined;
}

/** A page of an answer, with the cursor of the next one. */
type Page<Fields> = Fields & { readonly cursor: string | null };

/** The most requests for the count of one replay. */
const COUNT_PAGES_MAX = 10;

/**
 * Shows and controls a handler. It needs a token for all logs: `read` to look, and `admin` to change. The
 * methods throw `handler-not-found` for an unknown name, and `log-not-found` for a `log` that the handler
 * does not have. After an `OutcomeUnknownError`, a change may have reached only some logs.
 */
export class Handler {
  /** The name in its declaration. */
  readonly name: string;
  readonly #connection: Connection;
  readonly #path: string;

  constructor(name: string, connection: Connection) {
    this.name = name;
    this.#connection = connection;
    this.#path = `handlers/${encodeURIComponent(name)}`;
  }

  /**
   * How far the handler is.
   * @example const { status, lag, deadLetters } = await client.handler("invoicing").get();
   */
  get({ signal }: Signalled = {}): Promise<HandlerState> {
    return this.#connection.ask("GET", this.#path, { signal });
  }

  /**
   * Gives the handler no more records. Calls in flight finish.
   * @example await client.handler("invoicing").pause();
   */
  pause({ signal }: Signalled = {}): Promise<void> {
    return this.#connection.ask("POST", `${this.#path}/pause`, { signal, isRepeatable: true });
  }

  /**
   * Ends a pause, and tries failing and stopped logs again at once.
   * @example await client.handler("invoicing").resume();
   */
  resume({ signal }: Signalled = {}): Promise<void> {
    return this.#connection.ask("POST", `${this.#path}/resume`, { signal, isRepeatable: true });
  }

  /**
   * Gives records to the handler again, with the same ids. A paused handler stays paused. If the answer is
   * lost, it throws `OutcomeUnknownError`: a second request would repeat the records once more.
   * @example const { records } = await client.handler("invoicing").replay({ from: new Date("2026-01-31") });
   */
  async replay({ log, from = "earliest", emit, dryRun, signal }: ReplayOptions = {}): Promise<ReplayCount> {
    const path = `${this.#path}/replay`;
    const start = from instanceof Date ? { timestamp: from.getTime() } : from !== "earliest" && { seq: from };
    let records = 0;
    let cursor: string | undefined;
    for (let pages = 0; pages < COUNT_PAGES_MAX; pages += 1) {
      const call = { query: { log, ...start, cursor }, signal };
      const page = await this.#connection.ask<Page<{ records: number }>>("GET", path, call);
      records += page.records;
      cursor = page.cursor ?? undefined;
      if (cursor === undefined) break;
    }
    if (!dryRun) await this.#connection.ask("POST", path, { json: { log, ...start, emit }, signal });
    return { records, complete: cursor === undefined };
  }

  /**
   * The open dead letters, by log and sequence number.
   * @example for await (const letter of client.handler("invoicing").deadLetters()) console.log(letter);
   */
  async *deadLetters(
    options: Omit<DeadLetterOptions, "seq"> = {},
  ): AsyncGenerator<DeadLetter, void, undefined> {
    const { log, signal } = options;
    let cursor: string | undefined;
    do {
      const call = { path: `${this.#path}/dead-letters`, query: { log, cursor }, signal };
      const page = await this.#connection.request(call, ({ text }) => ({
        ...(JSON.parse(text) as Page<object>),
        letters: partsOf(memberOf(text, "dead_letters") ?? ""),
      }));
      for (const text of page.letters) {
        const { record: wire, ...letter } = JSON.parse(text);
        const copy = wire === null ? undefined : memberOf(text, "record");
        const [record = null] = await decode(undefined, copy === undefined ? [] : [parseRecord(copy)]);
        yield { ...camelCased<DeadLetter>(letter), record };
      }
      cursor = page.cursor ?? undefined;
    } while (cursor !== undefined);
  }

  /**
   * Calls the handler once for each letter's record, in the background. A success closes the letter.
   * A failure leaves it open, with the new error. Throws `dead-letter-not-found` for a `seq` without a
   * letter.
   * @returns how many letters will be retried
   * @example const { count } = await client.handler("invoicing").retryDeadLetters();
   */
  retryDeadLetters(options: DeadLetterOptions = {}): Promise<{ readonly count: number }> {
    return this.#changeLetters("retry", options);
  }

  /**
   * Closes letters without calling the handler. Throws `dead-letter-not-found` for a `seq` without a letter.
   * @returns how many letters were closed
   * @example await client.handler("invoicing").dismissDeadLetters({ log: "orders" });
   */
  dismissDeadLetters(options: DeadLetterOptions = {}): Promise<{ readonly count: number }> {
    return this.#changeLetters("dismiss", options);
  }

  /**
   * Deletes the positions and dead letters of a handler that is no longer in the code. Throws
   * `handler-in-use` while the Worker declares it.
   * @example await client.handler("old-invoicing").delete();
   */
  async delete({ signal }: Signalled = {}): Promise<void> {
    const history = { isUncertain: false };
    const call = { signal, history, isRepeatable: true };
    while (!(await this.#connection.ask<{ done: boolean }>("DELETE", this.#path, call)).done)
      history.isUncertain = true;
  }

  async #changeLetters(action: "retry" | "dismiss", { log, seq, signal }: DeadLetterOptions) {
    const path = `${this.#path}/dead-letters/${action}`;
    let count = 0;
    let cursor: string | undefined;
    do {
      // The refusal of a later page must not say that nothing has happened.
      const call = { json: { log, seq, cursor }, signal, history: { isUncertain: count > 0 } };
      const page = await this.#connection.ask<Page<{ count: number }>>("POST", path, call);
      count += page.count;
      cursor = page.cursor ?? undefined;
    } while (cursor !== undefined);
    return { count };
  }
}
