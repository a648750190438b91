/**
 * Named timers (decision 67). Each waits as an ordinary `Timer`. Its log also has a list of the names that
 * are set, which says which of the fired records the handler may still get.
 *
 * Suppose that a bid arrives just before the auction's timer fires. The handler gets the bid first, and moves
 * the deadline. By then the record "close" is in the log. But it carries the generation of the old timer,
 * which is no longer in the list, so the handler skips it.
 */

import { decodeRecords, encodeRecords } from "../../log/records.ts";
import type { SeriesStep } from "./series.ts";
import type { Output } from "./state.ts";

export const timerNamePattern = /^[\w.:~-]{1,64}$/;

/** The most names that a handler may have in one log. Each job carries them, and each change writes them. */
export const TIMER_NAMES_MAX = 32;

/** The largest record of a named timer. Each tick writes it again. */
export const TIMER_RECORD_BYTES_MAX = 4_096;

/** An upper bound on the encoded size of one `TimerName`. */
export const TIMER_NAME_BYTES = 256;

/** A timer whose records the handler gets. Only jobs change these fields. */
export interface LiveTimer {
  readonly name: string;
  readonly generation: string;
  /** The scheduled time of the newest tick that was handled, or 0. Null if the timer does not repeat. */
  readonly lastTick: number | null;
}

/**
 * What a log stores about one named timer. The leader changes the other fields when the timer fires, which it
 * may do while a job runs.
 */
export interface TimerName extends LiveTimer {
  /** The `id` of the waiting timer, if there is one. */
  readonly timerId: string | null;
  /** The position of the newest record that the timer has appended. */
  readonly firedSeq: number | null;
}

/** One handler's names in one log. An empty list is not stored. */
export interface TimerNames {
  readonly timers: readonly TimerName[];
}

/**
 * Tells timers with the same name apart, by the record that set each. Unlike a counter, that needs nothing
 * stored once a name is gone. And a handler that is deleted and begins again gets and skips the same records
 * as the first time. The timestamp is included because a restore can free a position, while a dead letter
 * keeps its old record.
 */
export const generationOf = ({ seq, timestamp }: { seq: number; timestamp: number }): string =>
  `${seq}-${timestamp}`;

/**
 * What a record says about its timer. This is a part of its `outputId`, which no client can set or read:
 * `<id>#<name>#<generation>`, with `<tick>@` in front if the timer repeats, and `#skipped` at the end if
 * `wasSkipped`.
 */
export interface TimerTag extends Pick<LiveTimer, "name" | "generation"> {
  /** The scheduled time in ms since the epoch, or null if the timer does not repeat. */
  readonly tick: number | null;
  /** See `SeriesStep`. */
  readonly wasSkipped: boolean;
}

export const addTimerTag = (id: string, { name, generation }: LiveTimer): string =>
  `${id}#${name}#${generation}`;

/** The part of an `outputId` from which handlers derive ids. A generation can differ after a restore. */
export const stripTimerTag = (outputId: string): string => outputId.replace(/#.*/, "");

/** Returns null unless the output comes from a named timer. */
export function parseTimerTag(outputId = ""): TimerTag | null {
  const [id = "", name, generation, skipped] = outputId.split("#");
  if (name === undefined || generation === undefined) return null;
  const tick = id.includes("@") ? Number.parseInt(id, 10) : null;
  return { name, generation, tick, wasSkipped: skipped !== undefined };
}

/** The output of a repeating timer for one scheduled time. */
export function tickOutput(output: Output, { tick, wasSkipped }: SeriesStep): Output {
  const records = decodeRecords(output.records).map((one) => ({
    ...one,
    outputId: `${tick}@${one.outputId}${wasSkipped ? "#skipped" : ""}`,
  }));
  return { ...output, records: encodeRecords(records) };
}

type Generation = Pick<LiveTimer, "name" | "generation">;

export const isSameTimer = (a: Generation, b: Generation): boolean =>
  a.name === b.name && a.generation === b.generation;

/**
 * Whether the handler gets a record of its own timer. Suppose that it begins again in an old log. It sets
 * each timer again, which then repeats a tick that the log already has. So a tick must also be new.
 */
export function isTimerLive(tag: TimerTag, timers: readonly LiveTimer[]): boolean {
  const timer = timers.find((one) => isSameTimer(one, tag));
  if (timer === undefined) return false;
  return timer.lastTick === null ? tag.tick === null : tag.wasSkipped || (tag.tick ?? 0) > timer.lastTick;
}

/** The timers once a live record is handled. One that does not repeat gives up its name. */
export function timersAfterHandling(
  { name, tick }: TimerTag,
  timers: readonly LiveTimer[],
): readonly LiveTimer[] {
  if (tick === null) return timers.filter((one) => one.name !== name);
  return timers.map((one) =>
    one.name === name ? { ...one, lastTick: Math.max(one.lastTick ?? 0, tick) } : one,
  );
}

/** The timer for the retry of a dead letter, which may be a tick that later ones have overtaken. */
export const timerForRetry = (timer: LiveTimer): LiveTimer =>
  timer.lastTick === null ? timer : { ...timer, lastTick: 0 };
