/**
 * How a leader restores the state of handlers from a backup.
 *
 * The controls are written first, with every handler paused, so that none runs on a half-restored cluster.
 * Each log then gets its dead letters and cursors before it is marked complete. Finally the controls are
 * written again, which resumes the handlers that were running.
 */
import type { HandlerStep } from "../log/types.ts";
import { toIndex } from "../raft/types.ts";
import { type Control, type Cursor, decodeValue, encodeValue, keys, type Letter, letterId } from "./state.ts";

/** The id for all incarnations before a restored one. It is free, because entry 1 never creates a log. */
export const EARLIER_INCARNATION = toIndex(1);

/**
 * The control to write at the beginning or the end of a restore. The end has the higher stamp, so a repeated
 * beginning can't pause the handler again.
 */
export function controlAt(phase: "begin" | "end", control: Control): Control {
  if (phase === "begin") return { ...control, isPaused: true, changedAt: control.changedAt + 1 };
  return { ...control, changedAt: control.changedAt + 2 };
}

/** The control to store, or null to keep the current one. An operator's pause outlasts the restore. */
export function restoredControl(present: Control | undefined, given: Control): Control | null {
  if (present === undefined) return given;
  // Equal secrets mean that the stored control has the same origin, so the stamps can be compared.
  if (String(present.secrets) === String(given.secrets))
    return present.changedAt < given.changedAt ? given : null;
  if (!present.isPaused) return given;
  // The handler was paused in this cluster before the restore began. Adding 1 to the stamp of `begin` gives
  // the stamp of `end`, so `end` doesn't count as newer, and can't resume the handler.
  return { ...given, isPaused: true, changedAt: Math.max(present.changedAt, given.changedAt + 1) };
}

/** The metadata entry for a step. `present` is the cursor that the log's name has so far. */
export function restoredEntry(
  step: HandlerStep,
  present: Cursor,
  { id, name }: { readonly id: number; readonly name: string },
  now: number,
): readonly [key: string, value: Uint8Array] {
  if (step.kind === "letter") {
    const letter = { ...decodeValue<Letter>(step.value), log: name };
    return [keys.letter(step.handler, letterId(letter)), encodeValue(letter)];
  }
  const given = decodeValue<Cursor>(step.value);
  const { log, replay, outbox, redrives } = given;
  // The outbox's index refers to the old cluster's Raft log. Replace it with the index that created this
  // incarnation, which no other outbox of this name can have.
  // Targets from the same backup still know the outbox's producer, however old the backup is. Resetting
  // `decidedAt` then keeps `mayBeForgotten` from holding the outputs back.
  const restored = outbox && { ...outbox, index: id, decidedAt: step.hasTargets ? now : outbox.decidedAt };
  const cursor: Cursor = {
    ...given,
    log: step.isCurrent ? id : Math.min(log, EARLIER_INCARNATION),
    replay: replay && { ...replay, log: id },
    // A deleted log of the same name may still have outputs to deliver, or dead letters to retry.
    outbox: present.outbox ?? restored,
    redrives: present.redrives.length > 0 ? present.redrives : redrives,
  };
  return [keys.cursor(step.handler, name), encodeValue(cursor)];
}
