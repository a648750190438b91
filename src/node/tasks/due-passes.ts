import type { DueRange, ScheduledLog } from "../storage/sweep-index.ts";

/**
 * The sweeper's position in the index by due time. A pass checks the logs that were due when it began.
 *
 * Suppose that 30,000 logs of one tenant expire at midnight. That pass takes a while, so a second one takes
 * turns with it, and checks the logs that have come due since.
 */
export class DuePasses {
  /** What is left of each pass. The first one has the next turn. */
  readonly #ranges: DueRange[] = [];
  /**
   * No log has an earlier time, except in `#ranges`. Replaced states stay in the index until garbage
   * collection, so a pass that began at 0 would read them again and again.
   */
  #floor: number;
  /** When the last pass began. */
  #begunAt = 0;

  constructor(floor = 0) {
    this.#floor = floor;
  }

  /** The time at which a later instance must begin. */
  get floor(): number {
    return Math.min(this.#floor, ...this.#ranges.map(({ at }) => at));
  }

  get isRunning(): boolean {
    return this.#ranges.length > 0;
  }

  /** Begins a pass, unless two are running. `now` is the wall clock, which may have gone back. */
  begin(now: number): void {
    if (this.#ranges.length > 1) return;
    const at = Math.min(now, this.isRunning ? this.#begunAt : this.#floor);
    if (!this.isRunning) this.#floor = now;
    this.#begunAt = now;
    this.#ranges.push({ at, index: 0, until: now });
  }

  /** Makes sure that a later pass covers the time `at`. */
  include(at: number): void {
    this.#floor = Math.min(this.#floor, at);
  }

  /** The next page. The caller must `include` the time of each log that it leaves in the index. */
  next(limit: number, read: (range: DueRange) => readonly ScheduledLog[]): readonly ScheduledLog[] {
    const range = this.#ranges.shift();
    if (range === undefined) return [];
    const page = read(range);
    const last = page[limit - 1];
    if (last !== undefined) this.#ranges.push({ ...range, at: last.at, index: last.incarnation.index });
    return page;
  }
}
