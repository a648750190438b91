// Implements `Log.tail`, over a WebSocket, server-sent events or long polls.
//
// Invariant: every connection starts at the first record that has not been delivered, so the caller gets each
// record once and in order, however often the reader reconnects.
//
// The reader begins with an ordinary request for a page, and sends another after each lost connection. That
// request returns the next records, or a proper error. So the reader never needs to know why a connection
// ended or failed to open, which a browser's WebSocket would not reveal anyway.

import { advanced } from "../core/soft-invariant.ts";
import { parseRecord, type WireRecord } from "./codec.ts";
import type { Connection, QueryParameters } from "./connection.ts";
import { isProblem, isRefusal, TimberlineError } from "./errors.ts";
import { piecesOf } from "./failure.ts";
import { backoffMs, pause, whenAborted } from "./pause.ts";
import {
  type PageOptions,
  type PageRequest,
  type Position,
  pageOfLoop,
  type ReadOptions,
  recordsQuery,
  type Start,
  type WirePage,
  wirePage,
} from "./reading.ts";
import { Heartbeat, Socket, webSocketOf } from "./socket.ts";

/** The options of `Log.tail`. */
export interface TailOptions<From = Position>
  extends Pick<PageOptions, "consistency" | "allowMissing" | "signal"> {
  /** Where to begin. With the default, the first record is the next one that is appended. @default "tail" */
  readonly from?: From;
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
   * Forces one transport, with no fallback. Use it if you know that a proxy breaks the others.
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
/** How long to wait before trying a better transport again, in case the network has changed. */
const RETRY_MS = 600_000;
/** The ping interval on a WebSocket. The runtime answers pings without waking the node. */
const PING_MS = 1_000;

/** Follows a log until it is closed. Throws if the signal aborts, or on an error that a retry can't fix. */
export class LiveReader {
  readonly #connection: Connection;
  readonly #path: string;
  readonly #options: TailOptions<Start>;
  readonly #signal: AbortSignal;
  readonly #heartbeat = new Heartbeat(PING_MS);
  /**
   * The transports that this live reader tries before it polls, best first. A proxy may refuse WebSockets, or
   * hold back event streams.
   */
  readonly #transports: readonly Transport[];
  /** How many transports have failed to open although plain requests work, and when the last one did. */
  #transportsFailed = 0;
  #transportFailedAt = 0;
  /** The first record that is not read yet. */
  #next = 0;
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
  constructor(connection: Connection, path: string, options: TailOptions<Start>, signal: AbortSignal) {
    this.#connection = connection;
    this.#path = path;
    this.#options = options;
    this.#signal = signal;
    const hasSocket = webSocketOf(connection.options) !== null;
    if (options.via === "websocket" && !hasSocket) throw new TypeError("This runtime has no WebSocket.");
    this.#transports = hasSocket ? ["websocket", "events"] : ["events"];
  }

  async *pages(): Pages<void> {
    let page = await this.#page({ from: this.#options.from ?? "tail" });
    this.#catchUpTo = page.tail;
    for (;;) {
      this.#next = page.next;
      this.#liveAt ??= page.tail;
      yield page;
      this.#reportProgress();
      if (page.closed) return;
      if (performance.now() - this.#transportFailedAt > RETRY_MS) this.#transportsFailed = 0;
      if (page.isCrowded) this.#crowdedAt = performance.now();
      const best = this.#consistency === "cached" ? "poll" : this.#transports[this.#transportsFailed];
      const transport = this.#options.via ?? best ?? "poll";
      // If plain requests fail too, the transport was not at fault. Otherwise an overload would move all
      // readers to long polls, which cost the cluster more.
      const failedBefore = this.#transportsFailed;
      const onRetry = (): void => {
        this.#transportsFailed = failedBefore;
      };
      if (transport === "poll") page = await this.#poll();
      else if ((yield* this.#follow(transport, page)) === "closed") return;
      else page = await this.#nextPage({ onRetry });
    }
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

  /** Follows the log over one connection. */
  async *#follow(transport: "websocket" | "events", { ttlS }: WirePage): Pages<"closed" | "lost"> {
    const beganAt = performance.now();
    const query = {
      from: this.#next,
      ...recordsQuery(this.#connection, this.#consistency, this.#allowMissing),
    };
    let isOpen = false;
    const live =
      transport === "websocket"
        ? followSocket(this.#connection, this.#path, query, this.#heartbeat, this.#signal, ttlS)
        : followEvents(this.#connection, this.#path, query, this.#signal);
    for await (const update of live) {
      if (update === "closed") return update;
      // Don't confirm this with a page request, which might read from a new log with the same name.
      if (update === "deleted")
        throw new TimberlineError({ kind: "log-not-found", status: 404, detail: "The log was deleted." });
      isOpen = true;
      this.#next = advanced(this.#next, (update.at(-1)?.seq ?? this.#next - 1) + 1, "a live reader");
      yield { records: update };
      this.#reportProgress();
    }
    this.#lost();
    if (!isOpen) {
      this.#transportsFailed += 1;
      this.#transportFailedAt = performance.now();
    }
    await this.#backOff(beganAt);
    return "lost";
  }

  /** Called when the loop has handled all records so far. Runs the callbacks if it has caught up. */
  #reportProgress(): void {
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

  async #poll(): Promise<WirePage> {
    const beganAt = performance.now();
    const page = await (this.#options.onStatus ? this.#pollOnce() : this.#nextPage({ waitMs: POLL_MS }));
    if (page.records.length === 0 && !page.closed) await this.#backOff(beganAt);
    return page;
  }

  /**
   * A long poll that keeps `onStatus` accurate. Automatic retries would hide an outage, so there are none.
   * After a failure we ask without waiting, because a long poll would hide the recovery for up to `POLL_MS`.
   */
  async #pollOnce(): Promise<WirePage> {
    try {
      return await this.#page({ from: this.#next, waitMs: POLL_MS, retryForMs: 0 });
    } catch (error) {
      if (isRefusal(error)) throw error;
      this.#lost();
      return this.#nextPage();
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
        return await this.#page({ ...options, from: this.#next, retryForMs: Number.POSITIVE_INFINITY });
      } catch (error) {
        if (isRefusal(error)) throw error;
        if (isProblem(error, "no-token")) this.#options.onStatus?.("connecting", error);
        await pause(backoffMs(attempt), this.#signal);
      }
    }
  }

  async #page(options: PageRequest): Promise<WirePage> {
    const { from } = this.#options;
    const consistency = this.#consistency;
    const all = { ...options, maxBytes: PAGE_BYTES, allowMissing: this.#allowMissing, signal: this.#signal };
    try {
      return await pageOfLoop(this.#connection, this.#path, from, { ...all, consistency });
    } catch (error) {
      // A lagging node may not have a new log yet, or the record that we last got from another node. So
      // confirm its refusal with a linearizable read.
      if (consistency === "local" && isRefusal(error))
        return pageOfLoop(this.#connection, this.#path, from, all);
      throw error;
    }
  }
}

/** What a connection delivers: a possibly empty list of records, or the end of the log. */
type Update = readonly WireRecord[] | "closed" | "deleted";

/**
 * A connection that follows a log. Its first item, which may be empty, shows that it has opened. When the
 * connection is lost, the generator returns instead of throwing, and the next page request finds out why.
 */
type Live = AsyncGenerator<Update, void, undefined>;

/**
 * Whether a live reader's last message or event says that the log itself has ended, and not only the
 * connection.
 */
function isLogEnd(kind: string): kind is "closed" | "deleted" {
  return kind === "closed" || kind === "deleted";
}

/** The flow-control window: how far the server may send ahead of the caller. */
const WINDOW_BYTES = 524_288;

interface Message {
  readonly kind: string;
  /** The first credit, in a `following` message. */
  readonly credit?: number;
  readonly records?: readonly WireRecord[];
  /** The credit that a `records` message has used. */
  readonly bytes?: number;
}

/**
 * Follows a log over a WebSocket (docs/reference/sessions.md). The server gets new credit only as the caller
 * consumes records, so a slow loop does not fill up memory.
 */
async function* followSocket(
  connection: Connection,
  path: string,
  query: QueryParameters,
  heartbeat: Heartbeat,
  signal: AbortSignal,
  ttlS: number | undefined,
): Live {
  const stopRenewing = ttlS === undefined ? undefined : keepRenewing(connection, path, ttlS, signal);
  let socket: Socket<Message> | undefined;
  /** The bytes of credit that we owe the server. */
  let due = 0;
  try {
    socket = await Socket.to<Message>(connection, path, query, heartbeat, signal);
    for (let message = await socket.next(); message !== null; message = await socket.next()) {
      const { kind, credit, records = [], bytes = 0 } = message;
      if (isLogEnd(kind)) yield kind;
      if (kind !== "following" && kind !== "records") return;
      yield records;
      // The server starts with a small credit, so top it up to the full window. After that, give back what
      // the caller has consumed, once it adds up to a quarter of the window.
      due += credit === undefined ? bytes : WINDOW_BYTES - credit;
      if (due < WINDOW_BYTES / 4) continue;
      socket.send(`{"kind":"credit","reader":0,"bytes":${due}}`);
      due = 0;
    }
  } catch {
    // The token function failed, or this runtime does not allow the connection.
  } finally {
    stopRenewing?.();
    socket?.close();
  }
}

/** Caps the interval between renewals, because timers overflow at 2^31 ms. */
const RENEWAL_MS_MAX = 86_400_000;

/**
 * Renews a log's time to live with empty reads until the returned function is called. Polls and event streams
 * renew it automatically, but an idle socket does not, because its node is asleep.
 */
function keepRenewing(connection: Connection, path: string, ttlS: number, signal: AbortSignal): () => void {
  const over = new AbortController();
  const release = whenAborted(signal, () => over.abort());
  const renew = async (): Promise<void> => {
    while (!over.signal.aborted) {
      try {
        await pause(Math.min(ttlS * 500, RENEWAL_MS_MAX), over.signal);
        await wirePage(connection, path, { from: "tail", signal: over.signal });
      } catch {
        // Ignore the failure. If the log is gone, the socket reports that.
      }
    }
    release();
  };
  void renew();
  return () => over.abort();
}

/** The keep-alive interval that we request for an idle event stream. The server may take twice as long. */
const BEAT_MS = 10_000;
/** An event stream that is silent for this long has been lost, or is being buffered by a proxy. */
const SILENCE_MS = 25_000;

/** Follows a log by server-sent events (HTML Standard §9.2). The events are read at the caller's pace. */
async function* followEvents(
  connection: Connection,
  path: string,
  query: QueryParameters,
  signal: AbortSignal,
): Live {
  const lost = new AbortController();
  const lose = (): void => lost.abort();
  const release = whenAborted(signal, lose);
  const releaseLogin = connection.login.whenEnded(lose);
  const call = { path, query: { ...query, wait: BEAT_MS }, headers: { Accept: "text/event-stream" } };
  // The server sends its first bytes immediately, so the first timeout can be shorter.
  let timer = setTimeout(lose, BEAT_MS);
  try {
    const request = connection.requestOf(call, await connection.token(lost.signal));
    const { ok, body } = await connection.send(call, request, lost.signal);
    let rest = "";
    for await (const piece of piecesOf(ok ? body : null, lost.signal)) {
      clearTimeout(timer);
      const text = rest + piece;
      // Only whole events are used. If the connection breaks within an event, that event is read again later.
      const end = text.lastIndexOf("\n\n") + 1;
      rest = text.slice(end);
      yield* updatesOf(text.slice(0, end));
      timer = setTimeout(lose, SILENCE_MS);
    }
  } catch {
    // The connection is lost.
  } finally {
    clearTimeout(timer);
    release();
    releaseLogin();
    lose();
  }
}

/**
 * Parses complete events into records, followed by the end of the log if it has come. This relies on our
 * server giving each event a name and a single data line.
 */
function updatesOf(events: string): readonly Update[] {
  const records: WireRecord[] = [];
  let name = "";
  for (const line of events.split("\n")) {
    if (line.startsWith("event: ")) name = line.slice(7);
    else if (line.startsWith("data: ") && name === "record") records.push(parseRecord(line.slice(6)));
  }
  return isLogEnd(name) ? [records, name] : [records];
}
