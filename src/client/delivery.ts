// Sends a producer's batches in order, each exactly once.
//
// The fast path is a session: a WebSocket with many batches in flight. If anything goes wrong, the session is
// dropped, and the oldest batch is sent alone over HTTP until its outcome is known. The next session then
// resends the others under the same numbers, so the log recognizes any that it already has.
//
// The log accepts the batches of an epoch only without gaps. So if batch 5 is refused for good, batch 6 can't
// have been stored, and can safely be renumbered in a new epoch. The log then refuses any batch of the old
// epoch that arrives late.

import { lowered } from "../core/soft-invariant.ts";
import { type Appended, apiTerms, appendBatch } from "./appending.ts";
import {
  Backlog,
  type BatchingOptions,
  type PendingBatch,
  type ProducerIdentity,
  Sequencer,
} from "./backlog.ts";
import type { Connection } from "./connection.ts";
import { isProblem, OutcomeUnknownError, problemIn, TimberlineError } from "./errors.ts";
import { isUnfit, leavesOpen } from "./failure.ts";
import { Heartbeat, PING, Socket, webSocketOf } from "./socket.ts";

/** While sessions fail to open, about this fraction of the time is spent on trying again. */
const SHARE_FOR_ATTEMPTS = 0.1;

interface Welcome {
  readonly kind: "welcome";
  readonly requests_max: number;
  readonly characters_max: number;
  readonly message_characters_max: number;
}

/** What a session says to a client that appends (docs/reference/sessions.md). */
type SessionAnswer =
  | Welcome
  | (Appended & { readonly kind: "appended" })
  | { readonly kind: "error"; readonly problem: unknown };

/** A session that has begun. */
interface Session extends Welcome {
  readonly socket: Socket<SessionAnswer>;
  /** The number of batches in flight. They are the first ones of the backlog. */
  sent: number;
}

/** The limit on bytes in flight. More would not be faster, and other clients need room too. */
const WINDOW_BYTES = 2_097_152;

/** How many batches may be in flight at first, after the server has said that it is overloaded. */
const SLOW_START_BATCHES = 2;

/** The characters reserved for the parts of a message other than its records. */
const ENVELOPE_LENGTH = 4_096;

/** How long a session may take to open. Nothing is appended in the meantime. */
const OPENING_MS = 5_000;

/** How long a batch may go unanswered in a session. A healthy server reports a failure before that. */
const BATCH_TIMEOUT_MS = 30_000;

/** The ping interval of an idle session. Proxies close silent connections, often after a minute. */
const IDLE_PING_MS = 20_000;

/** How often a session is checked, and how long it may be silent while a batch is waiting. */
const CHECK_MS = 500;
const SILENCE_MS = 2_000;

/** The slowest expected upload. A ping queues behind the batches, so its timeout must allow for them. */
const BYTES_PER_MS_MIN = 20;

/** Drains the backlog of one producer. */
export class Delivery {
  readonly backlog: Backlog;
  readonly #connection: Connection;
  readonly #log: string;
  readonly #sequencer: Sequencer;
  readonly #signal: AbortSignal;
  #isRunning = false;
  #session: Session | null = null;
  #sessionAfter = 0;
  /**
   * The limit on batches in flight. It drops after a 429, and then doubles with each round trip, as in TCP's
   * slow start (RFC 5681 §3.1). Otherwise each refusal would make the next session send all batches again.
   */
  #windowBatches = Number.POSITIVE_INFINITY;
  /** The error that has ended the delivery. */
  #end: { readonly error: unknown } | null = null;
  /** The first failure that was not thrown yet. */
  #failure: { readonly error: unknown } | null = null;

