// The WebSocket under a session. It queues incoming messages, and detects a dead connection
// with pings. It never reconnects: every kind of failure just ends the messages.

import { startInterval } from "../../isolate/timers.ts";
import { toBase64Url } from "../codec.ts";
import type { Connection } from "../connection.ts";
import type { TimberlineOptions } from "../options.ts";

/**
 * The WebSocket sub-protocol. A browser can't set headers on a WebSocket, so the token travels in a second
 * sub-protocol (docs/guides/browsers.md).
 */
const PROTOCOL = "timberline.v1";
const TOKEN_PROTOCOL = "timberline.bearer.";

/** How long a connection may take to open, and the longest silence that an open one survives. */
const OPENING_MS_MAX = 20_000;
const SILENCE_MS_MAX = 40_000;
/** How long a past silence keeps the timeout raised. */
const MEMORY_MS = 600_000;
/** The ping interval while anybody waits for the node. The runtime answers pings without waking it. */
const BEAT_MS = 1_000;
/** The ping interval otherwise. Proxies close silent connections, often after a minute. */
const IDLE_BEATS = 20;
/** How long a request may go unanswered. A healthy node reports a failure before that. */
const REQUEST_BEATS_MAX = 30;
/** The slowest expected upload. A ping queues behind the requests, so its timeout must allow for them. */
const CHARACTERS_PER_BEAT = 20_000;

/** What a session is waiting for. */
interface Load {
  readonly hasReaders: boolean;
  readonly oldestRequest?: object | undefined;
  readonly lengthInFlight: number;
}

export const PING = '{"kind":"ping"}';
const PONG = '{"kind":"pong"}';

/** The WebSocket class to use, or null. A custom `fetch` disables the global one, which would bypass it. */
export function webSocketOf(options: TimberlineOptions): typeof WebSocket | null {
  const { fetch, WebSocket: given = fetch === undefined ? globalThis.WebSocket : null } = options;
  return given ?? null;
}

/**
 * Decides when a silent socket is dead. A region that hangs closes no socket, so only pings can tell. Silence
 * is counted in timer ticks ("beats"), so a blocked event loop or a throttled tab adds only one.
 *
 * A WebSocket delivers a message only when all of it has arrived, so a large message on a slow link looks
 * like a hang. With a fixed timeout we would reconnect, get the same message, and time out for ever. So the
 * timeout is twice the longest recent silence, including those of earlier sockets.
 */
export class Heartbeat {
  #longestBeats = 1;
  #longestAt = 0;
  #origin: Heartbeat | null = null;

  /**
   * Returns the heartbeat of a new socket, whose silences count only for itself and for later sockets.
   * Suppose that a region hangs. Each shard's timeout would otherwise double the wait for the next shard's.
   */
  forSocket(): Heartbeat {
    const own = new Heartbeat();
    own.#longestBeats = this.#longestBeats;
    own.#longestAt = this.#longestAt;
    own.#origin = this;
    return own;
  }

  isLost(silentBeats: number): boolean {
    return silentBeats > 2 * this.#longestBeats || silentBeats * BEAT_MS >= SILENCE_MS_MAX;
  }

  /** Records the length of a silence, whether a message or a timeout has ended it. */
  note(silentBeats: number): void {
    this.#origin?.note(silentBeats);
    const now = performance.now();
    if (silentBeats < this.#longestBeats && now - this.#longestAt < MEMORY_MS) return;
    this.#longestBeats = Math.max(1, silentBeats);
    this.#longestAt = now;
  }
}

/** A WebSocket that carries text. Incoming messages are queued until `next` takes them. */
export class Socket {
  readonly #socket: WebSocket;
  readonly #signal: AbortSignal;
  readonly #heartbeat: Heartbeat;
  readonly #cancelTimer: () => void;
  #waiting: string[] = [];
  load: () => Load = () => ({ hasReaders: false, lengthInFlight: 0 });
  #isOpen = false;
  #beats = 0;
  /** The oldest unanswered request, and the beat at which it became the oldest. */
  #oldest: { readonly request?: object | undefined; readonly since: number } = { since: 0 };
  #silentBeats = 0;
  #isOver = false;
  #releaseLogin: () => void = () => {};
  #wake: () => void = () => {};

