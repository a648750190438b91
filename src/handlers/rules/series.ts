/**
 * How a repeating timer moves from tick to tick, even if the clock leaps (decision 67).
 *
 * Suppose that the clock leaps a day ahead. An hourly series fires tomorrow's tick, and skips 23 others. When
 * the clock comes back, the series must not wait for a day. But it can't simply begin again, because this
 * clock could be the wrong one, and yesterday's charges would then repeat. So a series remembers which ticks
 * it has skipped, and only ever goes back to those.
 *
 * Invariant: a series fires each scheduled time at most once.
 */

import { isFarAhead, ticksAt } from "./schedule.ts";
import type { Repeat } from "./state.ts";

/** A repeating timer, and when it is due. */
export interface Series {
  readonly at: number;
  readonly repeat: Repeat;
}

export interface SeriesStep {
  /** The scheduled time of the tick that fires now. */
  readonly tick: number;
  /** Whether a later tick has fired before this one. */
  readonly wasSkipped: boolean;
  readonly next: Series;
}

/** What happens if a series fires at `now`. Throws like `firstTick`. */
export function seriesStepAt({ at, repeat }: Series, now: number): SeriesStep {
  const { schedule, skipped } = repeat;
  if (skipped && Math.max(at, skipped.from) < skipped.until && now < repeat.tick) {
    const { tick, next } = ticksAt(schedule, skipped.from, Math.min(now, skipped.until - 1));
    return { tick, wasSkipped: true, next: goingOnAt(next, skipped.until, repeat) };
  }

  const { tick, next } = ticksAt(schedule, repeat.tick, now);
  // A handler that begins again sets its timers in the past. The log may have the ticks before `at` already.
  const from = at > repeat.tick ? ticksAt(schedule, repeat.tick, at).next : repeat.tick;
  // The few ticks that an election skips must not replace those of a leap.
  const leap = from < tick && isFarAhead(now, from) && { skipped: { from, until: tick } };
  return { tick, wasSkipped: false, next: { at: next, repeat: { ...repeat, ...leap, tick: next } } };
}

function goingOnAt(from: number, until: number, repeat: Repeat): Series {
  return { at: from < until ? from : repeat.tick, repeat: { ...repeat, skipped: { from, until } } };
}

/** When a series is due if the clock has come back to `now`. Null if it has no skipped tick left to fire. */
export function dueAfterClockLeap({ skipped }: Repeat, now: number): number | null {
  const at = Math.max(now, skipped?.from ?? now);
  return skipped && at < skipped.until ? at : null;
}

/**
 * The series that replaces `old`. Suppose that each tick sets its timer again. With the same schedule, the
 * new series must still know which ticks a leap has skipped, and which it has fired early.
 */
export function replaceSeries(old: Repeat, series: Series, now: number): Series {
  const { skipped } = old;
  const { schedule, tick } = series.repeat;
  if (!skipped || JSON.stringify(schedule) !== JSON.stringify(old.schedule)) return series;
  if (tick > skipped.until && now >= skipped.until) return { ...series, repeat: { schedule, tick, skipped } };
  if (now >= skipped.until || tick < skipped.from) return series;
  return goingOnAt(tick, skipped.until, { schedule, tick: Math.max(tick, old.tick) });
}
