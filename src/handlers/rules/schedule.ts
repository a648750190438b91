/** When a repeating timer ticks. Times are in ms since the epoch, and nothing here depends on a clock. */

import { Cron } from "croner";
import type { Schedule } from "./state.ts";

export const INTERVAL_MS_MIN = 1_000;

/**
 * Five fields, without the library's extensions `+` and `#`. Leaders evaluate patterns, and those two can
 * make them search through centuries. The library would also take a text with a colon for a date.
 */
const cronPattern = /^[\w*,/-]{1,200}( {1,8}[\w*,/-]{1,200}){4}$/;

function cronOf(pattern: string): Cron {
  if (!cronPattern.test(pattern)) throw new RangeError('it needs five fields, as in "0 9 * * MON-FRI"');
  // Without a function, the library only calculates.
  return new Cron(pattern, { mode: "5-part", utcOffset: 0 });
}

function matchAfter(cron: Cron, time: number): number {
  const match = cron.nextRun(new Date(time));
  if (match === null) throw new RangeError("it matches no date");
  return match.getTime();
}

/** Throws if a cron pattern is invalid, or matches no date. */
export const firstTick = (schedule: Schedule, start: number): number =>
  "cron" in schedule ? matchAfter(cronOf(schedule.cron), start) : start + schedule.everyMs;

export interface Ticks {
  /** The scheduled time of the tick that fires now. */
  readonly tick: number;
  readonly next: number;
}

/**
 * What becomes of the tick for the time `scheduled` if it fires at `now`. Throws like `firstTick`.
 *
 * The latest missed tick stands for all. Suppose that Monday's backup is restored on Friday, after a day
 * without a cluster. Tuesday's tick has happened, so a receiver would drop its id, and Friday would get none.
 */
export function ticksAt(schedule: Schedule, scheduled: number, now: number): Ticks {
  if ("everyMs" in schedule) {
    const { everyMs } = schedule;
    const tick = scheduled + Math.max(0, Math.floor((now - scheduled) / everyMs)) * everyMs;
    return { tick, next: tick + everyMs };
  }

  const cron = cronOf(schedule.cron);
  let ticks = { tick: scheduled, next: matchAfter(cron, scheduled) };
  // A binary search for the last match up to `now`. There is none between `end` and `now`.
  for (let end = now; ticks.next <= end; ) {
    const middle = Math.floor((ticks.next - 1 + end) / 2);
    const match = matchAfter(cron, middle);
    if (match > now) end = middle;
    else ticks = { tick: match, next: matchAfter(cron, match) };
  }
  return ticks;
}

const AHEAD_MS_MAX = 60_000;

/**
 * Whether a record's timestamp lies well in the future. Timestamps never go back, so after a leader's clock
 * was wrong, a log's can stay ahead for a long time.
 */
export const isFarAhead = (timestamp: number, now: number): boolean => timestamp > now + AHEAD_MS_MAX;

/**
 * The first tick of a series that a record sets. Throws like `firstTick`. It counts from the record's
 * timestamp, so the ticks are the same if a restore repeats that record.
 *
 * The leader gives its time as `after` if timestamps are far ahead, and for a dead letter. Suppose that
 * "start" fails in January, and its user sends it again. A retry in March must not repeat March's tick.
 *
 * The runner's clock has no say. If it were behind, a tick that sets its timer again would repeat in a loop.
 */
export function firstTickOfSeries(schedule: Schedule, timestamp: number, after = timestamp): number {
  const tick = firstTick(schedule, Math.ceil(isFarAhead(timestamp, after) ? after : timestamp));
  return tick > after ? tick : ticksAt(schedule, tick, after).next;
}
