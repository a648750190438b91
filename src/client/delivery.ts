import { lowered } from "../soft-invariant.ts";
import { type Appended, apiTerms, appendBatch } from "./appending.ts";
import type { Backlog, Batch, Numbering } from "./backlog.ts";
import type { Connection } from "./connection.ts";
import { isProblem, OutcomeUnknownError, problemIn, TimberlineError } from "./errors.ts";
import { isUnfit, leavesOpen } from "./failure.ts";
import { Socket, webSocketOf } from "./socket.ts";

/** If no session can be opened, at most this share of the time goes into new attempts. */
const shareForAttempts = 0.1;

/** Where a log is. */
export interface LogHome {
  readonly connection: Connection;
  readonly name: string;
}

interface DeliveryOptions {
  readonly home: LogHome;
  readonly numbering: Numbering;
  readonly backlog: Backlog;
  readonly signal: AbortSignal;
  /** Called when records are not stored, or may not be. */
  readonly failed: (error: unknown) => void;
}

/**
 * Appends the batches of a backlog in their order, each exactly once.
 *
 * A session has many batches under way, and ends if anything goes wrong. Then the first batch goes alone, over HTTP, until its
 * outcome is known. The next session sends all others again, under the same numbers.
 *
 * The log takes the batches of one epoch without a gap. So after a final refusal no later batch is stored, and the later batches
 * get numbers of a new epoch. The log then refuses any batch of the old epoch that arrives late.
 */
export class Delivery {
  readonly #options: DeliveryOptions;
  #isAtWork = false;
  #session: AppendSession | null = null;
  #sessionAfter = 0;
  /** The error that has ended the delivery. */
  #end: { readonly error: unknown } | null = null;

  constructor(options: DeliveryOptions) {
    this.#options = options;
  }

  get hasEnded(): boolean {
    return this.#end !== null;
  }

  /** Appends the batches that are ready. */
  wake(): void {
    this.#session?.send();
    if (!this.#isAtWork) void this.#work();
  }

  async #work(): Promise<void> {
    const { backlog, signal } = this.#options;
    this.#isAtWork = true;
    try {
      while (backlog.batches.length > 0) {
        signal.throwIfAborted();
        if (this.#end !== null) throw this.#end.error;
        await this.#appendMany();
        const [first] = backlog.batches;
        if (first !== undefined) await this.#appendAlone(first);
      }
    } catch (error) {
      this.#stop(error);
    }
    this.#isAtWork = false;
  }

  /** Appends over a session, until anything goes wrong in it. */
  async #appendMany(): Promise<void> {
    const { home, backlog, numbering, signal } = this.#options;
    const { connection, name: log } = home;
    const startedAt = performance.now();
    if (webSocketOf(connection.options) === null || startedAt < this.#sessionAfter) return;
    const socket = await Socket.to<SessionAnswer>(connection, "sessions", { log }, signal).catch(() => null);
    if (socket !== null) {
      const stored = (appended: Appended): void => this.#stored(appended);
      this.#session = new AppendSession({ socket, log, backlog, numbering, stored });
    }
    try {
      const hasBegun = await this.#session?.run();
      const now = performance.now();
      if (hasBegun !== true) this.#sessionAfter = now + (now - startedAt) / shareForAttempts;
    } finally {
      this.#session = null;
    }
    signal.throwIfAborted();
  }

  /** Appends the first batch over HTTP, until its outcome is known. */
  async #appendAlone(first: Batch): Promise<void> {
    const { home, numbering, signal } = this.#options;
    const records = [first.seal()];
    const options = { ...numbering.terms(0, first), signal, history: first };
    try {
      this.#stored(await appendBatch(home.connection, home.name, records, numbering.batch(0), options));
    } catch (error) {
      signal.throwIfAborted();
      if (!(error instanceof TimberlineError) || error instanceof OutcomeUnknownError) throw error;
      this.#refused(error);
    }
  }

  /** Called when the first batch is stored. */
  #stored(appended: Appended): void {
    const { backlog, home, numbering } = this.#options;
    home.connection.saw(appended.index);
    numbering.advance();
    backlog.pass(appended);
  }

  /** Handles a refusal of the first batch. Throws the error if it ends the producer. */
  #refused(error: TimberlineError): void {
    const { backlog, numbering, failed } = this.#options;
    if (isProblem(error, "batch-trimmed")) {
      // The batch was stored, but its place is no longer known.
      numbering.advance();
      backlog.fail(error);
      return;
    }
    for (const batch of backlog.batches) batch.isUncertain = false;
    if (isUnfit(error.problem)) {
      failed(error);
      backlog.fail(error);
      numbering.renew();
    } else if (isProblem(error, "producer-sequence-gap")) {
      // The log has forgotten the producer: it was deleted and created again, or trimmed long ago.
      numbering.renew();
    } else if (isProblem(error, "stale-producer-epoch") && numbering.isOfPredecessor(error.problem.epoch)) {
      numbering.renew(error.problem.epoch);
    } else {
      throw error;
    }
  }

  #stop(error: unknown): void {
    const { backlog, failed } = this.#options;
    const cause = error instanceof OutcomeUnknownError ? error.cause : error;
    this.#end ??= { error: cause };
    for (const { isUncertain } of backlog.batches.slice()) {
      const failure = isUncertain ? new OutcomeUnknownError(cause) : cause;
      failed(failure);
      backlog.fail(failure);
    }
  }
}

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

