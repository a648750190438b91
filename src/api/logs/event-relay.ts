import { type Payer, readTooLate, UnreadBytes } from "../../http/payer.ts";
import { ONLY_TAIL, TAIL_CREDIT } from "../../sessions/protocol.ts";

/** How long a stream is silent before it sends a sign of life, ms; at most twice as long. */
export const SILENCE_MS = 15_000;

const reconnectAfterMs = 500;
const utf8 = new TextEncoder();

/** The socket of a node, as its client uses it. */
export type NodeSocket = Pick<WebSocket, "accept" | "addEventListener" | "binaryType" | "send" | "close">;

/** Repeated work while a stream lasts. */
export interface Beat {
  readonly everyMs: number;
  readonly run: () => void;
}

/**
 * Server-sent events (HTML Standard §9.2): passes on the events that a node has made, as fast as the reader takes them.
 * The credit of the node's tail and one more batch bound what waits here. The stream ends with the tail, after `lastsMs` (null:
 * never), and if `payer` has no room for more. A new request then learns the reason, or continues at another node.
 */
export function eventStream(
  socket: NodeSocket,
  silenceMs: number,
  beats: readonly Beat[] = [],
  lastsMs: number | null = null,
  payer?: Payer,
): ReadableStream<Uint8Array> {
  const relay = new EventRelay(socket, silenceMs, beats, payer);
  if (lastsMs !== null) relay.endAfter(lastsMs);
  return new ReadableStream<Uint8Array>(relay, { highWaterMark: 0 });
}

class EventRelay implements UnderlyingSource<Uint8Array> {
  readonly #socket: NodeSocket;
  readonly #timers: ReturnType<typeof setInterval>[];
  readonly #waiting: UnreadBytes;
  #isSilent = false;
  #isOver = false;
  #wake: () => void = () => {};
  /** Credit of the tail that was used and not given back yet, bytes. */
  #taken = 0;

  constructor(socket: NodeSocket, silenceMs: number, beats: readonly Beat[], payer: Payer | undefined) {
    this.#socket = socket;
    this.#waiting = new UnreadBytes(payer);
    this.#waiting.add(utf8.encode(`retry: ${reconnectAfterMs}\n\n`));
    const all = [...beats, { everyMs: silenceMs, run: () => this.#breakSilence() }];
    this.#timers = all.map(({ everyMs, run }) => setInterval(run, everyMs));
    socket.binaryType = "arraybuffer";
    socket.addEventListener("message", ({ data }) => this.#take(new Uint8Array(data as ArrayBuffer)));
    socket.addEventListener("close", () => this.#end());
    socket.addEventListener("error", () => this.#end());
    socket.accept();
  }

  async pull(controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> {
    while (this.#waiting.isRead && !this.#isOver) await this.#news();
    if (this.#waiting.isDropped) {
      this.#hangUp();
      throw readTooLate();
    }
    this.#waiting.giveTo(controller);
    if (!this.#waiting.isRead) return;
    if (this.#isOver) controller.close();
    else this.#giveBack();
  }

  endAfter(ms: number): void {
    this.#timers.push(setTimeout(() => this.#hangUp(), ms));
  }

  /** The reader is gone. */
  cancel(): void {
    this.#waiting.close();
    this.#hangUp();
  }

  #hangUp(): void {
    this.#end();
    this.#socket.close(1000);
  }

  #news(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
    });
  }

  #take(chunk: Uint8Array): void {
    if (this.#isOver) return;
    if (!this.#waiting.add(chunk)) {
      this.#hangUp();
      return;
    }
    this.#taken += chunk.length;
    this.#isSilent = false;
    this.#wake();
  }

  #giveBack(): void {
    if (this.#taken < TAIL_CREDIT / 2) return;
    this.#socket.send(JSON.stringify({ kind: "credit", tail: ONLY_TAIL, bytes: this.#taken }));
    this.#taken = 0;
  }

  /** A reader that does not read needs no sign of life. */
  #breakSilence(): void {
    if (this.#isSilent && this.#waiting.isRead) this.#waiting.add(utf8.encode(": nothing yet\n\n"));
    this.#isSilent = true;
    this.#wake();
  }

  #end(): void {
    this.#isOver = true;
    for (const timer of this.#timers) clearInterval(timer);
    this.#wake();
  }
}
