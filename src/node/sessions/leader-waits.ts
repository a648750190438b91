/**
 * Paces the retries of sessions while their shard has no leader. Each retry is a request to the node, and a
 * node may have thousands of sessions, so frequent retries would take the time that its election needs. The
 * pauses therefore double. They all end as soon as the node knows a new leader, so they add no delay.
 */

import type { Host } from "../host.ts";

const PAUSE_MS_MIN = 50;
const PAUSE_MS_MAX = 1_000;

export class LeaderWaits {
  readonly #host: Pick<Host, "now" | "after">;
  readonly #waiting = new Set<() => void>();
  /** The latest term with a known leader, and when the node learned of that leader. */
  #term = 0;
  #learnedAt = 0;

  constructor(host: Pick<Host, "now" | "after">) {
    this.#host = host;
  }

  /** Pauses before the retry of a request that has been failing `since` then, in ms since the epoch. */
  backOff(since: number): Promise<void> {
    // A new leader may not accept requests yet, so the pauses start short again.
    const failingMs = this.#host.now() - Math.max(since, this.#learnedAt);
    return new Promise((resolve) => {
      const end = (): void => {
        this.#waiting.delete(end);
        cancel();
        resolve();
      };
      const cancel = this.#host.after(Math.min(PAUSE_MS_MAX, Math.max(PAUSE_MS_MIN, failingMs)), end);
      this.#waiting.add(end);
    });
  }

  /** Call this whenever the node knows the leader of `term`. */
  sawLeader(term: number): void {
    if (term === this.#term) return;
    this.#term = term;
    this.#learnedAt = this.#host.now();
    for (const end of this.#waiting) end();
  }
}
