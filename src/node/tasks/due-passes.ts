import type { DueRange, ScheduledLog } from "../storage/sweep-index.ts";

/** The logs that were due and could not be swept. The earliest of their times in the index is `at`. */
export interface Postponed {
  readonly at: number;
  /** When the first one was postponed, and how many of them a pass has met. */
  readonly since: number;
  readonly logs: number;
  /** They are checked again by this time at the latest. */
  readonly until: number;
}

/** The delay for each postponed log, and the longest one. */
const POSTPONED_MS = 50;
const POSTPONED_MS_MAX = 600_000;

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
  #postponed: Postponed | null;

  constructor(floor = 0, postponed: Postponed | null = null) {
    this.#floor = floor;
    this.#postponed = postponed;
  }

  get postponed(): Postponed | null {
    return this.#postponed;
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
    if (!this.isRunning) this.#includePostponed(now);
    const at = Math.min(now, this.isRunning ? this.#begunAt : this.#floor);
    if (!this.isRunning) this.#floor = now;
    this.#begunAt = now;
    this.#ranges.push({ at, index: 0, until: now });
  }

  /** Makes sure that a later pass covers the time `at`. */
  include(at: number): void {
    this.#floor = Math.min(this.#floor, at);
  }

  /**
   * Like `include`, but that pass may come later. Suppose that a paused handler holds back the retention of
   * 10,000 logs. Reading them all in each pass would cost more than the rest of the shard's work.
   */
  postpone({ at, logs, until }: Omit<Postponed, "since">, now: number): void {
    const known = this.#postponed ?? { at, since: now, logs: 0, until: now + POSTPONED_MS_MAX };
    this.#postponed = {
      at: Math.min(known.at, at),
      since: known.since,
      logs: known.logs + logs,
      until: Math.min(known.until, until),
    };
  }

  #includePostponed(now: number): void {
    if (this.#postponed === null) return;
    const { at, since, logs, until } = this.#postponed;
    if (since <= now && now < Math.min(until, since + logs * POSTPONED_MS)) return;
    this.include(at);
    this.#postponed = null;
  }

  /** The next page. The caller must `include` or `postpone` each log that it leaves in the index. */
  next(limit: number, read: (range: DueRange) => readonly ScheduledLog[]): readonly ScheduledLog[] {
    const range = this.#ranges.shift();
    if (range === undefined) return [];
    const page = read(range);
    const last = page[limit - 1];
    if (last !== undefined) this.#ranges.push({ ...range, at: last.at, index: last.incarnation.index });
    return page;
  }
}
