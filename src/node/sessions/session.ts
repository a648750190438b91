import { lowered } from "../../core/soft-invariant.ts";
import { allows, assertAllowed } from "../../protocol/auth/grant.ts";
import { internalProblem, ProblemError, problemBody } from "../../protocol/http/problem.ts";
import { appendedJson } from "../../protocol/records/schemas.ts";
import {
  type AppendMessage,
  type FollowMessage,
  parseMessage,
  type RequestMessage,
  subjectOf,
} from "../../protocol/sessions/input.ts";
import {
  encodeServerMessage,
  followingText,
  formats,
  PONG_TEXT,
  type ReaderFormat,
  WELCOME_TEXT,
} from "../../protocol/sessions/messages.ts";
import type { ServerMessage } from "../../protocol/sessions/output.ts";
import {
  closeCodes,
  type ReaderEnd,
  readerOf,
  type SessionState,
  type SocketContext,
  sessionLimits,
} from "../../protocol/sessions/protocol.ts";
import { costMs, type PermitPool } from "../../protocol/transport/rate-limiter.ts";
import { failureProblem } from "../../routing/attempts.ts";
import type { FanOut } from "../reading/fan-out.ts";
import { AppendQueue, appendInOrder } from "./appends.ts";
import { type AskableNode, askedFor, openReader, type ShardNode } from "./ask.ts";
import { type ReaderSession, type SessionReader, SessionReaders } from "./live-readers.ts";
import type { UnreadLimit } from "./unread.ts";

/** A socket, as a session uses it. What is sent to a lost socket is lost. */
export interface Wire {
  send(message: string | Uint8Array): void;
  close(code: number, reason: string): void;
  /** Stores what the session needs after the object has lost its memory. */
  save(state: SessionState): void;
}

/** The node of a session. */
export interface SessionNode extends ShardNode {
  readonly fanOut: FanOut;
  /** How long the last call with appends took. */
  readonly lastCall: { ms: number };
  /** Bounds the live readers of all of the node's sessions. */
  readonly readerPermits: PermitPool;
  /** Bounds the characters of the appends that all of its sessions have in flight. */
  readonly appendPermits: PermitPool;
  readonly unread: UnreadLimit;
  /** As `RateLimiter.charge`. */
  charge(tenant: string, ms: number): void;
  /** Writes a line to the Worker's log. */
  log(line: object): void;
  /** Runs work that is not part of an event of the node. */
  guard(run: () => void): void;
}

/** The result of a request, and the function that tells its client. */
interface PendingReply {
  /** The kind of the answer, or the name of the problem. */
  readonly outcome: string;
  /** The first record that was appended, or is sent. */
  readonly seq?: number;
  readonly give: () => void;
}

/**
 * One connection: it appends to many logs and follows many. Requests are answered in their order, and records
 * of live readers come between the answers. Only its live readers outlive the memory of the object. Nothing
 * else needs to, because an object with work in progress keeps its memory.
 */
export class Session implements ReaderSession {
  /** The tenant towards whose limits the session counts. */
  readonly tenant: string;
  /** When the session's token expires, ms since the epoch. */
  readonly expiresAt: number;
  readonly isWatch: boolean;
  readonly format: ReaderFormat;
  readonly #wire: Wire;
  readonly #node: SessionNode;
  readonly #asked: AskableNode;
  readonly #fixed: SocketContext;
  readonly #readers: SessionReaders;
  readonly #appends: AppendQueue;
  /** The most characters of a message. Only appends are long. */
  readonly #longest: number;
  readonly #resume = (): void => this.#readers.resume();
  /** Resolves when all requests so far are answered. */
  #answered = Promise.resolve();
  /** The requests without an answer yet, and the characters of their messages. */
  #requests = 0;
  #characters = 0;
  #isOver = false;

  /** Resumes from a saved state. */
  constructor(wire: Wire, node: SessionNode, { readers, ...fixed }: SessionState) {
    this.#wire = wire;
    this.#node = node;
    this.#fixed = fixed;
    const { grant, kind, tenant = "" } = fixed;
    this.tenant = tenant;
    this.expiresAt = grant.expiresAt ?? Number.POSITIVE_INFINITY;
    this.isWatch = kind === "watch";
    const mayAppend = allows(grant, "append", grant.prefix);
    this.#longest = mayAppend ? sessionLimits.messageCharacters : sessionLimits.shortCharacters;
    this.#asked = askedFor(node, fixed);
    this.#appends = new AppendQueue(this.#asked, node.lastCall);
    this.format = formats[kind];
    this.#readers = new SessionReaders(node.fanOut, node.readerPermits, this);
    for (const { id, ...position } of readers) this.#readers.begin(id, position);
  }

