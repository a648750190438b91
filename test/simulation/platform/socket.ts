import type { IoContext } from "./io-context.ts";

/** A message, or null for the end of the connection. */
export type Frame = string | Uint8Array | null;

type Listener = (event: { readonly data: Frame; readonly code: number | undefined }) => void;

/** One end of a WebSocket, with the methods that the client, the Worker and a node use. */
export class SimulatedSocket {
  readyState: number = WebSocket.OPEN;
  /** The code that this end was closed with. */
  closed: number | null = null;
  /** Carries a frame to the other end. Whoever connects the ends sets it. */
  transmit: (frame: Frame) => void = () => {};
  /** The other end of its `WebSocketPair`. */
  peer: SimulatedSocket = this;
  #holder: IoContext | null = null;
  readonly #closeWithHolder = (): void => this.close();
  readonly #listeners: Record<string, Listener[]> = {};
  /** The frames that arrived before `accept`. */
  #early: Frame[] | null = [];
  #attachment: unknown = null;

  accept(): void {
    const early = this.#early ?? [];
    this.#early = null;
    for (const frame of early) this.receive(frame);
  }

  addEventListener(type: string, listener: Listener): void {
    this.#listeners[type] = [...(this.#listeners[type] ?? []), listener];
  }

  send(message: NonNullable<Frame>): void {
    if (this.readyState === WebSocket.OPEN) this.transmit(message);
  }

  close(code = 1005): void {
    if (this.readyState !== WebSocket.OPEN) return;
    this.readyState = WebSocket.CLOSING;
    this.closed = code;
    this.transmit(null);
  }

  /** Its frames become events of a Worker's request, and it ends with that request. Null is a client. */
  giveTo(holder: IoContext | null): void {
    this.#holder?.pending.delete(this.#closeWithHolder);
    this.#holder = holder;
    holder?.pending.add(this.#closeWithHolder);
  }

  arrive(frame: Frame): void {
    if (this.#holder === null) this.receive(frame);
    else this.#holder.event(() => this.receive(frame));
  }

  /** `code` is the close code, which only a test passes on. */
  receive(frame: Frame, code?: number): void {
    this.#early?.push(frame);
    if (this.#early !== null || this.readyState === WebSocket.CLOSED) return;
    if (frame === null) {
      this.close();
      this.readyState = WebSocket.CLOSED;
    }
    const type = frame === null ? "close" : "message";
    for (const listener of this.#listeners[type] ?? []) listener({ data: frame, code });
  }

  /** Accepts the socket, and passes all its frames to `take`. */
  pipeTo(take: (frame: Frame) => void): void {
    for (const type of ["message", "close"]) this.addEventListener(type, ({ data }) => take(data));
    this.accept();
  }

  serializeAttachment(value: unknown): void {
    this.#attachment = structuredClone(value);
  }

  deserializeAttachment(): unknown {
    return structuredClone(this.#attachment);
  }
}

export class SocketPair {
  readonly 0 = new SimulatedSocket();
  readonly 1 = Object.assign(new SimulatedSocket(), { peer: this[0] });
}

/** The socket of an upgrade. Returns null if the response is not one. */
export function socketIn({ webSocket }: { readonly webSocket: unknown }): SimulatedSocket | null {
  return webSocket instanceof SimulatedSocket ? webSocket : null;
}
