import type { NodeId } from "../../core/raft/types.ts";
import type { WriterOptions } from "../../protocol/platform/node-options.ts";

type Counts = Map<NodeId, number>;

/**
 * Counts appends by the member that is nearest to their client, in fixed windows from `now` on. It has no
 * timer: a window ends with the first call after its end.
 */
export class Writers {
  readonly #options: WriterOptions;
  readonly #since: number;
  #windowStart: number;
  #counts: Counts = new Map();
  /** Appends of the window before. */
  #lastCounts: Counts = new Map();
  /** The member that won the last windows. `#streak`: how many in a row. */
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

  /** The member that has won enough windows in a row; null: none, or it is too early to tell. */
  winner(now: number): NodeId | null {
    this.#endWindows(now);
    const { windows, coolDownMs } = this.#options;
    return this.#streak >= windows && now - this.#since >= coolDownMs ? this.#winner : null;
  }

  /** The share of a member in the last whole window's appends, 0 to 1. */
  shareOf(id: NodeId): number {
    return (this.#lastCounts.get(id) ?? 0) / Math.max(1, totalOf(this.#lastCounts));
  }

  #endWindows(now: number): void {
    const { windowMs } = this.#options;
    const passed = Math.floor((now - this.#windowStart) / windowMs);
    if (passed === 0) return;
    this.#endWindow();
    // There were no appends in the windows that ended unnoticed.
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
