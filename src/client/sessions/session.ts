// One open session (docs/reference/protocols.md), shared by any number of producers and live readers.
// The node closes a session that exceeds its limits, so all their requests go through one queue.

import { parseWithRecords, type WireRecord } from "../codec.ts";
import { type Problem, parseProblem } from "../errors.ts";
import type { Socket } from "./socket.ts";

/** The node's first message. */
export interface Welcome {
  readonly slots: { readonly from: number; readonly until: number };
  readonly requests_max: number;
  readonly characters_max: number;
  readonly message_characters_max: number;
  readonly readers_max: number;
  readonly credit_max: number;
}

/** Any later message. Its `kind` decides which fields it has. */
export interface NodeMessage {
  readonly kind: string;
  readonly id?: number;
  readonly reader: number;
  readonly records: readonly WireRecord[];
  readonly next: number;
  readonly epoch?: number;
  readonly log_tail: number;
  readonly bytes: number;
  readonly ttl_s?: number;
  readonly problem?: unknown;
}

export interface SessionRequest {
  /** The `id` or `reader` in `text`. */
  readonly id: number;
  readonly log: string;
  readonly text: string;
  /** Is never called if the session ends first. */
  readonly onAnswer: (answer: NodeMessage, problem: Problem | null) => void;
}

const answerKinds = ["appended", "following", "following-state", "unfollowed", "error"];

/** The limit on characters in flight. More would not be faster, and other clients need room too. */
export const WINDOW_LENGTH = 2_097_152;

export class SharedSession {
  readonly welcome: Welcome;
  /** Gets the messages that are no answers. */
  readers = { count: 0, receive(_message: NodeMessage, _text: string): void {} };
  /** The logs that need another session, because they have moved or this session's token lacks a right. */
  readonly refusedLogs = new Set<string>();
  readonly #socket: Socket;
  readonly #end = new AbortController();
  readonly ended = this.#end.signal;
  readonly #queued = new Set<SessionRequest>();
  readonly #inFlight = new Map<number, SessionRequest>();
  #lengthInFlight = 0;
  #lastId = 0;

  constructor(socket: Socket, welcome: Welcome) {
    this.welcome = welcome;
    this.#socket = socket;
    socket.load = () => ({
      hasReaders: this.readers.count > 0,
      oldestRequest: this.#inFlight.values().next().value,
      lengthInFlight: this.#lengthInFlight,
    });
    this.#listen().then(this.close, this.close);
  }

  /** Ids have 32 bits and are never reused, so a late message can't reach the wrong append or reader. */
  newId(): number {
    this.#lastId += 1;
    if (this.#lastId === 0xffff_ffff) queueMicrotask(this.close);
    return this.#lastId;
  }

  request(request: SessionRequest): void {
    this.#queued.add(request);
    this.#flush();
  }

  /** Takes a request out of the queue. Returns false if it was sent already. */
  withdraw(request: SessionRequest): boolean {
    return this.#queued.delete(request);
  }

  grant(reader: number, bytes: number): void {
    this.#socket.send(JSON.stringify({ kind: "credit", reader, bytes }));
  }

  readonly close = (): void => {
    this.#socket.close();
    this.#end.abort();
  };

  #flush(): void {
    const { requests_max, characters_max } = this.welcome;
    for (const request of this.#queued) {
      const { size } = this.#inFlight;
      const length = this.#lengthInFlight + request.text.length;
      if (size >= requests_max || (size > 0 && length > Math.min(WINDOW_LENGTH, characters_max))) return;
      this.#queued.delete(request);
      this.#inFlight.set(request.id, request);
      this.#lengthInFlight = length;
      this.#socket.send(request.text);
    }
  }

  async #listen(): Promise<void> {
    for (let text = await this.#socket.next(); text !== null; text = await this.#socket.next()) {
      const message = parseWithRecords<NodeMessage>(text);
      if (answerKinds.includes(message.kind)) this.#answered(message);
      else this.readers.receive(message, text);
    }
  }

  #answered(answer: NodeMessage): void {
    const request = this.#inFlight.get(answer.id ?? answer.reader);
    if (request === undefined) return;
    this.#inFlight.delete(request.id);
    this.#lengthInFlight -= request.text.length;
    const problem = parseProblem(answer.problem, Object(answer.problem).status);
    if (problem?.kind === "moved" || problem?.kind === "forbidden") this.refusedLogs.add(request.log);
    request.onAnswer(answer, problem);
    // A node that is cut off from its peers still answers pings. The next session may reach another node.
    if (problem?.kind === "no-leader") this.close();
    else this.#flush();
  }
}
