import type { KeyRange } from "../../base/map-change.ts";
import { schema } from "../../log/state-machine/schema.ts";
import { take } from "../../log/state-machine/typed-keys.ts";
import type { LogId } from "../../log/types.ts";
import { toIndex } from "../../raft/types.ts";
import type { MapView } from "../../store/map/keys.ts";

/** The keys that a pass has yet to read. None of them has a time before `at`. */
interface DueRange extends KeyRange {
  readonly at: number;
}

/** The logs that were due and could not be swept. The earliest of their times in the index is `at`. */
export interface PostponedSweeps {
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
 * Suppose that 30,000 logs of one tenant expire at midnight. That pass takes a while, so a second one runs
 * beside it, and checks the logs that have come due since.
 */
export class DuePasses {
  /** What is left of each pass. */
  readonly #ranges: DueRange[] = [];
  /** Where the next pass begins. The logs before it are postponed, in `#ranges`, or known to the caller. */
  #floor: number;
  /** When the last pass began. */
  #begunAt = 0;
  #postponed: PostponedSweeps | null;

  constructor(floor = 0, postponed: PostponedSweeps | null = null) {
    this.#floor = floor;
    this.#postponed = postponed;
  }

  get postponed(): PostponedSweeps | null {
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
    this.#ranges.push({ at, ...schema.sweeps().between([at, toIndex(0)], [now + 1, toIndex(0)]) });
  }

  /** Whether the next pass may begin after the time `at`. */
  hasPassed(at: number): boolean {
    return at < Math.max(this.#floor, this.#begunAt);
  }

  /** Makes sure that a later pass covers the time `at`. */
  include(at: number): void {
    this.#floor = Math.min(this.#floor, at);
  }

  /**
   * Like `include`, but that pass may come later. Suppose that the layer holds back the retention of
   * 10,000 logs. Reading them all in each pass would cost more than the rest of the shard's work.
   */
  postpone({ at, logs, until }: Omit<PostponedSweeps, "since">, now: number): void {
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

  /** A page of each pass. The caller must remember, include or postpone each log that it leaves. */
  next(map: MapView, limit: number): readonly LogId[] {
    const sweeps = schema.sweeps();
    return this.#ranges.splice(0).flatMap((range) => {
      const page = take(sweeps.ids(map, range), limit);
      const last = page[limit - 1];
      if (last !== undefined) this.#ranges.push({ ...range, at: last[0], from: sweeps.after(last).from });
      return page.map(([, log]) => log);
    });
  }
}
