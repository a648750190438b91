import { toBase64Url } from "./codec.ts";
import type { Connection, Query } from "./connection.ts";
import type { TimberlineOptions } from "./options.ts";

/** The sub-protocol of sessions and live readers, and the prefix of the sub-protocol with a token (docs/guides/browsers.md). */
const protocol = "timberline.v1";
const tokenProtocol = "timberline.bearer.";

/**
 * The time between two pings, ms. A connection counts as lost if it is silent for this long, or has not opened by then. Proxies
 * end silent connections, often after a minute.
 */
const beatMs = 20_000;

export const ping = '{"kind":"ping"}';
const pong = '{"kind":"pong"}';

/** The WebSocket to use; null: there is none. */
export function webSocketOf(options: TimberlineOptions): typeof WebSocket | null {
  const { fetch, WebSocket: given = fetch === undefined ? globalThis.WebSocket : null } = options;
  return given ?? null;
}

/** A WebSocket that carries JSON messages. Incoming messages are queued until `next` takes them. */
export class Socket<Message> {
  readonly #socket: WebSocket;
  readonly #signal: AbortSignal;
  readonly #beat: ReturnType<typeof setInterval>;
  #waiting: string[] = [];
  /** How many messages have arrived, pongs included. */
  heard = 0;
  #isAlive = false;
  #isOver = false;
  #wake: () => void = () => {};

  private constructor(socket: WebSocket, signal: AbortSignal) {
    this.#socket = socket;
    this.#signal = signal;
    this.#beat = setInterval(() => this.#ping(), beatMs);
    socket.addEventListener("message", ({ data }) => this.#hear(data));
    for (const event of ["close", "error"] as const) socket.addEventListener(event, this.#end);
    signal.addEventListener("abort", this.close);
  }

  /**
   * Begins to connect. A connection that can't be opened acts like a lost one. The signal closes the socket. Throws the signal's
   * reason if it is aborted already.
   */
  static async to<Message>(
    connection: Connection,
    path: string,
    query: Query,
    signal: AbortSignal,
  ): Promise<Socket<Message>> {
    const Given = webSocketOf(connection.options);
    if (Given === null) throw new TypeError("This runtime has no WebSocket.");
    const token = await connection.token(signal);
    signal.throwIfAborted();
    const url = connection.url(path, query).replace(/^http/, "ws");
    const bearer = token === undefined ? [] : [tokenProtocol + toBase64Url(new TextEncoder().encode(token))];
    return new Socket(new Given(url, [protocol, ...bearer]), signal);
  }

  /** Sends a message, or drops it if the connection is lost. */
  send(message: string): void {
    if (!this.#isOver) this.#socket.send(message);
  }

  /** The next message; null: the connection is over, and all messages were taken. */
  async next(): Promise<Message | null> {
    while (this.#waiting.length === 0 && !this.#isOver)
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    const text = this.#waiting.shift();
    return text === undefined ? null : JSON.parse(text);
  }

  /** Closes the socket, also while it connects. Queued messages are dropped. */
  readonly close = (): void => {
    this.#waiting = [];
    this.#end();
    this.#socket.close();
  };

  #hear(data: string): void {
    if (this.#isOver) return;
    this.#isAlive = true;
    this.heard += 1;
    if (data !== pong) this.#waiting.push(data);
    this.#wake();
  }

  #ping(): void {
    if (this.#isAlive) {
      this.#isAlive = false;
      this.send(ping);
    } else {
      this.#end();
      this.#socket.close();
    }
  }

  readonly #end = (): void => {
    this.#isOver = true;
    clearInterval(this.#beat);
    this.#signal.removeEventListener("abort", this.close);
    this.#wake();
  };
}
