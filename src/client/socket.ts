// The WebSocket under producers and live readers. It queues incoming messages, and detects a dead connection
// with pings. It never reconnects: every kind of failure just ends the messages.

import { parseWithRecords, toBase64Url } from "./codec.ts";
import type { Connection, QueryParameters } from "./connection.ts";
import type { TimberlineOptions } from "./options.ts";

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
  readonly intervalMs: number;
  #longestBeats = 1;
  #longestAt = 0;

  constructor(intervalMs: number) {
    this.intervalMs = intervalMs;
  }

  isLost(silentBeats: number): boolean {
    return silentBeats > 2 * this.#longestBeats || silentBeats * this.intervalMs >= SILENCE_MS_MAX;
  }

  /** Records the length of a silence, whether a message or a timeout has ended it. */
  note(silentBeats: number): void {
    const now = performance.now();
    if (silentBeats < this.#longestBeats && now - this.#longestAt < MEMORY_MS) return;
    this.#longestBeats = Math.max(1, silentBeats);
    this.#longestAt = now;
  }
}

/** A WebSocket that carries JSON messages. Incoming messages are queued until `next` takes them. */
export class Socket<Message> {
  readonly #socket: WebSocket;
  readonly #signal: AbortSignal;
  readonly #heartbeat: Heartbeat;
  readonly #timer: ReturnType<typeof setInterval>;
  #waiting: string[] = [];
  /** How many messages have arrived, pongs included. */
  received = 0;
  #silentBeats = 0;
  #isOver = false;
  #releaseLogin: () => void = () => {};
  #wake: () => void = () => {};

  private constructor(socket: WebSocket, heartbeat: Heartbeat, signal: AbortSignal) {
    this.#socket = socket;
    this.#signal = signal;
    this.#heartbeat = heartbeat;
    this.#timer = setInterval(() => this.#beat(), heartbeat.intervalMs);
    socket.addEventListener("message", ({ data }) => this.#receive(data));
    for (const event of ["close", "error"] as const) socket.addEventListener(event, this.#end);
    signal.addEventListener("abort", this.close);
  }

  /**
   * Begins to connect. A connection that can't be opened acts like a lost one. The signal closes the socket.
   * Throws the signal's reason if it is aborted already.
   */
  static async to<Message>(
    connection: Connection,
    path: string,
    query: QueryParameters,
    heartbeat: Heartbeat,
    signal: AbortSignal,
  ): Promise<Socket<Message>> {
    const Given = webSocketOf(connection.options);
    if (Given === null) throw new TypeError("This runtime has no WebSocket.");
    const token = await connection.token(signal);
    signal.throwIfAborted();
    const url = connection.url(path, query).replace(/^http/, "ws");
    const bearer = token === undefined ? [] : [TOKEN_PROTOCOL + toBase64Url(new TextEncoder().encode(token))];
    const socket = new Socket<Message>(new Given(url, [PROTOCOL, ...bearer]), heartbeat, signal);
    socket.#releaseLogin = connection.login.whenEnded(socket.close);
    return socket;
  }

  /** Sends a message, or drops it if the connection is lost. */
  send(message: string): void {
    if (!this.#isOver) this.#socket.send(message);
  }

  /** Returns the next message, or null once the connection has ended and the queue is empty. */
  async next(): Promise<Message | null> {
    while (this.#waiting.length === 0 && !this.#isOver)
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    const text = this.#waiting.shift();
    return text === undefined ? null : parseWithRecords<Message>(text);
  }

  /** Closes the socket, even if it is still connecting, and drops any queued messages. */
  readonly close = (): void => {
    this.#waiting = [];
    this.#end();
    this.#socket.close();
  };

  #receive(data: string): void {
    if (this.#isOver) return;
    if (this.received > 0) this.#heartbeat.note(this.#silentBeats);
    this.#silentBeats = 0;
    this.received += 1;
    if (data !== PONG) this.#waiting.push(data);
    this.#wake();
  }

  #beat(): void {
    this.#silentBeats += 1;
    if (this.received === 0) {
      if (this.#silentBeats * this.#heartbeat.intervalMs >= OPENING_MS_MAX) this.close();
    } else if (this.#silentBeats === 1) {
      this.send(PING);
    } else if (this.#heartbeat.isLost(this.#silentBeats)) {
      this.#heartbeat.note(this.#silentBeats);
      this.#end();
      this.#socket.close();
    }
  }

  readonly #end = (): void => {
    this.#isOver = true;
    clearInterval(this.#timer);
    this.#releaseLogin();
    this.#signal.removeEventListener("abort", this.close);
    this.#wake();
  };
}
