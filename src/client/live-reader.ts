import { advanced } from "../core/soft-invariant.ts";
import { parseRecord, type WireRecord } from "./codec.ts";
import type { Connection, QueryParameters } from "./connection.ts";
import { isRefusal, TimberlineError } from "./errors.ts";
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

/** Where a live reader begins, and by which connection. */
export interface TailOptions<From = Position>
  extends Pick<PageOptions, "consistency" | "allowMissing" | "signal"> {
  /** Where to begin. With the default, the first record is the next one that is appended. @default "tail" */
  readonly from?: From;
  /**
   * Called once, when the loop has handled everything that the log had when the live reader began. That
   * happens in an empty log too.
   * @default none
   */
  readonly onCaughtUp?: () => void;
  /**
   * Called with `live` whenever the loop has caught up, and with `connecting` when its connection is lost.
   * @default none
   */
  readonly onStatus?: (status: "connecting" | "live") => void;
  /**
   * Forces one kind of connection, without a fallback. Use it if you know that a proxy breaks the other
   * kinds.
   * @default the first that works of "websocket", "events" and "poll"; "poll" if the log is crowded, or is
   *   read `cached`
   */
  readonly via?: Transport;
}

/**
 * How a log is followed: over a WebSocket, by server-sent events, or by requests that wait for records (long
 * polls).
 */
type Transport = "websocket" | "events" | "poll";

type Pages<End> = AsyncGenerator<Pick<WirePage, "records" | "snapshot">, End, undefined>;

/** The stored bytes of a page. It is small, so that it also arrives over a slow or unreliable connection. */
const PAGE_BYTES = 65_536;
/** The longest wait of a long poll, ms. */
const POLL_MS = 30_000;
/**
 * A connection or a long poll counts as failed if it ends within this time, ms. The server always waits
 * longer, even for a log that lives only for a second.
 */
const SHORT_MS = 400;
/** The time after which a better transport is tried again, ms. The network may have changed. */
const RETRY_MS = 600_000;
/** The time between two pings on a WebSocket, ms. The runtime answers them without waking the node. */
const PING_MS = 1_000;

