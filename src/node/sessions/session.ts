/**
 * A session is one WebSocket connection, over which a client can append to many logs and follow many logs.
 *
 * Invariants:
 * - Requests run concurrently. Appends are answered in the order in which they arrived, and so are the
 *   requests about one reader. So a reader that waits for the archive delays no other answer.
 * - Every change to a live reader is saved with the socket, so readers survive hibernation. Requests need no
 *   saving, because an object with work in progress does not hibernate.
 * - Once the token has expired, no message is accepted and no record or answer is delivered.
 */

import { checkedSubtract } from "../../base/soft-invariant.ts";
import type { PermitPool } from "../../isolate/permit-pool.ts";
import { costMs } from "../../isolate/rate-limiter.ts";
import type { Sender } from "../../isolate/sender.ts";
import { allows, assertAllowed } from "../../protocol/auth/grant.ts";
import { internalProblem, ProblemError, problemBody } from "../../protocol/http/problem.ts";
import { appendedJson } from "../../protocol/records/appended.ts";
import {
  type AppendMessage,
  type FollowMessage,
  type FollowStateMessage,
  parseMessage,
  type RequestMessage,
  replySubjectOf,
} from "../../protocol/sessions/input.ts";
import {
  encodeServerMessage,
  PONG_TEXT,
  type ReaderFormat,
  readerFormats,
  welcomeText,
} from "../../protocol/sessions/messages.ts";
import type { ServerMessage } from "../../protocol/sessions/output.ts";
import {
  chargedTenantOf,
  chargedUserOf,
  closeCodes,
  type ReaderEnd,
  type SessionState,
  type SocketContext,
  sessionLimits,
} from "../../protocol/sessions/protocol.ts";
import { failureProblem } from "../../routing/attempts.ts";
import type { FanOut } from "../reading/fan-out.ts";
import { AppendQueue, appendInOrder } from "./appends.ts";
import { type AskableNode, openReader, openStateReader, type ShardNode, scopeToSession } from "./ask.ts";
import { type ReaderSession, type SessionReader, SessionReaders } from "./live-readers.ts";
import type { UnreadLimit } from "./unread.ts";

/** The part of a socket that a session uses. Messages to a closed socket are silently dropped. */
export interface SessionSocket {
  send(message: string | Uint8Array): void;
  close(code: number, reason: string): void;
  /** Stores what the session needs to resume after hibernation. */
  save(state: SessionState): void;
}

/** What a session needs from its node. */
export interface SessionNode extends ShardNode {
  readonly fanOut: FanOut;
  /** How long the last request with appends took. */
  readonly lastRequest: { ms: number };
  /** Limits the number of live readers across all sessions. */
  readonly readerPermits: PermitPool;
  /** Limits the size of the appends in flight across all sessions, in characters. */
  readonly appendPermits: PermitPool;
  readonly unread: UnreadLimit;
  /** See `RateLimiter.charge`. */
  charge(sender: Sender, ms: number): void;
  /** Writes a line to the Worker's log. */
  log(line: object): void;
  /** Runs code as an event of the node. Code that resumes after an `await` must enter the node this way. */
  guard(run: () => void): void;
}

/** The result of a request, and the function that sends it to the client. */
interface PendingReply {
  /** The kind of the answer, or the name of the problem. */
  readonly outcome: string;
  /** The first record that was appended, or that the new reader will get. */
  readonly seq?: number;
  readonly send: () => void;
}

export class Session implements ReaderSession {
  /** The tenant whose limits apply to this session. */
  readonly tenant: string;
  /** When the session's token expires, in ms since the epoch. */
  readonly expiresAt: number;
  /** Whether the socket only notifies the Worker that a log has changed: see `SocketKind`. */
  readonly isWatch: boolean;
  readonly format: ReaderFormat;
  readonly context: SocketContext;
  readonly #user: string | undefined;
  readonly #wire: SessionSocket;
  readonly #node: SessionNode;
  readonly #asked: AskableNode;
  readonly #readers: SessionReaders;
  readonly #appends: AppendQueue;
  /** The longest message that is accepted. Only a session that may append needs long ones. */
  readonly #messageLengthMax: number;
  readonly #resume = (): void => this.#readers.resume();
  /** Resolves when all appends so far are answered, or all requests about the reader with this id. */
  readonly #answered = new Map<number | "appends", Promise<void>>();
  /** The number of unanswered requests, and the total length of their messages. */
  #requests = 0;
  #characters = 0;
  #isOver = false;

