// Deduplicates hedged appends, and keeps the requests of a session in order (decision 33).
//
// When an append is slow, the Worker sends a second copy with the same id. The leader remembers ids only in
// memory, which is not enough on its own: it could run one copy, restart, and then run the other. So a hedged
// append also names a window, which is the random id of one table in one instance's memory. An append runs
// only while that window exists, and its id is remembered for at least as long. At most one copy runs,
// however late the other arrives, and no clock is involved.

import { mayRunAgain } from "../../protocol/transport/answers.ts";
import type { Answer } from "../../protocol/transport/requests.ts";
import type { Term } from "../../raft/types.ts";
import type { ExpectedAnswer, PendingRequest } from "./waiting.ts";

/**
 * The number of requests in a full window. A leader keeps two windows, which last a few seconds at full load.
 */
const WINDOW_SIZE = 2_048;

/**
 * A request in flight, or what is kept of its answer. `stored` means that all appends of a session's request
 * have succeeded.
 */
type Remembered =
  | { readonly pending: PendingRequest }
  | { readonly answer: Answer }
  | { readonly expected: ExpectedAnswer }
  | "stored";

interface Window {
  readonly id: string;
  readonly requests: Map<string, Remembered>;
}

const newWindow = (): Window => ({ id: crypto.randomUUID(), requests: new Map() });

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
   * Whether this is the first copy of an append. A later copy gets the same answer as the first. If the first
   * timed out while waiting for its commit, the later copy takes over that wait through `awaitCommit`.
   */
  isFirstCopy(id: string, pending: PendingRequest, awaitCommit: (expected: ExpectedAnswer) => void): boolean {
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

  /** Remembers a session's request, so that the next request can name it as its predecessor. */
  addFromSession(id: string, pending: PendingRequest): void {
    this.#remember(id, pending, (answer) => (isStored(answer) ? "stored" : null));
  }

  /**
   * Whether all appends of a request are committed, or were proposed by this leader in `term`. If so, an
   * entry that is proposed now can't commit without them.
   */
  isInLog(id: string, term: Term): boolean {
    const request = this.#find(id);
    if (typeof request !== "object") return request === "stored";
    return "pending" in request && request.pending.ifCommitted()?.term === term;
  }

  #find(id: string): Remembered | undefined {
    return this.#newer.requests.get(id) ?? this.#older.requests.get(id);
  }

  #remember(id: string, pending: PendingRequest, keep: (answer: Answer) => Remembered | null): void {
    if (this.#newer.requests.size >= WINDOW_SIZE) {
      this.#older = this.#newer;
      this.#newer = newWindow();
    }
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
