// Implements `Log.tail`, over a shared session, server-sent events or long polls.
//
// Invariant: every connection starts at the first record that has not been delivered, so the caller gets each
// record once and in order, however often the reader reconnects.
//
// The reader begins with an ordinary request for a page, and sends another whenever it is refused or keeps
// failing. That request returns the next records, or a proper error. A lost session needs no such request,
// because hundreds of them would queue for the browser's few connections.

import { checkedAdvance } from "../base/soft-invariant.ts";
import { type Connection, logPath } from "./connection.ts";
import { isProblem, isRefusal, TimberlineError } from "./errors.ts";
import { followEvents, shortPollTurn, tryReserveConnection } from "./live-http.ts";
import { backoffMs, pause, unlessAborted, whenAborted } from "./pause.ts";
import {
  fetchNextPage,
  type LiveEnd,
  type LiveUpdates,
  type PageOptions,
  type PageRequest,
  type Position,
  type ProgressOptions,
  positionAfter,
  positionParameter,
  type ReadOptions,
  type ResumePoint,
  recordsQuery,
  type Start,
  type WirePage,
} from "./reading.ts";
import { type SessionClaim, type SessionPool, sessionPoolOf } from "./sessions/pool.ts";
import { webSocketOf } from "./sessions/socket.ts";

/** The options of `Log.tail`. */
export interface TailOptions<From = Position>
  extends Pick<PageOptions, "consistency" | "allowMissing" | "signal">,
    ProgressOptions {
  /** Where to begin. With the default, the first record is the next one that is appended. @default "tail" */
  readonly from?: From;
  /**
   * Lets the reader skip records. If it is still more than this many behind after a page, for example after
   * an outage, it continues with the newest `maxLag` records.
   * @default no record is skipped
   */
  readonly maxLag?: number;
  /**
   * Called once, when your loop has handled all records that existed when it started. It is also called for
   * an empty log.
   * @default none
   */
  readonly onCaughtUp?: () => void;
  /**
   * Called with `live` whenever the loop has caught up, and with `connecting` when its connection is lost.
   * If the token function then fails, it is called again with that error.
   * @default none
   */
  readonly onStatus?: (status: "connecting" | "live", error?: Error) => void;
  /**
   * Forces one transport. While it is unavailable, the reader asks for pages.
   * Use it if you know that a proxy breaks the others.
   *
   * Outside a Worker, a client's readers and producers share one WebSocket per shard. Without it, a web page
   * keeps at most three event streams or long polls open, unless it uses HTTP/2. Its other readers take turns
   * to poll.
   * @default the first of "websocket", "events" and "poll" that works; "poll" for `cached` reads, or if the
   *   log has very many readers
   */
  readonly via?: Transport;
}

/** A WebSocket, server-sent events, or long polls. */
type Transport = "websocket" | "events" | "poll";

type Pages<End> = AsyncGenerator<Pick<WirePage, "records" | "snapshot">, End, undefined>;

/** Pages are kept small, so that they get through even on a slow or unreliable connection. */
const PAGE_BYTES = 65_536;
/** The longest wait of a long poll, in milliseconds. */
const POLL_MS = 30_000;
/**
 * A connection or an empty long poll that ends sooner than this counts as a failure. The server's shortest
 * wait is 500 ms, which is half of a one-second time to live.
 */
const SHORT_MS = 400;
/** How long to wait before trying event streams again, or leaving the cache. */
export const RETRY_MS = 600_000;
/** After this many sessions in a row that brought nothing, the reader asks for a page. */
const FRUITLESS_MAX = 4;

/** The pool of a reader that may use a session. Throws a `TypeError` if it must, but can't. */
export function sessionPoolForReader(connection: Connection, via: Transport | undefined): SessionPool | null {
  const hasSocket = webSocketOf(connection.options) !== null;
  if (via === "websocket" && !hasSocket) throw new TypeError("This runtime has no WebSocket.");
  return hasSocket && (via ?? "websocket") === "websocket" ? sessionPoolOf(connection) : null;
}

export const logDeletedError = (): TimberlineError =>
  new TimberlineError({ kind: "log-not-found", status: 404, detail: "The log was deleted." });

