import { lowered } from "../soft-invariant.ts";
import type { Appended } from "./appending.ts";
import type { Backlog } from "./backlog.ts";
import type { Batch } from "./batch.ts";
import { problemIn, TimberlineError } from "./errors.ts";
import type { Numbering } from "./numbering.ts";
import type { Socket } from "./socket.ts";
import { leavesOpen } from "./write-outcome.ts";

interface Welcome {
  readonly kind: "welcome";
  readonly requests_max: number;
  readonly characters_max: number;
  readonly message_characters_max: number;
}

/** What a session says to a client that appends (docs/reference/sessions.md). */
export type SessionAnswer =
  | Welcome
  | (Appended & { readonly kind: "appended" })
  | { readonly kind: "error"; readonly problem: unknown };

/** Bytes under way at once. More is not faster, and other clients of the cluster need room too. */
const windowBytes = 2_097_152;

/** Room for what a message has beside the records' bytes, characters. */
const envelopeLength = 4_096;

/** How long a session may take to begin, ms: meanwhile nothing is appended. */
const openingMs = 5_000;

/** A session that does not answer for so long is over, ms. The server gives up sooner. */
const patienceMs = 30_000;

interface AppendSessionOptions {
  readonly socket: Socket<SessionAnswer>;
  /** The log's name. */
  readonly log: string;
  readonly backlog: Backlog;
  readonly numbering: Numbering;
  /** Takes the answer to the first batch, and removes it from the backlog. */
  readonly stored: (appended: Appended) => void;
}

/** Appends the batches of a backlog over one session, many at a time, until anything goes wrong. */
export class AppendSession {
  readonly #options: AppendSessionOptions;
  #welcome: Welcome | null = null;
  /** So many batches are under way: the first ones of the backlog. */
  #sent = 0;

  constructor(options: AppendSessionOptions) {
    this.#options = options;
  }

  /** False: no session could begin. At the end, each batch knows whether it may be stored without an answer. */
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
      const isRefused = answer?.kind === "error" && isRefusal(answer.problem);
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
    // No session takes it, so it must go alone.
    if (isTooLong && this.#sent === 0) socket.close();
    const hasRoom = this.#sent < requests_max && bytes <= Math.min(windowBytes, characters_max / 2);
    return !isTooLong && (hasRoom || this.#sent === 0) ? next : undefined;
  }

  #message(batch: Batch, at: number): string {
    const { log, numbering } = this.#options;
    const { expectedSeq: expected_seq, fencingToken: fencing_token } = numbering.conditions(at);
    const producer = numbering.batch(at);
    const head = JSON.stringify({ kind: "append", id: at, log, producer, expected_seq, fencing_token });
    return `${head.slice(0, -1)},"records":[${batch.seal()}]}`;
  }

  /** A batch that was there before it was first sent is of another producer. Over HTTP the server may have tried twice. */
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

/** Whether this problem says that nothing happened. */
function isRefusal(body: unknown): boolean {
  const problem = problemIn(body, 0);
  return problem !== null && !leavesOpen(problem);
}
