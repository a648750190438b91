import type { WriterOptions } from "../../protocol/platform/node-options.ts";
import type { NodeId } from "../../raft/types.ts";

type Counts = Map<NodeId, number>;

/**
 * Counts appends in fixed time windows, grouped by the member nearest to the client. A member wins a window
 * if it has a large enough share. There is no timer: a window is closed by the first call after it has ended.
 */
export class WriterLocality {
  readonly #options: WriterOptions;
  readonly #since: number;
  #windowStart: number;
  #counts: Counts = new Map();
  /** The counts of the previous window. */
  #lastCounts: Counts = new Map();
  /** The winner of the previous window, which has now won `#streak` windows in a row. */
  #winner: NodeId | null = null;
  #streak = 0;

  constructor(options: WriterOptions, now: number) {
    this.#options = options;
    this.#since = now;
    this.#windowStart = now;
  }

  /** Counts an append whose client is nearest to the member `near`. */
  appended(near: NodeId, now: number): void {
    this.#endWindows(now);
    this.#counts.set(near, (this.#counts.get(near) ?? 0) + 1);
  }

  /** The member that has won enough consecutive windows. Null if there is none, or during the cool-down. */
  winner(now: number): NodeId | null {
    this.#endWindows(now);
    const { windows, coolDownMs } = this.#options;
    return this.#streak >= windows && now - this.#since >= coolDownMs ? this.#winner : null;
  }

  /** A member's fraction of the appends in the last completed window. */
  shareOf(id: NodeId): number {
    return (this.#lastCounts.get(id) ?? 0) / Math.max(1, totalOf(this.#lastCounts));
  }

  #endWindows(now: number): void {
    const { windowMs } = this.#options;
    const passed = Math.floor((now - this.#windowStart) / windowMs);
    if (passed === 0) return;
    this.#endWindow();
    // Any further windows that have passed were empty, which ends the streak.
    if (passed > 1) this.#endWindow();
    this.#windowStart += passed * windowMs;
  }

  #endWindow(): void {
    const winner = this.#winnerOf(this.#counts);
    this.#streak = winner === this.#winner ? this.#streak + 1 : 1;
    this.#winner = winner;
    this.#lastCounts = this.#counts;
    this.#counts = new Map();
  }

  #winnerOf(counts: Counts): NodeId | null {
    const total = totalOf(counts);
    if (total < this.#options.appendsMin) return null;
    return Array.from(counts).find(([, count]) => count > this.#options.share * total)?.[0] ?? null;
  }
}

function totalOf(counts: Counts): number {
  return Array.from(counts.values()).reduce((sum, count) => sum + count, 0);
}