/** Follows a log until it is closed. Throws if the signal aborts, or on an error that a retry can't fix. */
export class LiveReader {
  readonly #connection: Connection;
  readonly #log: string;
  readonly #options: TailOptions<Start>;
  readonly #signal: AbortSignal;
  readonly #pool: SessionPool | null;
  /** The reader keeps its claim while it falls back, and so learns when a session has opened. */
  #claim: SessionClaim | null = null;
  #fruitless = 0;
  /** When an event stream last failed to open although plain requests work. A proxy may hold them back. */
  #eventsFailedAt = Number.NEGATIVE_INFINITY;
  /** The first record that is not read yet. */
  #next = 0;
  /** The epoch of the record before it, with which the server notices a restore. */
  #epoch: number | undefined;
  /** Whether the reader began at the earliest record, and has not found one yet. */
  #isFloating: boolean;
  #failures = 0;
  /** The log's tail when this live reader began. Infinite once the caller has caught up with it. */
  #catchUpTo = 0;
  /**
   * The position at which the status becomes `live`: the tail in the first page after connecting. It is null
   * until that page has arrived.
   */
  #liveAt: number | null = null;
  #isLive = false;
  /**
   * When the server last said that the log is "crowded", which asks its readers to share cached pages instead
   * of each holding a connection. The reader then polls through the cache for `RETRY_MS`.
   */
  #crowdedAt = Number.NEGATIVE_INFINITY;

  /** Throws a `TypeError` if this runtime does not have the transport that the options force. */
  constructor(connection: Connection, log: string, options: TailOptions<Start>, signal: AbortSignal) {
    this.#connection = connection;
    this.#log = log;
    this.#options = options;
    this.#signal = signal;
    this.#isFloating = options.from === "earliest";
    this.#pool = sessionPoolForReader(connection, options.via);
  }