  /** Sends the first message of a new session. */
  begin(): void {
    this.save();
    if (this.#fixed.kind === "session") this.#wire.send(WELCOME_TEXT);
    const [only] = this.#readers.saved();
    if (only === undefined) return;
    if (this.#fixed.kind === "follow") this.#wire.send(followingText(only.id, only));
    const { caughtUp } = this.format;
    if (caughtUp !== undefined && only.catchUpTo === undefined) this.#wire.send(caughtUp(only.next));
  }

  message(data: string | ArrayBuffer): void {
    if (this.#isOver || this.hasExpired()) return;
    if (typeof data !== "string") this.close(closeCodes.unsupported, "messages are text");
    else if (data.length > this.#longest) this.close(closeCodes.tooBig, "the message is too long");
    else this.#read(data);
  }

  /** The connection is lost, or was closed. */
  gone(): void {
    this.#isOver = true;
    this.#appends.end();
    this.#readers.endAll();
    this.#node.unread.stopWaiting(this.tenant, this.#resume);
  }

  close(code: number, reason: string): void {
    if (this.#isOver) return;
    this.gone();
    this.#wire.close(code, reason);
  }

  deliver(message: string | Uint8Array): void {
    if (this.#isOver || this.hasExpired()) return;
    if (this.#node.unread.hasRoomForAnswers(readerOf(this.#fixed))) this.#wire.send(message);
    else this.close(closeCodes.overloaded, "the tenant does not read what it is sent");
  }

  askForRoom(): boolean {
    const { unread } = this.#node;
    if (unread.hasRoomForRecords(readerOf(this.#fixed))) return true;
    unread.wait(this.tenant, this.#resume);
    return false;
  }

  save(): void {
    if (this.#isOver) return;
    this.#wire.save({ ...this.#fixed, readers: this.#readers.saved() });
  }

  /** If the only live reader of a socket ends, the socket is closed. */
  ended(reader: SessionReader, why: ReaderEnd): void {
    this.#readers.end(reader.id);
    this.save();
    if (this.#fixed.kind !== "session") this.close(closeCodes[why.kind], why.kind);
  }

  #read(text: string): void {
    const message = parseMessage(text, (values) => this.#node.charge(this.tenant, values * costMs.value));
    if (message === null) this.close(closeCodes.malformed, "the message does not belong to the protocol");
    else if (message.kind === "ping") this.deliver(PONG_TEXT);
    else if (message.kind !== "credit") this.#request(message, text.length);
    else if (!this.#readers.grant(message.reader, message.bytes))
      this.close(closeCodes.policy, "more credit than a session may have");
  }

  #request(message: RequestMessage, characters: number): void {
    const isTooMuch = this.#characters + characters > sessionLimits.characters;
    if (isTooMuch || this.#requests >= sessionLimits.requests) {
      this.close(closeCodes.policy, "too many requests are in flight");
      return;
    }
    this.#requests += 1;
    this.#characters += characters;
    this.#answered = this.#giveAfter(this.#answered, this.#answerTo(message, characters), characters);
  }

  /**
   * Sends an answer when its turn comes. That is outside of the event that caused it, so it needs a guard.
   */
  async #giveAfter(earlier: Promise<void>, answer: Promise<() => void>, characters: number): Promise<void> {
    const give = await answer;
    await earlier;
    this.#requests = lowered(this.#requests, 1, "the requests of a session");
    this.#characters = lowered(this.#characters, characters, "the queued characters of a session");
    this.#node.guard(() => this.#isOver || give());
  }

  /** Serves a request, and returns the function that sends its result or its problem. Never rejects. */
  async #answerTo(message: RequestMessage, characters: number): Promise<() => void> {
    const { prefix, traceparent } = this.#fixed;
    const beganAt = this.#node.now();
    const { give, ...result } = await this.#serve(message, characters).catch(
      (error: unknown): PendingReply => {
        const problem = error instanceof ProblemError ? error : internalProblem(error);
        const said = { kind: "error", ...subjectOf(message), problem: problemBody(problem, prefix) } as const;
        return { outcome: problem.kind, give: this.#saying(said) };
      },
    );
    const line = traceparent && requestLine(traceparent, message);
    if (line) this.#node.log({ ...line, ...result, duration_ms: this.#node.now() - beganAt });
    return give;
  }

  /**
   * Makes the function that sends an answer. The answer may wait long, and a closure in the scope of its
   * request would keep the request's records in memory.
   */
  #saying(message: ServerMessage): () => void {
    const text = encodeServerMessage(message);
    return () => this.deliver(text);
  }

  async #serve(message: RequestMessage, characters: number): Promise<PendingReply> {
    switch (message.kind) {
      case "append":
        return this.#append(message, characters);
      case "follow":
        return this.#follow(message);
      case "unfollow":
        return { outcome: "unfollowed", give: () => this.#unfollow(message.reader) };
      case "invalid":
        throw message.problem;
    }
  }

  async #append(message: AppendMessage, characters: number): Promise<PendingReply> {
    const { grant, cluster } = this.#fixed;
    assertAllowed(grant, "append", message.log);
    const { appendPermits } = this.#node;
    if (!appendPermits.hasRoom(this.tenant, characters)) throw failureProblem("too-many-requests", cluster);
    appendPermits.take(this.tenant, characters);
    try {
      const appended = await appendInOrder(this.#appends, message, cluster);
      const give = this.#saying({ kind: "appended", id: message.id, ...appendedJson(appended) });
      return { outcome: "appended", seq: appended.start, give };
    } finally {
      appendPermits.giveBack(this.tenant, characters);
    }
  }

  async #follow(message: FollowMessage): Promise<PendingReply> {
    const { grant, cluster } = this.#fixed;
    const { reader: id, log, credit } = message;
    assertAllowed(grant, "read", log);
    const found = await this.#readers.reserve(id, credit, () => openReader(this.#asked, message, cluster));
    const give = (): void => {
      this.deliver(followingText(id, this.#readers.begin(id, found)));
      this.save();
    };
    return { outcome: "following", seq: found.next, give };
  }

  #unfollow(id: number): void {
    this.#readers.end(id);
    this.save();
    this.deliver(encodeServerMessage({ kind: "unfollowed", reader: id }));
  }

  /** Whether the token has expired. If so, this closes the session. */
  hasExpired(): boolean {
    if (this.#node.now() < this.expiresAt) return false;
    this.close(closeCodes.policy, "the token has expired");
    return true;
  }
}

/** The start of the log line for a request of a session, in the form of `servedLine`. */
function requestLine(traceparent: string, message: RequestMessage): object {
  const [, trace_id, request_id] = traceparent.split("-");
  const log = "log" in message ? message.log : undefined;
  return { kind: "served", trace_id, request_id, request: message.kind, ...subjectOf(message), log };
}
