// Keeps the requests of a session in order (decision 33). Each names its predecessor, and runs only if that
// one is in the log. A leader that has forgotten the predecessor refuses, and the session sends it again.

import type { Answer } from "../../protocol/transport/requests.ts";
import type { Term } from "../../raft/types.ts";
import type { PendingRequest } from "./waiting.ts";

/** A leader keeps two generations of this many requests, which last a few seconds at full load. */
const GENERATION_SIZE = 2_048;

/** A request in flight, or one whose appends have all succeeded. */
type Remembered = PendingRequest | "stored";

export class SessionOrder {
  #newer = new Map<string, Remembered>();
  #older = new Map<string, Remembered>();

  /** Remembers a request, so that the next one can name it as its predecessor. */
  add(id: string, pending: PendingRequest): void {
    if (this.#newer.size >= GENERATION_SIZE) {
      this.#older = this.#newer;
      this.#newer = new Map();
    }
    const requests = this.#newer;
    requests.set(id, pending);
    pending.atEnd((answer) => {
      if (isStored(answer)) requests.set(id, "stored");
      else requests.delete(id);
    });
  }

  /**
   * Whether all appends of a request are committed, or were proposed by this leader in `term`. If so, an
   * entry that is proposed now can't commit without them.
   */
  isInLog(id: string, term: Term): boolean {
    const request = this.#newer.get(id) ?? this.#older.get(id);
    return request === "stored" || request?.ifCommitted()?.term === term;
  }
}

const isStored = (answer: Answer): boolean =>
  answer.kind === "outcomes" &&
  answer.answers.every((one) => one.kind === "outcome" && one.outcome.kind === "appended");