  /** Creates a session from its initial state, or from the state that was saved before hibernation. */
  constructor(wire: SessionSocket, node: SessionNode, { readers, ...context }: SessionState) {
    this.#wire = wire;
    this.#node = node;
    this.context = context;
    const { grant, kind, tenant = "" } = context;
    this.tenant = tenant;
    this.#user = chargedUserOf(context);
    this.expiresAt = grant.expiresAt ?? Number.POSITIVE_INFINITY;
    this.isWatch = kind === "watch";
    const mayAppend = allows(grant, "append", grant.prefix);
    this.#messageLengthMax = mayAppend ? sessionLimits.messageCharacters : sessionLimits.shortCharacters;
    this.#asked = scopeToSession(node, context);
    this.#appends = new AppendQueue(this.#asked, node.lastRequest);
    this.format = readerFormats[kind];
    this.#readers = new SessionReaders(node.fanOut, node.readerPermits, this);
    for (const { id, ...position } of readers) this.#readers.begin(id, position);
  }

  /** Sends the first message of a new session. */
  begin(): void {
    this.save();
    if (this.context.kind === "session")
      this.#wire.send(welcomeText(this.#node.slots, this.#messageLengthMax));
    const [only] = this.#readers.saved();
    if (only === undefined) return;
    const { caughtUp } = this.format;
    // A reader without `catchUpTo` has no backlog, so it is caught up from the start.
    if (caughtUp !== undefined && only.catchUpTo === undefined) this.#wire.send(caughtUp(only.next));
  }

