import { vi } from "vitest";
import type { TimberlineOptions } from "../../../src/client/options.ts";
import { pause } from "../../../src/client/pause.ts";
import { type FakeSocket, fakeWebSocket, recordsOf } from "./fake-socket.ts";

/** The events of the records from `from` up to `next`, as the server sends them. */
export function eventsOf(from: number, next: number): string {
  const events = recordsOf(from, next).map(
    (record) => `id: ${record.seq + 1}\nevent: record\ndata: ${JSON.stringify(record)}\n\n`,
  );
  return `retry: 500\n\n${events.join("")}`;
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
    this.options = {
      url: "https://log.test",
      fetch: (url, init) => this.#answer(url, init),
      WebSocket: fakeWebSocket((socket) => this.accept(socket)),
      ...options,
    };
  }

  accept(socket: FakeSocket): void {
    this.sockets.push(socket);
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
