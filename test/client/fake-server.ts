import { vi } from "vitest";
import type { TimberlineOptions } from "../../src/client/options.ts";
import { pause } from "../../src/client/pause.ts";
import { PING } from "../../src/client/socket.ts";

const recordsOf = (from: number, next: number) =>
  Array.from({ length: Math.max(0, next - from) }, (_, i) => {
    const seq = from + i;
    return { seq, timestamp: 1, headers: {}, json: seq };
  });

/** The events of the records from `from` up to `next`, as the server sends them. */
export function eventsOf(from: number, next: number): string {
  const events = recordsOf(from, next).map(
    (record) => `id: ${record.seq + 1}\nevent: record\ndata: ${JSON.stringify(record)}\n\n`,
  );
  return `retry: 500\n\n${events.join("")}`;
}

/** A client's WebSocket whose other end is the test. */
export class FakeSocket extends EventTarget {
  readonly url: URL;
  readonly protocols: readonly string[];
  readonly sent: unknown[] = [];
  isClosed = false;
  /** How long the answer to a ping takes. Null if none comes. */
  pongMs: number | null = 0;

  constructor(url: string, protocols: readonly string[]) {
    super();
    this.url = new URL(url);
    this.protocols = protocols;
  }

  send(text: string): void {
    if (text !== PING) this.sent.push(JSON.parse(text));
    else if (this.pongMs !== null) setTimeout(() => this.say({ kind: "pong" }), this.pongMs);
  }

  close(): void {
    this.isClosed = true;
  }

  say(message: object): void {
    this.dispatchEvent(new MessageEvent("message", { data: JSON.stringify(message) }));
  }

  /** The reader has begun. */
  begin(): void {
    this.say({
      kind: "following",
      reader: 0,
      next: Number(this.url.searchParams.get("from")),
      credit: 65_536,
    });
  }

  sayRecords(from: number, next: number, bytes = 1): void {
    this.say({ kind: "records", reader: 0, records: recordsOf(from, next), next, log_tail: next, bytes });
  }

  lose(): void {
    this.dispatchEvent(new Event("close"));
  }
}

interface Asked {
  readonly url: URL;
  readonly headers: Headers;
  readonly signal: AbortSignal | null;
}

/** Serves one log inside of a test. Record N has the value N. */
export class FakeServer {
  tail = 0;
  isClosed = false;
  /** Records of a page, at most. */
  limit = 1_000;
  readonly requests: Asked[] = [];
  readonly sockets: FakeSocket[] = [];
  /** The next answers to requests for pages, instead of those of the log. */
  readonly answers: (Response | Error)[] = [];
  /** The answer to a request for events. */
  events: (asked: Asked) => Response | Promise<Response> = () =>
    new Response("no events here", { status: 502 });
  readonly options: TimberlineOptions;

  constructor(options: Partial<TimberlineOptions> = {}) {
    const { sockets } = this;
    class ClientSocket extends FakeSocket {
      constructor(url: string, protocols: readonly string[]) {
        super(url, protocols);
        sockets.push(this);
      }
    }
    this.options = {
      url: "https://log.test",
      fetch: (url, init) => this.#answer(url, init),
      WebSocket: ClientSocket as unknown as typeof WebSocket,
      ...options,
    };
  }

  /** The client's socket number `at`, once it has been opened. */
  async socket(at: number): Promise<FakeSocket> {
    return vi.waitFor(() => {
      const socket = this.sockets[at];
      if (socket === undefined) throw new Error(`only ${this.sockets.length} sockets`);
      return socket;
    }, 30_000);
  }

  async #answer(address: string, { headers, signal = null }: RequestInit): Promise<Response> {
    signal?.throwIfAborted();
    const asked = { url: new URL(address), headers: new Headers(headers), signal };
    this.requests.push(asked);
    if (asked.headers.get("Accept") === "text/event-stream") return this.events(asked);
    const answer = this.answers.shift();
    if (answer instanceof Error) throw answer;
    const { searchParams } = asked.url;
    const isPoll = searchParams.get("from") === String(this.tail) && !this.isClosed;
    if (isPoll) await pause(Number(searchParams.get("wait")), signal ?? undefined);
    return answer ?? this.#page(searchParams.get("from"));
  }

  #page(start: string | null): Response {
    const asked =
      start === "tail" ? this.tail : Number(start === "earliest" || start === "snapshot" ? 0 : start);
    const from = asked < 0 ? Math.max(0, this.tail + asked) : asked;
    if (from > this.tail) return problem("beyond-tail", 416, { tail: this.tail });
    const next = Math.min(this.tail, from + this.limit);
    const complete = next === this.tail;
    const closed = this.isClosed && complete;
    return Response.json({ records: recordsOf(from, next), next, tail: this.tail, complete, closed });
  }
}

/** The answer of the API for a problem. */
export function problem(kind: string, status: number, members: object = {}): Response {
  return Response.json(
    { type: `/problems/${kind}`, title: "", status, detail: "why", ...members },
    { status },
  );
}
