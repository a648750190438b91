/**
 * Spreads out a burst of background writes. Suppose that 15,000 timers are set, or come due. If they kept the
 * nodes busy, the leader would shed its clients' requests. So a burst waits for each commit, and then as long
 * again.
 */

import type { TermContext } from "./term-context.ts";

/** A single node commits at once, and without a pause would serve nothing else during a burst. */
const PAUSE_MS_MIN = 5;

/** A commit that took longer than this has waited for an outage, and not for a busy node. */
const PAUSE_MS_MAX = 1_000;

export class Pacer {
  readonly #term: TermContext;
  /** The last transaction of a burst, until the pause after it is over. `at` is on Raft's clock. */
  #last: { readonly index: number; readonly at: number; isPausing: boolean } | null = null;

  constructor(term: TermContext) {
    this.#term = term;
  }

  /** Call this right after a transaction that belongs to a burst. */
  proposed(): void {
    const { indexes, now } = this.#term.deps;
    this.#last = { index: indexes.last, at: now(), isPausing: false };
  }

  /** Ask in each cycle. One will run when the wait is over. */
  mustWait(): boolean {
    const { indexes, host, now } = this.#term.deps;
    const last = this.#last;
    if (last === null) return false;
    if (last.isPausing || indexes.committed < last.index) return true;
    last.isPausing = true;
    host.after(Math.min(PAUSE_MS_MAX, Math.max(PAUSE_MS_MIN, now() - last.at)), () => {
      if (this.#last === last) this.#last = null;
      this.#term.resume();
    });
    return true;
  }
}
