/**
 * Reads and writes a log's list of named timers: see `handlers/rules/named-timers.ts`.
 *
 * Invariant: a name has at most one waiting timer, and the list has that timer's id.
 */

import { handlerKeys, sourceKeys } from "../../rules/keys.ts";
import { letterPrefix } from "../../rules/letters.ts";
import { isSameTimer, type LiveTimer, type TimerName } from "../../rules/named-timers.ts";
import { replaceSeries } from "../../rules/series.ts";
import { type Timer, timerId } from "../../rules/state.ts";
import type { Cursors } from "../cursors/cursors.ts";
import { scanDeadLetters } from "./letters.ts";
import { removeTimer } from "./timers.ts";

export function readTimerNames({ store, handler, progress }: Cursors, log: string): readonly TimerName[] {
  return progress.hasNamedTimers ? (store.get(sourceKeys.names(handler, log))?.timers ?? []) : [];
}

/**
 * The timers for a job at `position`. One whose record has failed keeps its name while its dead letter can
 * be retried. But suppose that an operator dismisses that letter, or skips the record. No run would ever free
 * the name. So it is left out here, and goes with the next change.
 */
export function liveTimers(cursors: Cursors, log: string, position: number): readonly LiveTimer[] {
  const mayArrive = ({ timerId: waiting, firedSeq }: TimerName): boolean => {
    if (waiting !== null || firedSeq === null || firedSeq >= position) return true;
    const [letter] = scanDeadLetters(cursors, letterPrefix(log, firedSeq));
    return letter !== undefined;
  };
  return readTimerNames(cursors, log)
    .filter(mayArrive)
    .map(({ name, generation, lastTick }) => ({ name, generation, lastTick }));
}

/** A log's stored names, and those that a job has left. */
export interface NamesChange {
  readonly before: readonly TimerName[];
  readonly live: readonly LiveTimer[];
}

/** How many waiting timers a job has replaced or cancelled. Each takes an entry to remove. */
export const countRemovedTimers = ({ before, live }: NamesChange): number =>
  before.filter((old) => old.timerId !== null && !live.some((one) => isSameTimer(one, old))).length;

/**
 * Stores the names that a job has left, and removes the timers that it has replaced or cancelled. Must be
 * called in the transaction that has stored the `added` ones.
 */
export function writeTimerNames(
  cursors: Cursors,
  log: string,
  { before, live }: NamesChange,
  added: readonly Timer[],
): void {
  const { store, handler } = cursors;
  const timers = live.flatMap((timer): TimerName[] => {
    const id = added.find(({ name }) => name === timer.name)?.id;
    if (id !== undefined) return [{ ...timer, timerId: id, firedSeq: null }];
    const kept = before.find((one) => isSameTimer(one, timer));
    if (kept === undefined) return [];
    // The retry of a dead letter reports an older tick.
    return (timer.lastTick ?? 0) > (kept.lastTick ?? 0) ? [{ ...kept, ...timer }] : [kept];
  });

  for (const { timerId: id } of before)
    if (id !== null && !timers.some((one) => one.timerId === id))
      removeIfStored(cursors, timerId({ log, id }));

  const key = sourceKeys.names(handler, log);
  if (timers.length > 0) {
    cursors.update({ hasNamedTimers: true });
    store.putAtEnd(key, { timers });
  } else if (before.length > 0) store.delete(key);
}

/** Gives a new timer the skipped ticks of the series that it replaces, if there are any. */
export function withSkippedTicks({ store }: Cursors, timer: Timer, before: readonly TimerName[]): Timer {
  const { handler, log, at, repeat } = timer;
  const id = before.find(({ name }) => name === timer.name)?.timerId;
  if (!repeat || !id) return timer;
  const old = store.get(handlerKeys.timers(handler).at(timerId({ log, id })))?.repeat;
  return old ? { ...timer, ...replaceSeries(old, { at, repeat }, store.deps.host.now()) } : timer;
}

/** A deletion of the handler's data in this log may have stopped between the timers and their names. */
function removeIfStored(cursors: Cursors, id: string): void {
  if (cursors.store.get(handlerKeys.timers(cursors.handler).at(id)) !== null) removeTimer(cursors, id);
}
