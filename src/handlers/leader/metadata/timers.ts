/** Stores and removes waiting timers. Call these functions in a transaction of the handler. */

import { sortableNumber } from "../../../base/sortable.ts";
import { dueKey } from "../../rules/due.ts";
import { handlerKeys } from "../../rules/keys.ts";
import { type Timer, timerId } from "../../rules/state.ts";
import type { Cursors } from "../cursors/cursors.ts";

const timerKey = (timer: Timer) => handlerKeys.timers(timer.handler).at(timerId(timer));

/** A name that the handler uses at no other Raft index, in no other shard and in no restored cluster. */
export const uniqueName = ({ progress, store }: Cursors): string =>
  `${progress.nonce}.${store.slots.from}.${sortableNumber(store.deps.indexes.last)}`;

export const newTimerId = (cursors: Cursors, at: number): string =>
  `${sortableNumber(at)}.${uniqueName(cursors)}`;

/** Stores a new timer. */
export function writeTimer(cursors: Cursors, timer: Timer): void {
  rescheduleTimer(cursors, timer, timer.at);
  cursors.count({ timers: 1 });
}

export function rescheduleTimer({ store }: Cursors, timer: Timer, at: number): void {
  store.put(timerKey(timer), timer, dueKey("timers", at));
  store.timers.add(dueKey("timers", at));
}

export function removeTimer(cursors: Cursors, id: string): void {
  cursors.store.delete(handlerKeys.timers(cursors.handler).at(id));
  cursors.store.timers.forgetHead();
  cursors.count({ timers: -1 });
}
