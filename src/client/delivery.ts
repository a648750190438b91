import { AppendSession, type SessionAnswer } from "./append-session.ts";
import { type Appended, appendBatch } from "./appending.ts";
import type { Backlog } from "./backlog.ts";
import type { Batch } from "./batch.ts";
import type { Connection } from "./connection.ts";
import { isProblem, OutcomeUnknownError, TimberlineError } from "./errors.ts";
import type { Numbering } from "./numbering.ts";
import { Socket, webSocketOf } from "./socket.ts";
import { isUnfit } from "./write-outcome.ts";

/** Where sessions can't begin, attempts to open one take at most this part of the time. */
const partForAttempts = 0.1;

/** Where a log is. */
export interface LogHome {
  readonly connection: Connection;
  readonly name: string;
}

export interface DeliveryOptions {
  readonly home: LogHome;
  readonly numbering: Numbering;
  readonly backlog: Backlog;
  readonly signal: AbortSignal;
  /** Told when records are not stored, or may not be. */
  readonly failed: (error: unknown) => void;
}

/**
 * Appends the batches of a backlog in their order, each exactly once.
 *
 * A session has many under way. If anything goes wrong in it, it ends. Then the first batch goes alone, over HTTP, until its
 * outcome is known, and the next session sends all others again, under the same numbers.
 *
 * The log takes a producer's batches of one epoch without a gap. So if one is refused for good, none after it is stored, and
 * they get numbers of a new epoch. What the network still holds of the old one is refused then.
 */
export class Delivery {
  readonly #options: DeliveryOptions;
  #isAtWork = false;
  #session: AppendSession | null = null;
  #sessionAfter = 0;
  /** Why it has stopped for ever. */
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

  /** Over a session, until anything goes wrong in it. */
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
      if (hasBegun !== true) this.#sessionAfter = now + (now - startedAt) / partForAttempts;
    } finally {
      this.#session = null;
    }
    signal.throwIfAborted();
  }

  /** Over HTTP, again and again until the outcome is known. */
  async #appendAlone(first: Batch): Promise<void> {
    const { home, numbering, signal } = this.#options;
    const records = [first.seal()];
    const options = { ...numbering.conditions(0), signal, history: first };
    try {
      this.#stored(await appendBatch(home.connection, home.name, records, numbering.batch(0), options));
    } catch (error) {
      signal.throwIfAborted();
      if (!(error instanceof TimberlineError) || error instanceof OutcomeUnknownError) throw error;
      this.#refused(error);
    }
  }

  /** The first batch is stored. */
  #stored(appended: Appended): void {
    const { backlog, home, numbering } = this.#options;
    home.connection.saw(appended.index);
    numbering.advance();
    backlog.pass(appended);
  }

  /** The first batch was refused. Throws the problem if that ends the producer. */
  #refused(error: TimberlineError): void {
    const { backlog, numbering, failed } = this.#options;
    if (isProblem(error, "batch-trimmed")) {
      // It was stored, only its place is not known any more.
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