/**
 * Follows a log until it is closed. Throws the problem that ends the live reader, or the signal's reason.
 *
 * A live reader begins with a request for a page, and sends another request after each lost connection. The
 * answer has the next records, or says why there are none. So it does not matter how a connection ends, or
 * whether it opens at all.
 */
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
  /** How many of the transports have failed although requests work, and when the last one did. */
  #transportsFailed = 0;
  #transportFailedAt = 0;
  /** The first record that is not read yet. */
  #next = 0;
  #failures = 0;
  /** The log's tail when this live reader began. Infinite once the caller has caught up with it. */
  #catchUpTo = 0;
  /** The log's tail in the first page since a connection was lost. Null: there is no such page yet. */
  #liveAt: number | null = null;
  #isLive = false;
  /**
   * When the server last said that the log is crowded. For `RETRY_MS` after that, the live reader polls
   * through the cache.
   */
  #crowdedAt = Number.NEGATIVE_INFINITY;

  /** Throws a `TypeError` if this runtime does not have the transport that the options force. */
  constructor(connection: Connection, path: string, options: TailOptions<Start>, signal: AbortSignal) {
    this.#connection = connection;
    this.#path = path;
    this.#options = options;
    this.#signal = signal;
    const hasSocket = webSocketOf(connection.options) !== null;
    if (options.via === "websocket" && !hasSocket) throw new TypeError("There is no WebSocket here.");
    this.#transports = hasSocket ? ["websocket", "events"] : ["events"];
  }

  async *pages(): Pages<void> {
    let page = await this.#page({ from: this.#options.from ?? "tail" });
    this.#catchUpTo = page.tail;
    for (;;) {
      this.#next = page.next;
      this.#liveAt ??= page.tail;
      yield page;
      this.#taken();
      if (page.closed) return;
      if (performance.now() - this.#transportFailedAt > RETRY_MS) this.#transportsFailed = 0;
      if (page.isCrowded) this.#crowdedAt = performance.now();
      const best = this.#consistency === "cached" ? "poll" : this.#transports[this.#transportsFailed];
      const transport = this.#options.via ?? best ?? "poll";
      if (transport === "poll") page = await this.#poll();
      else if ((yield* this.#follow(transport, page)) === "closed") return;
      else page = await this.#nextPage();
    }
  }

  /**
   * A live reader delivers the same records with any consistency. So the server's hint counts, unless the
   * caller has chosen.
   */
  get #consistency(): ReadOptions["consistency"] {
    const { consistency, via } = this.#options;
    const isCrowded = via !== "websocket" && performance.now() - this.#crowdedAt < RETRY_MS;
    return consistency ?? (isCrowded ? "cached" : undefined);
  }

  /** A log that has had a record exists. Without the parameter, all its readers share cached pages. */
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
      // Don't ask for a page: another log may have the name by now.
      if (update === "deleted")
        throw new TimberlineError({ kind: "log-not-found", status: 404, detail: "The log was deleted." });
      isOpen = true;
      this.#next = advanced(this.#next, (update.at(-1)?.seq ?? this.#next - 1) + 1, "a live reader");
      yield { records: update };
      this.#taken();
    }
    this.#lost();
    if (!isOpen) {
      this.#transportsFailed += 1;
      this.#transportFailedAt = performance.now();
    }
    await this.#backOff(beganAt);
    return "lost";
  }

  /** The caller has handled the records so far, and asks for more. */
  #taken(): void {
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

  /** Retries of a long poll would hide an outage, and its end too. So a request without a wait follows. */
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

  async #page(options: PageRequest): Promise<WirePage> {
    const { from } = this.#options;
    const consistency = this.#consistency;
    const all = { ...options, maxBytes: PAGE_BYTES, allowMissing: this.#allowMissing, signal: this.#signal };
    try {
      return await pageOfLoop(this.#connection, this.#path, from, { ...all, consistency });
    } catch (error) {
      // A node that lags may not know a new log, or a record that was read elsewhere.
      if (consistency === "local" && isRefusal(error))
        return pageOfLoop(this.#connection, this.#path, from, all);
      throw error;
    }
  }
}

/** What a connection brings: records, maybe none, or the end of the log. */
type Update = readonly WireRecord[] | "closed" | "deleted";

/**
 * A connection that follows a log. The first item, which may be empty, shows that the connection is open. It
 * finishes when the connection is lost, and never throws: the request for the next page then tells the
 * reason.
 */
type Live = AsyncGenerator<Update, void, undefined>;

/**
 * Whether a live reader's last message or event says that the log itself has ended, and not only the
 * connection.
 */
function isLogEnd(kind: string): kind is "closed" | "deleted" {
  return kind === "closed" || kind === "deleted";
}

/** How much the server may send before the caller has taken it, in bytes. */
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
 * Follows a log over a WebSocket (docs/reference/sessions.md). It gives the server new credit as the caller
 * takes pages.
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
  /** Credit to give, bytes. */
  let due = 0;
  try {
    socket = await Socket.to<Message>(connection, path, query, heartbeat, signal);
    for (let message = await socket.next(); message !== null; message = await socket.next()) {
      const { kind, credit, records = [], bytes = 0 } = message;
      if (isLogEnd(kind)) yield kind;
      if (kind !== "following" && kind !== "records") return;
      yield records;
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

/** The longest time between two renewals, ms. Timers overflow at 2^31. */
const RENEWAL_MS_MAX = 86_400_000;

/**
 * Renews a log's time to live by empty reads, until the returned function is called. Polls and event streams
 * renew it by themselves. A socket can't, because its node sleeps while it is idle.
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
        // The socket says so if the log is gone.
      }
    }
    release();
  };
  void renew();
  return () => over.abort();
}

/**
 * How often the server shows that it is alive while there are no new records, ms. It may take twice as long.
 */
const BEAT_MS = 10_000;
/**
 * The longest silence of an event stream, ms. A longer silence means that the stream is lost, or that a proxy
 * holds it back.
 */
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
  const call = { path, query: { ...query, wait: BEAT_MS }, headers: { Accept: "text/event-stream" } };
  // The server says something at once.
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
    lose();
  }
}

/**
 * Parses whole events into records and, if it has come, the end of the log. Each event has a name, and its
 * data in one line.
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
