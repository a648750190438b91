import type { Settings } from "../../log/settings.ts";

/**
 * After a renewal, the same request does not renew again for this fraction of the time to live. A page waits
 * for at most half of the time to live, so the reader has 40 % of it left to ask again.
 */
const COVERED_SHARE = 0.1;

/**
 * Decides which pages of one request renew their log's time to live. A renewal is a replicated write. If each
 * page renewed, a reader that takes its pages slowly could make one request write hundreds of rows.
 */
export class Renewals {
  #left: number;
  /** When the last renewal began, in ms since the epoch, and how long it covers new pages. */
  #last = { at: 0, ms: 0 };

  constructor(max: number) {
    this.#left = max;
  }

  /** Whether a page that begins at `now` needs no renewal of its own. */
  covers(now: number): boolean {
    // Use the absolute value. If the clock jumped back, we would otherwise skip renewals until the log
    // expired.
    return Math.abs(now - this.#last.at) < this.#last.ms;
  }

  /** Records a page that began at `at`. Unless it was covered, it has renewed the log. */
  note({ ttlS }: Settings, at: number): void {
    if (ttlS === null || this.covers(at)) return;
    this.#left -= 1;
    this.#last = { at, ms: ttlS * 1_000 * COVERED_SHARE };
  }

  /** Whether a page that begins at `now` needs a renewal, and none is left. */
  areUsedUp(now: number): boolean {
    return this.#left <= 0 && !this.covers(now);
  }
}
