import type { TimberlineOptions } from "../../../src/client/options.ts";
import { Timberline } from "../../../src/client/timberline.ts";
import { ProblemError, problemBody, problemResponse } from "../../../src/protocol/http/problem.ts";
import type { ProblemName } from "../../../src/protocol/http/problem-table.ts";
import { type Append, FakeLog } from "./fake-log.ts";
import { type FakeSocket, fakeWebSocket, welcome } from "./fake-socket.ts";

/**
 * What becomes of an append. `fine`: it is carried out and answered. A problem: it is refused. Otherwise its
 * connection is lost, with everything that comes after it: `unanswered`, it was carried out before; `lost`,
 * it was not; `late`, it is later, as if the network had held it back; `silent`, it was not, and the client
 * does not learn that the connection is lost.
 */
export type Luck = "fine" | ProblemName | "unanswered" | "lost" | "late" | "silent";

/** How many appends overtake those that are late. */
const delay = 4;

/** A server with one log, over HTTP and over sessions. */
export class UnluckyServer {
  readonly log = new FakeLog();
  /** The luck of the next appends; all after them are fine. */
  luck: Luck[] = [];
  /** All appends that arrived, and how. */
  readonly arrived: (Append & { readonly way: "session" | "http" })[] = [];
  /** The addresses of all sessions. */
  readonly opened: string[] = [];
  /** Appends of a session that had no answer yet, at most. */
  inFlightMax = 0;
  #late: { readonly append: Append; readonly at: number }[] = [];

  /** A client of it. */
  connect(options: Partial<TimberlineOptions> = {}): Timberline {
    return new Timberline({
      url: "https://log.test",
      fetch: (url, init) => this.#fetch(new URL(url), init),
      WebSocket: fakeWebSocket((socket) => this.#accept(socket)),
      ...options,
    });
  }

  /**
   * Takes an append from a connection. Returns null if the connection is lost. Throws the problem of a
   * refusal.
   */
  take(append: Append, line: Line): ReturnType<FakeLog["append"]> | null {
    this.arrived.push({ ...append, way: line.way });
    this.#carryOutLate(this.arrived.length);
    if (line.end === null) {
      const luck = this.luck.shift() ?? "fine";
      if (luck === "fine") return this.log.append(append);
      if (luck === "unanswered") this.#carryOut(append);
      else if (luck !== "lost" && luck !== "late" && luck !== "silent")
        throw new ProblemError(luck, "as planned");
      line.end = luck === "unanswered" ? "lost" : luck;
    }
    if (line.end === "late") this.#late.push({ append, at: this.arrived.length + delay });
    return null;
  }

  /** Nothing is on its way any more. */
  settle(): void {
    this.#carryOutLate(Number.POSITIVE_INFINITY);
  }

  #carryOutLate(now: number): void {
    const due = this.#late.filter(({ at }) => at <= now);
    this.#late = this.#late.filter(({ at }) => at > now);
    for (const { append } of due) this.#carryOut(append);
  }

  /** Nobody hears the answer. */
  #carryOut(append: Append): void {
    try {
      this.log.append(append);
    } catch (error) {
      if (!(error instanceof ProblemError)) throw error;
    }
  }

  #accept(socket: FakeSocket): void {
    const line: Line = { way: "session", end: null };
    let inFlight = 0;
    this.opened.push(socket.url.href);
    setTimeout(() => socket.say(welcome), 1);
    socket.onMessage = (append) => {
      this.inFlightMax = Math.max(this.inFlightMax, ++inFlight);
      setTimeout(() => {
        inFlight -= 1;
        this.#answer(socket, line, append);
      }, 1);
    };
  }

  #answer(socket: FakeSocket, line: Line, append: Append & { readonly id: number }): void {
    try {
      const answer = this.take(append, line);
      if (answer !== null) socket.say({ kind: "appended", id: append.id, ...answer });
      else if (line.end !== "silent") setTimeout(() => socket.lose(), 1);
    } catch (error) {
      if (!(error instanceof ProblemError)) throw error;
      socket.say({ kind: "error", id: append.id, problem: problemBody(error) });
    }
  }

  async #fetch({ searchParams }: URL, { headers, body, signal }: RequestInit): Promise<Response> {
    await new Promise((resolve) => setTimeout(resolve, 1));
    signal?.throwIfAborted();
    const sent = new Headers(headers);
    const [id, epoch, seq, nonce] = ["Id", "Epoch", "Seq", "Nonce"].map(
      (name) => sent.get(`Producer-${name}`) ?? "",
    );
    const [expected, token] = ["expected_seq", "fencing_token"].map((name) => searchParams.get(name));
    const append: Append = {
      producer: {
        id: String(id),
        epoch: Number(epoch),
        seq: Number(seq),
        ...(nonce && { nonce: Number(nonce) }),
      },
      records: JSON.parse(String(body)).records,
      ...(expected == null ? {} : { expected_seq: Number(expected) }),
      ...(token == null ? {} : { fencing_token: token }),
      ...(searchParams.get("close") === "true" ? { close: true } : {}),
    };
    try {
      const answer = this.take(append, { way: "http", end: null });
      if (answer === null) throw new TypeError("the connection is lost");
      return Response.json(answer);
    } catch (error) {
      if (error instanceof ProblemError) return problemResponse(error);
      throw error;
    }
  }
}

/** A connection. */
interface Line {
  readonly way: "session" | "http";
  /** What becomes of all that still comes over it. */
  end: "lost" | "late" | "silent" | null;
}