  /** The signal ends the delivery immediately. */
  constructor(
    connection: Connection,
    log: string,
    options: ProducerIdentity & BatchingOptions,
    signal: AbortSignal,
  ) {
    this.backlog = new Backlog(options, () => this.#wake());
    this.#connection = connection;
    this.#log = log;
    this.#sequencer = new Sequencer({ ...options });
    this.#signal = signal;
    signal.addEventListener("abort", () => this.#wake(), { once: true });
  }

  get hasEnded(): boolean {
    return this.#end !== null;
  }

  /** Records a failure for `throwIfFailed` to report. */
  note(error: unknown): void {
    this.#failure ??= { error };
  }

  /** Throws the first failure that was noted since the last call. */
  throwIfFailed(): void {
    const failure = this.#failure;
    this.#failure = null;
    if (failure !== null) throw failure.error;
  }

  /** Appends the batches that are ready. */
  #wake(): void {
    if (this.#session !== null) this.#send(this.#session);
    if (!this.#isRunning) void this.#work();
  }

  async #work(): Promise<void> {
    const { batches } = this.backlog;
    this.#isRunning = true;
    try {
      while (batches.length > 0) {
        this.#signal.throwIfAborted();
        if (this.#end !== null) throw this.#end.error;
        await this.#appendMany();
        const [first] = batches;
        if (first !== undefined) await this.#appendAlone(first);
      }
    } catch (error) {
      this.#stop(error);
    }
    this.#isRunning = false;
  }

  /** Appends over a session, until anything goes wrong in it. */
  async #appendMany(): Promise<void> {
    const startedAt = performance.now();
    if (webSocketOf(this.#connection.options) === null || startedAt < this.#sessionAfter) return;
    const session = await this.#open().catch(() => null);
    const now = performance.now();
    if (session === null) this.#sessionAfter = now + (now - startedAt) / SHARE_FOR_ATTEMPTS;
    else await this.#run(session);
    this.#signal.throwIfAborted();
  }

  /** Opens a session, or returns null if the server does not welcome it in time. */
  async #open(): Promise<Session | null> {
    const socket = await Socket.to<SessionAnswer>(
      this.#connection,
      "sessions",
      { log: this.#log },
      new Heartbeat(IDLE_PING_MS),
      this.#signal,
    );
    const opening = setTimeout(socket.close, OPENING_MS);
    const answer = await socket.next().catch(() => null);
    clearTimeout(opening);
    if (answer?.kind === "welcome") return { ...answer, socket, sent: 0 };
    socket.close();
    return null;
  }

  /** Runs a session to its end, and marks the sent batches without an answer as uncertain. */
  async #run(session: Session): Promise<void> {
    const { socket } = session;
    const watch = this.#watch(session);
    let answer: SessionAnswer | null = null;
    this.#session = session;
    try {
      this.#send(session);
      for (answer = await socket.next(); answer?.kind === "appended"; answer = await socket.next()) {
        this.#stored(answer);
        this.#windowBatches += 1;
        session.sent = lowered(session.sent, 1, "the batches in flight");
        this.#send(session);
      }
    } finally {
      this.#session = null;
      clearInterval(watch);
      socket.close();
      const problem = answer?.kind === "error" ? problemIn(answer.problem, 0) : null;
      if (problem?.kind === "too-many-requests") this.#windowBatches = SLOW_START_BATCHES;
      const isRefused = problem !== null && !leavesOpen(problem);
      for (const batch of this.backlog.batches.slice(isRefused ? 1 : 0, session.sent))
        batch.isUncertain = true;
    }
  }

  /** Sends the batches that are ready, as far as there is room. */
  #send(session: Session): void {
    for (let next = this.#next(session); next !== undefined; next = this.#next(session)) {
      const id = session.sent;
      const terms = apiTerms(this.#sequencer.terms(id, next));
      const producer = this.#sequencer.batch(id);
      const head = JSON.stringify({ kind: "append", id, log: this.#log, producer, ...terms });
      session.socket.send(`${head.slice(0, -1)},"records":[${next.seal()}]}`);
      session.sent += 1;
    }
  }

  #next({
    socket,
    sent,
    requests_max,
    characters_max,
    message_characters_max,
  }: Session): PendingBatch | undefined {
    const { batches } = this.backlog;
    const next = batches[sent];
    if (next?.isReady !== true) return undefined;
    const bytes = batches.slice(0, sent).reduce((sum, batch) => sum + batch.bytes, next.bytes);
    const isTooLong = next.bytes + ENVELOPE_LENGTH > message_characters_max;
    // This batch is too large for any session, so close the session and let it go over HTTP.
    if (isTooLong && sent === 0) socket.close();
    // `bytes` counts only the records, but the node counts whole messages, and closes a session that exceeds
    // `characters_max`. The other half leaves room for the commas and envelopes.
    const hasRoom =
      sent < Math.min(requests_max, this.#windowBatches) &&
      bytes <= Math.min(WINDOW_BYTES, characters_max / 2);
    return !isTooLong && (hasRoom || sent === 0) ? next : undefined;
  }

  /**
   * Closes the socket if a batch gets no answer for too long, and much sooner if a ping gets none: the node's
   * region may hang.
   */
  #watch(session: Session): ReturnType<typeof setInterval> {
    const { socket } = session;
    let oldest: PendingBatch | undefined;
    let received = 0;
    let waitedMs = 0;
    let silentMs = 0;
    return setInterval(() => {
      const sent = this.backlog.batches.slice(0, session.sent);
      waitedMs = oldest !== undefined && sent[0] === oldest ? waitedMs + CHECK_MS : 0;
      silentMs = waitedMs > 0 && socket.received === received ? silentMs + CHECK_MS : 0;
      oldest = sent[0];
      received = socket.received;
      const uploadMs = sent.reduce((sum, { bytes }) => sum + bytes, 0) / BYTES_PER_MS_MIN;
      const isPongOverdue = silentMs + CHECK_MS > SILENCE_MS + uploadMs;
      if (waitedMs >= BATCH_TIMEOUT_MS || isPongOverdue) socket.close();
      else if (silentMs === CHECK_MS) socket.send(PING);
    }, CHECK_MS);
  }

  /** Appends the first batch over HTTP, until its outcome is known. */
  async #appendAlone(first: PendingBatch): Promise<void> {
    const producer = this.#sequencer.batch(0);
    const options = { ...this.#sequencer.terms(0, first), signal: this.#signal, history: first };
    try {
      this.#stored(await appendBatch(this.#connection, this.#log, [first.seal()], producer, options));
    } catch (error) {
      this.#signal.throwIfAborted();
      if (!(error instanceof TimberlineError) || error instanceof OutcomeUnknownError) throw error;
      this.#refused(error);
    }
  }

  /** Called when the first batch is stored. */
  #stored(appended: Appended): void {
    this.#connection.saw(appended.index);
    this.#sequencer.advance();
    this.backlog.shift()?.pass(appended);
  }

  /** Handles a refusal of the first batch. Throws the error if it ends the producer. */
  #refused(error: TimberlineError): void {
    const sequencer = this.#sequencer;
    if (isProblem(error, "batch-trimmed")) {
      // The batch was stored, but its position is no longer known.
      sequencer.advance();
      this.backlog.shift()?.fail(error);
      return;
    }
    // The first batch was not stored, and the log allows no gaps, so no later batch was stored either.
    for (const batch of this.backlog.batches) batch.isUncertain = false;
    if (isUnfit(error)) {
      this.#fail(error);
      sequencer.renew();
    } else if (isProblem(error, "producer-sequence-gap")) {
      // The log has forgotten the producer: it was deleted and created again, or trimmed long ago.
      sequencer.renew();
    } else if (isProblem(error, "log-not-found") && sequencer.batch(0).seq > 0) {
      // The cluster may have been wiped. Only batch 0 can create a log, so start a new epoch. If the log was
      // deleted instead, that batch is refused too, and the producer ends.
      sequencer.renew();
    } else if (isProblem(error, "stale-producer-epoch") && sequencer.isOfPredecessor(error.problem.epoch)) {
      sequencer.takeOver(error.problem.epoch);
    } else {
      throw error;
    }
  }

  #stop(error: unknown): void {
    // Each batch has its own outcome. One that was never sent must not be reported as in doubt.
    const cause = error instanceof OutcomeUnknownError ? error.cause : error;
    this.#end ??= { error: cause };
    for (const { isUncertain } of this.backlog.batches.slice())
      this.#fail(isUncertain ? new OutcomeUnknownError(cause) : cause);
  }

  /** Makes the first batch fail. */
  #fail(error: unknown): void {
    this.note(error);
    this.backlog.shift()?.fail(error);
  }
}
