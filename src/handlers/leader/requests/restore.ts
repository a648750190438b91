/**
 * Stores what a handler had in a log that is being restored.
 * `backup/format/handler-steps.ts` makes the steps.
 * Each can be repeated. A timer that has fired in between is set again, and its target recognizes the repeat.
 */

import type { HandlerStep } from "../../../log/types.ts";
import type { Incarnation } from "../../../log/view.ts";
import { sharesLogs } from "../../rules/admission.ts";
import type { AppState, CallResult } from "../../rules/app-state.ts";
import { sourceKeys, toAppState, toCallResult, toCursor, toLetter, toTimer } from "../../rules/keys.ts";
import { type Letter, type LetterChange, letterId, letterPrefix, opening } from "../../rules/letters.ts";
import { reachedBy } from "../../rules/position.ts";
import { restoredControl } from "../../rules/restore.ts";
import type { Control, Cursor } from "../../rules/state.ts";
import { arrayOf, decodeWith } from "../../rules/typed-metadata.ts";
import type { Cursors } from "../cursors/cursors.ts";
import { writeResult } from "../metadata/app-state.ts";
import { changeLetters, hasLetter, lettersIn } from "../metadata/letters.ts";
import type { HandlerStore } from "../metadata/store.ts";
import { rescheduleTimer, timerKey, writeTimer } from "../outputs/timers.ts";

/** Returns false if the leader can't accept an entry now. */
export function writeRestoredControl(store: HandlerStore, handler: string, given: Control): boolean {
  const present = store.control(handler)?.value;
  const restored = restoredControl(present, given);
  if (restored === null) return true;
  if (present !== undefined || store.declaration(handler) !== undefined)
    return store.writeControl(handler, restored);
  // Suppose that the handler was renamed since the backup. Its new name has begun in the empty cluster, and
  // would get all restored records. So that must be admitted again. A handler that is in the backup too gets
  // its own control back at the end of the restore.
  const rivals = store.handlers.filter(
    (name) => store.declaration(name) && sharesLogs(store.controlOf(name).pattern, given.pattern),
  );
  const suspend = (name: string) => store.writeControl(name, { ...store.controlOf(name), pattern: null });
  return rivals.every(suspend) && store.writeControl(handler, restored);
}

/** The log `name` must be incomplete. Returns false if the leader can't accept an entry now. */
export function restoreHandler(store: HandlerStore, name: string, step: HandlerStep): boolean {
  const { logs } = store.deps;
  const declared = store.declaration(step.handler);
  if (declared !== undefined && !store.register(declared)) return false;
  const log = logs.incarnation(name);
  // A single log may be restored into a cluster that does not have this handler.
  if (log === null || store.livingControl(step.handler) === null) return true;
  const cursors = store.cursorsOf(step.handler);
  // An earlier run already wrote the cursor, which comes last. Writing the dead letters again could reopen
  // some that an operator has closed since.
  if (cursors.find(name).cursor.log === log.id) return true;
  switch (step.kind) {
    case "results":
      return restoreResults(cursors, name, decodeWith(arrayOf(toCallResult), step.value));
    case "letters":
      return restoreLetters(cursors, name, decodeWith(arrayOf(toLetter), step.value));
    case "timer":
      return restoreTimer(cursors, log, step);
    case "cursor":
      if (!closeLaterLetters(cursors, log, decodeWith(toCursor, step.value))) return false;
      return store.save(cursors, () => {
        if (step.state !== null) restoreState(cursors, name, decodeWith(toAppState, step.state));
        restoreCursor(cursors, log, step);
      });
  }
}

function restoreResults({ store, handler }: Cursors, log: string, results: readonly CallResult[]): boolean {
  return results.every((result) => {
    const key = sourceKeys.result(handler, log, result.seq);
    return store.get(key) !== null || writeResult(store, key, result);
  });
}

function restoreLetters(cursors: Cursors, log: string, letters: readonly Letter[]): boolean {
  const missing = letters
    .map((letter) => opening({ ...letter, log }))
    .filter(([id]) => !hasLetter(cursors, id));
  return missing.length === 0 || cursors.store.save(cursors, () => changeLetters(cursors, missing));
}

/** The most letters that one transaction closes. */
const CLOSED_MAX = 100;

/**
 * Closes the letters of the restored records after the cursor. Suppose that a record was still waiting at
 * the backup, and became a dead letter later. The handler now gets it again, so a retry would apply it twice.
 */
function closeLaterLetters(cursors: Cursors, { id, name }: Incarnation, cursor: Cursor): boolean {
  // The log was deleted at the time of the backup.
  if (cursor.log === 0) return true;
  const position = reachedBy(cursor);
  const { logs } = cursors.store.deps;
  const tail = logs.tail(id).seq;
  const closings: LetterChange[] = [];
  const close = () => cursors.store.save(cursors, () => changeLetters(cursors, closings.splice(0)));
  for (const letter of lettersIn(cursors, letterPrefix(name), letterPrefix(name, position))) {
    const { seq, timestamp } = letter;
    if (seq >= tail) break;
    // An earlier log of this name may have had another record at the same position.
    const isHandledAgain = timestamp === logs.batchAt(id, seq)?.timestamp;
    if (isHandledAgain) closings.push([letterId(letter), null]);
    if (closings.length === CLOSED_MAX && !close()) return false;
  }
  return closings.length === 0 || close();
}

/**
 * The time from which an output counts as waiting. Targets from the same backup still know its producer,
 * however old that backup is. So `mayBeForgotten` need not hold the output back.
 */
const waitingSince = ({ store }: Cursors, { hasTargets }: HandlerStep, stored: number): number =>
  hasTargets ? Math.max(stored, store.deps.host.now()) : stored;

function restoreTimer(cursors: Cursors, { name: log, state }: Incarnation, step: HandlerStep): boolean {
  const { store, handler } = cursors;
  const given = decodeWith(toTimer, step.value);
  const at = waitingSince(cursors, step, given.at);
  const timer = { ...given, handler, log, createdAt: state.changedAt.incarnation, at };
  const present = store.get(timerKey(timer));
  if (present === null) return store.save(cursors, () => writeTimer(cursors, timer));
  // The deleted log that this one replaces may have left the same timer, which would not fire here.
  return (
    present.createdAt === timer.createdAt || store.save(cursors, () => rescheduleTimer(cursors, timer, at))
  );
}

function restoreState({ store, handler }: Cursors, log: string, appState: AppState): void {
  const control = store.controlOf(handler);
  // A single log comes without a control. Code without state must not move past its records either.
  if (!control.hasState) store.writeControl(handler, { ...control, hasState: true });
  store.put(sourceKeys.state(handler, log), appState);
}

function restoreCursor(cursors: Cursors, { id, name }: Incarnation, step: HandlerStep): void {
  const given = decodeWith(toCursor, step.value);
  const { outbox, redrives } = given;
  const restored = outbox && {
    ...outbox,
    decidedAt: waitingSince(cursors, step, outbox.decidedAt),
    retry: null,
  };
  const item = cursors.load(name);
  cursors.move(item, {
    ...given,
    log: id,
    retry: null,
    // A replay that is running in this cluster has not counted this log.
    replayedAt: cursors.progress.replay?.at ?? 0,
    // A deleted log of the same name may still have outputs to deliver, or dead letters to retry.
    outbox: item.cursor.outbox ?? restored,
    redrives: item.cursor.redrives.length > 0 ? item.cursor.redrives : redrives,
  });
}