  async *pages(): Pages<void> {
    const release = whenAborted(this.#signal, () => this.#releaseClaim());
    try {
      let page: WirePage | null = await this.#page({ from: this.#options.from ?? "tail" });
      this.#catchUpTo = page.tail;
      while (page !== null) {
        this.#next = page.next;
        this.#epoch = page.epoch;
        this.#liveAt ??= page.tail;
        this.#isFloating &&= page.records.length === 0;
        yield page;
        this.#reportProgress();
        if (page.closed) return;
        if (page.isCrowded) this.#crowdedAt = performance.now();
        page = this.#skipTowards(page.tail) ? await this.#nextPage() : yield* this.#follow(page.tail);
      }
    } finally {
      release();
      this.#releaseClaim();
    }
  }

  /** Follows the log by the best transport. Returns the next page, or null at the end of a closed log. */
  async *#follow(tail: number): Pages<WirePage | null> {
    for (;;) {
      const subscriptions = await this.#awaitSession();
      if (subscriptions === null) {
        const page = yield* this.#followOverHttp(tail);
        if (page === "interrupted") continue;
        return page;
      }
      const beganAt = performance.now();
      this.#fruitless += 1;
      const live = subscriptions.follow(this.#log, this.#resumePoint, this.#allowMissing, this.#signal);
      const end = yield* this.#read(live);
      if (end === "closed") return null;
      if (end === "skipped") return this.#nextPage();
      this.#releaseClaim();
      this.#lost();
      await this.#backOff(beganAt);
      if (end !== "lost" || this.#fruitless >= FRUITLESS_MAX) return this.#nextPage();
    }
  }

  /** Waits for the log's session. Returns null if the reader has to do without one for now. */
  async #awaitSession(): Promise<SessionClaim["subscriptions"]> {
    this.#signal.throwIfAborted();
    if (this.#pool === null || (this.#consistency === "cached" && this.#options.via === undefined)) {
      this.#releaseClaim();
      return null;
    }
    this.#claim ??= this.#pool.claim(this.#log, "reader");
    const claim = this.#claim;
    while (claim.session === null && claim.state !== "blocked") {
      if (claim.state === "failing") this.#lost();
      if (claim.error) this.#options.onStatus?.("connecting", claim.error);
      await unlessAborted(claim.changed(), this.#signal);
    }
    return claim.subscriptions;
  }

  #releaseClaim(): void {
    this.#claim?.release();
    this.#claim = null;
  }

  /** Like `#follow`, with one event stream or poll. It is interrupted as soon as a session opens. */
  async *#followOverHttp(tail: number): Pages<WirePage | null | "interrupted"> {
    if (this.#claim?.session) return "interrupted";
    const over = new AbortController();
    const { signal } = over;
    const release = whenAborted(this.#signal, () => over.abort());
    if (this.#claim !== null) this.#claim.onChange = () => this.#claim?.session && over.abort();
    const hasEvents = this.#consistency !== "cached" && performance.now() - this.#eventsFailedAt > RETRY_MS;
    const { via = hasEvents ? "events" : "poll" } = this.#options;
    try {
      // Only a page can show that the reader is live again, or why it was refused a session.
      if (this.#liveAt === null) return await this.#nextPage({ signal });
      if (via !== "websocket" && tryReserveConnection(this.#connection, signal))
        return via === "events" ? yield* this.#followEvents(signal) : await this.#poll(signal, POLL_MS);
      // With a pause before each page, the reader of a busy log would fall ever further behind.
      if (this.#next >= tail) await shortPollTurn(signal);
      return await this.#poll(signal);
    } catch (error) {
      if (signal.aborted) return "interrupted";
      throw error;
    } finally {
      release();
      over.abort();
    }
  }

  async *#followEvents(signal: AbortSignal): Pages<WirePage | null> {
    const beganAt = performance.now();
    const query = {
      from: positionParameter(this.#from),
      ...recordsQuery(this.#connection, this.#consistency, this.#allowMissing),
    };
    const end = yield* this.#read(followEvents(this.#connection, this.#path, query, signal));
    if (end === "closed") return null;
    signal.throwIfAborted();
    this.#lost();
    await this.#backOff(beganAt);
    if (end === "unopened") this.#eventsFailedAt = performance.now();
    // If plain requests fail too, the stream was not at fault.
    const onRetry = (): void => {
      this.#eventsFailedAt = Number.NEGATIVE_INFINITY;
    };
    return this.#nextPage({ onRetry, signal });
  }

  get #resumePoint(): ResumePoint {
    return { next: this.#next, epoch: this.#epoch };
  }

  get #from(): Position {
    return positionAfter(this.#resumePoint);
  }

  get #path(): string {
    return logPath(this.#log, "records");
  }

  /**
   * A live reader delivers the same records at any consistency, only sooner or later. So it follows the
   * server's hint to use the cache, unless the caller has chosen a consistency.
   */
  get #consistency(): ReadOptions["consistency"] {
    const { consistency, via } = this.#options;
    // The cache can't serve a WebSocket, so a reader that is forced to use one ignores the hint.
    const isCrowded = via !== "websocket" && performance.now() - this.#crowdedAt < RETRY_MS;
    return consistency ?? (isCrowded ? "cached" : undefined);
  }

  /**
   * `allow_missing` is part of the cache key. Stop sending it once the log is known to exist, so that this
   * reader shares cached pages with the others.
   */
  get #allowMissing(): boolean {
    return this.#options.allowMissing === true && this.#next === 0;
  }

  /** Delivers the records of one connection. */
  async *#read(live: LiveUpdates): Pages<LiveEnd | "skipped" | "unopened"> {
    let isOpen = false;
    for await (const update of live) {
      // Don't confirm this with a page request, which might read from a new log with the same name.
      if (update === "deleted") throw logDeletedError();
      if (typeof update === "string") return update;
      const { records, tail = 0 } = update;
      isOpen = true;
      this.#liveAt ??= tail;
      this.#next = checkedAdvance(this.#next, (records.at(-1)?.seq ?? this.#next - 1) + 1, "a live reader");
      this.#epoch = update.epoch ?? this.#epoch;
      this.#isFloating &&= records.length === 0;
      yield { records };
      this.#reportProgress();
      if (records.length > 0 || this.#next >= tail) this.#fruitless = 0;
      // A reader of a busy log is always a little behind when it connects. If that made it skip, it would
      // never get to read from a session.
      if (records.length > 0 && this.#skipTowards(tail)) return "skipped";
    }
    return isOpen ? "failed" : "unopened";
  }

  /** Applies `maxLag`, and returns whether it has skipped any records. */
  #skipTowards(tail: number): boolean {
    const before = this.#next;
    this.#next = Math.max(before, tail - (this.#options.maxLag ?? Infinity));
    // The skipped records may reach into another epoch. The next page tells.
    if (this.#next > before) this.#epoch = undefined;
    return this.#next > before;
  }

  /** Called when the loop has handled all records so far. Runs the callbacks if it has caught up. */
  #reportProgress(): void {
    this.#options.onProgress?.({ seq: this.#next, epoch: this.#epoch });
    if (!this.#isLive && this.#next >= (this.#liveAt ?? Infinity)) {
      this.#isLive = true;
      this.#options.onStatus?.("live");
    }
    if (this.#next < this.#catchUpTo) return;
    this.#catchUpTo = Number.POSITIVE_INFINITY;
    this.#options.onCaughtUp?.();
  }

  #lost(): void {
    if (this.#isLive && !this.#signal.aborted) this.#options.onStatus?.("connecting");
    this.#isLive = false;
    this.#liveAt = null;
  }

  async #poll(signal: AbortSignal, waitMs = 0): Promise<WirePage> {
    const beganAt = performance.now();
    const page = await (this.#options.onStatus
      ? this.#pollOnce({ waitMs, signal })
      : this.#nextPage({ waitMs, signal }));
    if (waitMs > 0 && page.records.length === 0 && !page.closed) await this.#backOff(beganAt);
    return page;
  }

  /**
   * A long poll that keeps `onStatus` accurate. Automatic retries would hide an outage, so there are none.
   * After a failure we ask without waiting, because a long poll would hide the recovery for up to `POLL_MS`.
   */
  async #pollOnce(options: PageRequest): Promise<WirePage> {
    try {
      return await this.#page({ ...options, from: this.#from, retryForMs: 0 });
    } catch (error) {
      if (isRefusal(error)) throw error;
      options.signal?.throwIfAborted();
      this.#lost();
      return this.#nextPage({ signal: options.signal });
    }
  }

  /** Pauses before the next attempt. The pause grows with each short attempt in a row. */
  async #backOff(beganAt: number): Promise<void> {
    this.#failures = performance.now() - beganAt < SHORT_MS ? this.#failures + 1 : 0;
    await pause(backoffMs(this.#failures), this.#signal);
  }

  /** Asks for the next page until there is an answer, or a refusal that a retry can't change. */
  async #nextPage(options: PageRequest = {}): Promise<WirePage> {
    for (let attempt = 1; ; attempt += 1) {
      try {
        // The connection does most retries, because it honours `Retry-After` and the retry budget.
        return await this.#page({ ...options, from: this.#from, retryForMs: Number.POSITIVE_INFINITY });
      } catch (error) {
        if (isRefusal(error)) throw error;
        if (isProblem(error, "no-token")) this.#options.onStatus?.("connecting", error);
        await pause(backoffMs(attempt), options.signal ?? this.#signal);
      }
    }
  }

  async #page(options: PageRequest): Promise<WirePage> {
    const { from } = this.#options;
    const consistency = this.#consistency;
    const all = { signal: this.#signal, ...options, maxBytes: PAGE_BYTES, allowMissing: this.#allowMissing };
    try {
      return await fetchNextPage(this.#connection, this.#path, from, { ...all, consistency });
    } catch (error) {
      if (this.#isFloating && isProblem(error, "trimmed"))
        return fetchNextPage(this.#connection, this.#path, from, { ...all, from: "earliest" });
      // A lagging node may not have a new log yet, or the record that we last got from another node. So
      // confirm its refusal with a linearizable read.
      if (consistency === "local" && isRefusal(error))
        return fetchNextPage(this.#connection, this.#path, from, all);
      throw error;
    }
  }
}
