import { PING } from "../../../src/client/sessions/socket.ts";
import type { Said } from "../../support/conversation.ts";

export const welcome = {
  kind: "welcome",
  slots: { from: 0, until: 65_536 },
  requests_max: 8,
  characters_max: 1_000_000,
  message_characters_max: 100_000,
  readers_max: 256,
  credit_max: 2_097_152,
};

/** A client's WebSocket whose other end is the test. */
export class FakeSocket extends EventTarget {
  readonly url: URL;
  readonly protocols: readonly string[];
  readonly sent: Said[] = [];
  isClosed = false;
  /** How long the answer to a ping takes. Null if none comes. */
  pongMs: number | null = 0;
  onMessage: (message: Said) => void = () => {};

  constructor(url: string, protocols: readonly string[]) {
    super();
    this.url = new URL(url);
    this.protocols = protocols;
  }

  send(text: string): void {
    if (text !== PING) {
      this.sent.push(JSON.parse(text));
      this.onMessage(JSON.parse(text));
    } else if (this.pongMs !== null) setTimeout(() => this.say({ kind: "pong" }), this.pongMs);
  }

  close(): void {
    this.isClosed = true;
  }

  say(message: object): void {
    this.dispatchEvent(new MessageEvent("message", { data: JSON.stringify(message) }));
  }

  /** Welcomes the client, and confirms its first reader. Returns where that begins. */
  async begin(): Promise<number> {
    const { promise, resolve } = Promise.withResolvers<Said>();
    this.onMessage = resolve;
    this.say(welcome);
    const { reader, from } = await promise;
    this.say({ kind: "following", reader, log_tail: from });
    return from;
  }

  sayRecords(from: number, next: number, more: object = {}): void {
    this.say({
      kind: "records",
      reader: 1,
      records: recordsOf(from, next),
      next,
      log_tail: next,
      bytes: 1,
      ...more,
    });
  }

  lose(): void {
    this.isClosed = true;
    this.dispatchEvent(new Event("close"));
  }
}

/** A WebSocket class for a client's options. */
export function fakeWebSocket(onNew: (socket: FakeSocket) => void): typeof WebSocket {
  return class extends FakeSocket {
    constructor(url: string, protocols: readonly string[]) {
      super(url, protocols);
      onNew(this);
    }
  } as unknown as typeof WebSocket;
}

export const recordsOf = (from: number, next: number) =>
  Array.from({ length: Math.max(0, next - from) }, (_, i) => {
    const seq = from + i;
    return { seq, timestamp: 1, headers: {}, json: seq };
  });