  message(data: string | ArrayBuffer): void {
    if (this.#isOver || this.hasExpired()) return;
    if (typeof data !== "string") this.close(closeCodes.unsupported, "messages must be text");
    else if (data.length > this.#messageLengthMax) this.close(closeCodes.tooBig, "the message is too long");
    else this.#read(data);
  }

  /** Releases everything that the session holds, once its connection is closed or lost. */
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
    if (this.#node.unread.hasRoomForAnswers(chargedTenantOf(this.context), this.#user))
      this.#wire.send(message);
    else this.close(closeCodes.overloaded, "the user or the tenant has too many unread messages");
  }

  askForRoom(): boolean {
    const { unread } = this.#node;
    if (unread.hasRoomForRecords(chargedTenantOf(this.context), this.#user)) return true;
    unread.wait(this.tenant, this.#resume, this.#user);
    return false;
  }

  save(): void {
    if (this.#isOver) return;
    this.#wire.save({ ...this.context, readers: this.#readers.saved() });
  }

  /** Removes a reader that has ended. A socket that was opened for just this reader is closed with it. */
  ended(reader: SessionReader, why: ReaderEnd): void {
    this.#readers.end(reader.id);
    this.save();
    if (this.context.kind !== "session") this.close(closeCodes.normal, why.kind);
  }

  #read(text: string): void {
    const message = parseMessage(text, (values) => this.#node.charge(this.context, values * costMs.value));
    if (message === null) this.close(closeCodes.malformed, "the message is malformed");
    else if (message.kind === "ping") this.deliver(PONG_TEXT);
    else if (message.kind !== "credit") this.#request(message, text.length);
    else if (!this.#readers.grant(message.reader, message.bytes))
      this.close(closeCodes.policy, "the session has too much credit");
  }

  #request(message: RequestMessage, characters: number): void {
    const isTooMuch = this.#characters + characters > sessionLimits.characters;
    if (isTooMuch || this.#requests >= sessionLimits.requests) {
      this.close(closeCodes.policy, "too many requests are in flight");
      return;
    }
    this.#requests += 1;
    this.#characters += characters;
    const queue = "id" in message ? "appends" : message.reader;
    this.#enqueue(queue, this.#answerTo(message, characters), characters);
  }

  #enqueue(queue: number | "appends", answer: Promise<() => void>, characters: number): void {
    const sent = this.#sendAfter(this.#answered.get(queue), answer, characters).then(() => {
      if (this.#answered.get(queue) === sent) this.#answered.delete(queue);
    });
    this.#answered.set(queue, sent);
  }

  /** Sends an answer after all earlier ones. The event that caused it is over by then, hence the guard. */
  async #sendAfter(
    earlier: Promise<void> | undefined,
    answer: Promise<() => void>,
    characters: number,
  ): Promise<void> {
    const send = await answer;
    await earlier;
    this.#requests = checkedSubtract(this.#requests, 1, "the requests of a session");
    this.#characters = checkedSubtract(this.#characters, characters, "the queued characters of a session");
    this.#node.guard(() => this.#isOver || send());
  }

  /** Serves a request, and returns the function that sends its result or its problem. Never rejects. */
  async #answerTo(message: RequestMessage, characters: number): Promise<() => void> {
    const { prefix, traceparent } = this.context;
    const beganAt = this.#node.now();
    const { send, ...result } = await this.#serve(message, characters).catch(
      (error: unknown): PendingReply => {
        const problem = error instanceof ProblemError ? error : internalProblem(error);
        const reply = {
          kind: "error",
          ...replySubjectOf(message),
          problem: problemBody(problem, prefix),
        } as const;
        return { outcome: problem.kind, send: this.#senderOf(reply) };
      },
    );
    const line = traceparent && requestLine(traceparent, message);
    if (line) this.#node.log({ ...line, ...result, duration_ms: this.#node.now() - beganAt });
    return send;
  }

  /**
   * Creates the function that sends an answer. This is a separate method because the answer may wait a long
   * time, and a closure in the scope of the request would keep the request's records in memory.
   */
  #senderOf(message: ServerMessage): () => void {
    const text = encodeServerMessage(message);
    return () => this.deliver(text);
  }

  async #serve(message: RequestMessage, characters: number): Promise<PendingReply> {
    switch (message.kind) {
      case "append":
        return this.#append(message, characters);
      case "follow":
        return this.#follow(message);
      case "follow-state":
        return this.#followState(message);
      case "unfollow":
        return { outcome: "unfollowed", send: () => this.#unfollow(message.reader) };
      case "invalid":
        throw message.problem;
    }
  }

  async #append(message: AppendMessage, characters: number): Promise<PendingReply> {
    const { grant, cluster } = this.context;
    assertAllowed(grant, "append", message.log);
    if (message.close) assertAllowed(grant, "close", message.log);
    const { appendPermits } = this.#node;
    if (!appendPermits.hasRoom(this.context, characters)) throw failureProblem("too-many-requests", cluster);
    appendPermits.take(this.context, characters);
    try {
      const appended = await appendInOrder(this.#appends, message, cluster);
      const send = this.#senderOf({ kind: "appended", id: message.id, ...appendedJson(appended) });
      return { outcome: "appended", seq: appended.start, send };
    } finally {
      appendPermits.giveBack(this.context, characters);
    }
  }

  async #follow(message: FollowMessage): Promise<PendingReply> {
    const { grant, cluster } = this.context;
    const { reader, log } = message;
    assertAllowed(grant, "read", log);
    const open = () => openReader(this.#asked, message, cluster);
    const { position, ttlS } = await this.#readers.reserve(message, this.context, open);
    const send = (): void => {
      const { next, epoch, credit, catchUpTo: log_tail = next } = this.#readers.begin(reader, position);
      const ttl = ttlS !== null && { ttl_s: ttlS };
      this.deliver(encodeServerMessage({ kind: "following", reader, next, epoch, log_tail, credit, ...ttl }));
      this.save();
    };
    return { outcome: "following", seq: position.next, send };
  }

  async #followState(message: FollowStateMessage): Promise<PendingReply> {
    const { grant, cluster, kind } = this.context;
    const { reader, handler, log } = message;
    if (!this.#node.fanOut.mayFollow(grant, handler, log))
      throw new ProblemError("forbidden", `This node has no such state in ${log} that the token may follow.`);
    const open = () => openStateReader(this.#asked, message, cluster);
    const { position, ttlS } = await this.#readers.reserve(message, this.context, open);
    const send = (): void => {
      const { credit } = this.#readers.begin(reader, position);
      const ttl = ttlS !== null && { ttl_s: ttlS };
      if (kind === "session")
        this.deliver(encodeServerMessage({ kind: "following-state", reader, credit, ...ttl }));
      this.save();
    };
    return { outcome: "following-state", send };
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

/** The first fields of a request's log line, in the same format as `servedRequestLogLine`. */
function requestLine(traceparent: string, message: RequestMessage): object {
  const [, trace_id, request_id] = traceparent.split("-");
  const log = "log" in message ? message.log : undefined;
  return { kind: "served", trace_id, request_id, request: message.kind, ...replySubjectOf(message), log };
}
