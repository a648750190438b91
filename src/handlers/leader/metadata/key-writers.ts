/**
 * How a leader stores and removes each kind of key, so that its counts and queues in memory follow.
 * `../../rules/key-table.ts` decides which keys. Call both functions in a transaction of the handler.
 */

import type { OutlivingKind, RestoredKind, ValueOf } from "../../rules/key-table.ts";
import type { LogKey, MetadataKey } from "../../rules/keys.ts";
import { openLetterChange } from "../../rules/letters.ts";
import type { Cursors } from "../cursors/cursors.ts";
import { noteStateVersion, writeResult } from "./app-state.ts";
import { changeDeadLetters } from "./letters.ts";
import { removeTimer, rescheduleTimer, writeTimer } from "./timers.ts";

type Writer<Value> = (cursors: Cursors, key: MetadataKey<Value>, value: Value) => void;

const writers: { readonly [Kind in RestoredKind]: Writer<ValueOf<Kind>> } = {
  accepted: ({ store }, key, accepted) => store.put(key, accepted),
  state(cursors, key, appState) {
    const { store, handler } = cursors;
    const control = store.controlOf(handler);
    // A single log comes without a control. Code without state must not move past its records either.
    if (!control.hasState) store.writeControl(handler, { ...control, hasState: true });
    store.put(key, appState);
    noteStateVersion(cursors, appState.state);
  },
  names(cursors, key, names) {
    cursors.update({ hasNamedTimers: true });
    cursors.store.put(key, names);
  },
  result: ({ store }, key, result) => writeResult(store, key, result),
  timer(cursors, key, timer) {
    if (cursors.store.get(key) === null) writeTimer(cursors, timer);
    else rescheduleTimer(cursors, timer, timer.at);
  },
  letter: (cursors, _, letter) => changeDeadLetters(cursors, [openLetterChange(letter)]),
};

const removers: Readonly<Record<OutlivingKind, (cursors: Cursors, key: LogKey) => void>> = {
  // This key only goes whole if a split has moved its log. Loading the cursor of such a log clears it.
  pending: (cursors, { log }) => cursors.load(log),
  timer: (cursors, { id }) => removeTimer(cursors, id),
  letter: (cursors, { id }) => changeDeadLetters(cursors, [[id, null]]),
};

/** A handler's key from a backup. `key` and `value` must both belong to `kind`. */
export interface RestoredKey {
  readonly kind: RestoredKind;
  readonly key: MetadataKey<object>;
  readonly value: object;
}

export function writeKey(cursors: Cursors, { kind, key, value }: RestoredKey): void {
  const write = writers[kind] as Writer<object>;
  write(cursors, key, value);
}

export function removeKey(cursors: Cursors, key: LogKey): void {
  removers[key.kind](cursors, key);
}
