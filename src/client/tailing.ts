import { advanced } from "../soft-invariant.ts";
import type { Connection } from "./connection.ts";
import { isRefusal, TimberlineError } from "./errors.ts";
import { followEvents } from "./event-tail.ts";
import { backoffMs, pause } from "./pause.ts";
import {
  consistencyQuery,
  type PageOptions,
  type Position,
  type ReadOptions,
  type WirePage,
  wirePage,
} from "./reading.ts";
import type { WireRecord } from "./record.ts";
import { followSocket } from "./socket-tail.ts";
import { type Way, Ways } from "./ways.ts";

/** Where a tail begins, and by which connection. */
export interface TailOptions extends Pick<ReadOptions, "consistency" | "signal"> {
  /** Where to begin; without it at the next record that is appended. */
  readonly from?: Position;
  /** The only way to follow the log. Without it the best one that works, with the others to fall back on. */
  readonly via?: Way;
}

type Pages<End> = AsyncGenerator<readonly WireRecord[], End, undefined>;

/** Stored bytes of a page: few, so that it also arrives over a connection that is slow, or often lost. */
const pageBytes = 65_536;
/** The longest wait of a long poll, ms. */
const pollMs = 30_000;
/** The server waits for longer, even if the log lives only for a second, ms. What ends sooner did not work. */
const shortMs = 400;

const followers = { websocket: followSocket, events: followEvents };

/**
 * Follows a log until it is closed. Throws the problem that ends it, and the reason of the signal.
 *
 * It begins with a request for a page, and goes back to that after each lost connection: the answer is the next records, or
 * says why there are none. So it does not matter how a connection ends, or whether one can be opened at all.
 */
export class Tail {
  readonly #connection: Connection;
  readonly #path: string;
  readonly #options: TailOptions;
  readonly #signal: AbortSignal;
  readonly #ways: Ways;
  /** The first record that is not read yet. */
  #next = 0;
  #failures = 0;

  constructor(connection: Connection, path: string, options: TailOptions, signal: AbortSignal) {
    this.#connection = connection;
    this.#path = path;
    this.#options = options;
    this.#signal = signal;
    this.#ways = new Ways(connection.options, options.via);
  }

  async *pages(): Pages<void> {
    let page = await this.#page({ from: this.#options.from ?? "tail" });
    for (;;) {
      this.#next = page.next;
      yield page.records;
      if (page.closed) return;
      const way = this.#ways.best;
      if (way === "poll") page = await this.#poll();
      else if ((yield* this.#follow(way)) === "closed") return;
      else page = await this.#nextPage();
    }
  }

  /** Follows the log over one connection. */
  async *#follow(way: "websocket" | "events"): Pages<"closed" | "lost"> {
    const beganAt = performance.now();
    const query = { from: this.#next, ...consistencyQuery(this.#connection, this.#options.consistency) };
    let isOpen = false;
    for await (const news of followers[way](this.#connection, this.#path, query, this.#signal)) {
      if (news === "closed") return news;
      // Another log may have the name by now, so this is not asked for.
      if (news === "deleted") throw deletedError();
      isOpen = true;
      this.#next = advanced(this.#next, (news.at(-1)?.seq ?? this.#next - 1) + 1, "a tail");
      yield news;
    }
    if (!isOpen) this.#ways.leave();
    await this.#rest(beganAt);
    return "lost";
  }

  async #poll(): Promise<WirePage> {
    const beganAt = performance.now();
    const page = await this.#nextPage({ waitMs: pollMs });
    if (page.records.length === 0 && !page.closed) await this.#rest(beganAt);
    return page;
  }

  /** Pauses before the next attempt: for longer, the more attempts in a row were short. */
  async #rest(beganAt: number): Promise<void> {
    this.#failures = performance.now() - beganAt < shortMs ? this.#failures + 1 : 0;
    await pause(backoffMs(this.#failures), this.#signal);
  }

  /** Asks until there is an answer, or a refusal that no waiting mends. */
  async #nextPage(options: PageOptions = {}): Promise<WirePage> {
    for (let attempt = 1; ; attempt += 1) {
      try {
        return await this.#page({ ...options, from: this.#next });
      } catch (error) {
        if (isRefusal(error)) throw error;
        await pause(backoffMs(attempt), this.#signal);
      }
    }
  }

  async #page(options: PageOptions): Promise<WirePage> {
    const { consistency } = this.#options;
    const all = { ...options, maxBytes: pageBytes, signal: this.#signal };
    const ask = (more: PageOptions): Promise<WirePage> =>
      wirePage(this.#connection, this.#path, { ...all, ...more });
    try {
      return await ask(consistency === undefined ? {} : { consistency });
    } catch (error) {
      // A replica that lags does not know a new log, or a record that was read elsewhere.
      if (consistency === "local" && isRefusal(error)) return ask({});
      throw error;
    }
  }
}

function deletedError(): TimberlineError {
  return new TimberlineError({ kind: "log-not-found", status: 404, detail: "The log was deleted." });
}
