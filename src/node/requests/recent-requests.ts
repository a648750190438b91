import type { Term } from "../../core/raft/types.ts";
import { mayRunAgain } from "../../protocol/transport/answers.ts";
import type { Answer } from "../../protocol/transport/requests.ts";
import type { Expected, PendingRequest } from "./waiting.ts";

/**
 * The most requests of one window. A leader has two windows, so it remembers a request for some seconds at
 * its full speed.
 */
const WINDOW_SIZE = 2_048;

/**
 * A request in flight, or what is kept of its answer. `stored`: all appends of a session's call are in the
 * log.
 */
type Remembered =
  | { readonly pending: PendingRequest }
  | { readonly answer: Answer }
  | { readonly expected: Expected }
  | "stored";

interface Window {
  readonly id: string;
  readonly requests: Map<string, Remembered>;
}

const newWindow = (): Window => ({ id: crypto.randomUUID(), requests: new Map() });

/**
 * The requests with an id that this instance has served lately, in memory only (decision 33). A hedged append
 * names a window, which no other instance has. Its id is remembered for at least as long as that window is
 * accepted. So at most one copy runs, however late the other one comes, and no clock matters.
 */
export class RecentRequests {
  #newer = newWindow();
  #older = newWindow();

  /** The window that callers should name from now on. */
  get window(): string {
    return this.#newer.id;
  }

  accepts(window: string): boolean {
    return window === this.#newer.id || window === this.#older.id;
  }

  /**
   * Whether this is the first copy of an append. Any later copy gets the answer of the first one. If that one
   * has timed out before its commit, the later copy goes on with `awaitCommit`.
   */
  isFirstCopy(id: string, pending: PendingRequest, awaitCommit: (expected: Expected) => void): boolean {
    const first = this.#find(id);
    if (typeof first !== "object") {
      this.#remember(id, pending, (answer) => {
        if (mayRunAgain(answer)) return null;
        const expected = answer.kind === "failure" ? pending.ifCommitted() : null;
        return expected === null ? { answer } : { expected };
      });
      return true;
    }
    if ("answer" in first) pending.answer(first.answer);
    else if ("expected" in first) awaitCommit(first.expected);
    else {
      pending.ifLate = () => ({ kind: "failure", reason: "outcome-unknown", leader: null });
      first.pending.atEnd((answer) => pending.answer(answer));
    }
    return false;
  }

  /** Remembers a call of a session, which the session's next call may name. */
  addCall(id: string, pending: PendingRequest): void {
    this.#remember(id, pending, (answer) => (isStored(answer) ? "stored" : null));
  }

  /**
   * Whether all appends of that call are in the log of this leader of `term`. Then no later entry is
   * committed without them.
   */
  isInLog(id: string, term: Term): boolean {
    const call = this.#find(id);
    if (typeof call !== "object") return call === "stored";
    return "pending" in call && call.pending.ifCommitted()?.term === term;
  }

  #find(id: string): Remembered | undefined {
    return this.#newer.requests.get(id) ?? this.#older.requests.get(id);
  }

  #remember(id: string, pending: PendingRequest, keep: (answer: Answer) => Remembered | null): void {
    if (this.#newer.requests.size >= WINDOW_SIZE) [this.#older, this.#newer] = [this.#newer, newWindow()];
    const { requests } = this.#newer;
    requests.set(id, { pending });
    pending.atEnd((answer) => {
      const kept = keep(answer);
      if (kept === null) requests.delete(id);
      else requests.set(id, kept);
    });
  }
}

const isStored = (answer: Answer): boolean =>
  answer.kind === "outcomes" &&
  answer.answers.every((one) => one.kind === "outcome" && one.outcome.kind === "appended");