/** The most bytes under way. More is not faster, and other clients of the cluster need room too. */
const windowBytes = 2_097_152;

/** Room for the parts of a message other than its records, characters. */
const envelopeLength = 4_096;

/** How long a session may take to begin, ms: meanwhile nothing is appended. */
const openingMs = 5_000;

/** How long a session may leave a batch without an answer, ms. The server gives up sooner. */
const patienceMs = 30_000;

interface AppendSessionOptions {
  readonly socket: Socket<SessionAnswer>;
  /** The log's name. */
  readonly log: string;
  readonly backlog: Backlog;
  readonly numbering: Numbering;
  /** Takes the answer to the first batch, and removes that batch from the backlog. */
  readonly stored: (appended: Appended) => void;
}

/** Appends the batches of a backlog over one session, many at a time, until anything goes wrong. */
class AppendSession {
  readonly #options: AppendSessionOptions;
  #welcome: Welcome | null = null;
  /** The number of batches under way. They are the first ones of the backlog. */
  #sent = 0;

  constructor(options: AppendSessionOptions) {
    this.#options = options;
  }

  /** Runs the session to its end, and marks the sent batches without an answer as uncertain. False: it never began. */
  async run(): Promise<boolean> {
    const { socket, backlog, stored } = this.#options;
    const watch = this.#watch();
    const opening = setTimeout(socket.close, openingMs);
    let answer = await socket.next();
    clearTimeout(opening);
    try {
      if (answer?.kind !== "welcome") return false;
      this.#welcome = answer;
      this.send();
      for (answer = await socket.next(); answer?.kind === "appended"; answer = await socket.next()) {
        this.#assertOwn(answer);
        stored(answer);
        this.#sent = lowered(this.#sent, 1, "the batches under way");
        this.send();
      }
      return true;
    } finally {
      clearInterval(watch);
      socket.close();
      const isRefused = answer?.kind === "error" && saysNothingHappened(answer.problem);
      for (const batch of backlog.batches.slice(isRefused ? 1 : 0, this.#sent)) batch.isUncertain = true;
    }
  }

  /** Sends the batches that are ready, as far as there is room. */
  send(): void {
    for (let next = this.#next(); next !== undefined; next = this.#next()) {
      this.#options.socket.send(this.#message(next, this.#sent));
      this.#sent += 1;
    }
  }

  #next(): Batch | undefined {
    const { socket, backlog } = this.#options;
    const next = backlog.batches[this.#sent];
    if (this.#welcome === null || next?.isReady !== true) return undefined;
    const { requests_max, characters_max, message_characters_max } = this.#welcome;
    const bytes = backlog.batches.slice(0, this.#sent).reduce((sum, batch) => sum + batch.bytes, next.bytes);
    const isTooLong = next.bytes + envelopeLength > message_characters_max;
    // No session takes this batch, so it must go over HTTP.
    if (isTooLong && this.#sent === 0) socket.close();
    const hasRoom = this.#sent < requests_max && bytes <= Math.min(windowBytes, characters_max / 2);
    return !isTooLong && (hasRoom || this.#sent === 0) ? next : undefined;
  }

  #message(batch: Batch, at: number): string {
    const { log, numbering } = this.#options;
    const terms = apiTerms(numbering.terms(at, batch));
    const producer = numbering.batch(at);
    const head = JSON.stringify({ kind: "append", id: at, log, producer, ...terms });
    return `${head.slice(0, -1)},"records":[${batch.seal()}]}`;
  }

  /**
   * Throws if a batch is a duplicate although it was sent only once: then another producer wrote it. Only a session can detect
   * this, because over HTTP the server may have tried twice.
   */
  #assertOwn({ duplicate }: Appended): void {
    const { backlog, numbering } = this.#options;
    if (!duplicate || backlog.batches[0]?.isUncertain !== false) return;
    const detail = "Another producer of this name has the same epoch.";
    const { epoch } = numbering.batch(0);
    throw new TimberlineError({ kind: "stale-producer-epoch", status: 403, detail, epoch });
  }

  #watch(): ReturnType<typeof setInterval> {
    const { socket, backlog } = this.#options;
    let oldest: Batch | undefined;
    return setInterval(() => {
      const [first] = backlog.batches;
      if (first !== undefined && first === oldest) socket.close();
      oldest = first;
    }, patienceMs);
  }
}

function saysNothingHappened(body: unknown): boolean {
  const problem = problemIn(body, 0);
  return problem !== null && !leavesOpen(problem);
}