  private constructor(socket: WebSocket, heartbeat: Heartbeat, signal: AbortSignal) {
    this.#socket = socket;
    this.#signal = signal;
    this.#heartbeat = heartbeat.forSocket();
    this.#cancelTimer = startInterval(BEAT_MS, () => this.#beat());
    socket.addEventListener("message", ({ data }) => this.#receive(data));
    for (const event of ["close", "error"] as const) socket.addEventListener(event, this.#end);
    signal.addEventListener("abort", this.close);
  }

  /**
   * Begins to connect. A connection that can't be opened acts like a lost one. The signal closes the socket.
   * Throws the signal's reason if it is aborted already.
   */
  static async to(
    connection: Connection,
    log: string,
    heartbeat: Heartbeat,
    signal: AbortSignal,
  ): Promise<Socket> {
    const Given = webSocketOf(connection.options);
    if (Given === null) throw new TypeError("This runtime has no WebSocket.");
    const token = await connection.token(signal);
    signal.throwIfAborted();
    const url = connection.url("sessions", { log }).replace(/^http/, "ws");
    const bearer = token === undefined ? [] : [TOKEN_PROTOCOL + toBase64Url(new TextEncoder().encode(token))];
    const socket = new Socket(new Given(url, [PROTOCOL, ...bearer]), heartbeat, signal);
    socket.#releaseLogin = connection.login.whenEnded(socket.close);
    return socket;
  }

  /** Sends a message, or drops it if the connection is lost. */
  send(message: string): void {
    if (!this.#isOver) this.#socket.send(message);
  }

  /** Returns the next message, or null once the connection has ended and the queue is empty. */
  async next(): Promise<string | null> {
    while (this.#waiting.length === 0 && !this.#isOver)
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    return this.#waiting.shift() ?? null;
  }

  /** Closes the socket, even if it is still connecting, and drops any queued messages. */
  readonly close = (): void => {
    this.#waiting = [];
    this.#end();
    this.#socket.close();
  };

  #receive(data: string): void {
    if (this.#isOver) return;
    if (this.#isOpen) this.#heartbeat.note(this.#overdueBeats);
    this.#silentBeats = 0;
    this.#isOpen = true;
    if (data !== PONG) this.#waiting.push(data);
    this.#wake();
  }

  /** The part of the silence that an upload can't explain. */
  get #overdueBeats(): number {
    return this.#silentBeats - Math.floor(this.load().lengthInFlight / CHARACTERS_PER_BEAT);
  }

  #beat(): void {
    const { hasReaders, oldestRequest: request } = this.load();
    this.#beats += 1;
    if (!request || request !== this.#oldest.request) this.#oldest = { request, since: this.#beats };
    if (!this.#isOpen) {
      if (this.#beats * BEAT_MS >= OPENING_MS_MAX) this.close();
    } else if (this.#beats - this.#oldest.since >= REQUEST_BEATS_MAX) {
      this.close();
    } else if (hasReaders || request || this.#silentBeats > 0 || this.#beats % IDLE_BEATS === 0) {
      this.#checkSilence();
    }
  }

  #checkSilence(): void {
    this.#silentBeats += 1;
    if (this.#silentBeats === 1) this.send(PING);
    if (!this.#heartbeat.isLost(this.#overdueBeats)) return;
    this.#heartbeat.note(this.#overdueBeats);
    this.close();
  }

  readonly #end = (): void => {
    this.#isOver = true;
    this.#cancelTimer();
    this.#releaseLogin();
    this.#signal.removeEventListener("abort", this.close);
    this.#wake();
  };
}
