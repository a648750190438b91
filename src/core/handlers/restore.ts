/**
 * How a leader takes the state of handlers from a backup. The controls come first, and pause the handlers.
 * Each log gets its letters and cursors before it is whole. At the end the controls come again.
 */
import type { HandlerStep } from "../log/types.ts";
import { toIndex } from "../raft/types.ts";
import { type Control, type Cursor, decodeValue, encodeValue, keys, type Letter, letterId } from "./state.ts";

/** Stands for the incarnations before a restored one. A shard's first entry never creates a log. */
export const EARLIER_INCARNATION = toIndex(1);

/** The control for the beginning or the end of a restore. Its stamp makes a repeat change nothing. */
export function controlAt(phase: "begin" | "end", control: Control): Control {
  if (phase === "begin") return { ...control, isPaused: true, changedAt: control.changedAt + 1 };
  return { ...control, changedAt: control.changedAt + 2 };
}

/** The control to store. Null: the present one stays. An operator's pause outlasts the restore. */
export function restoredControl(present: Control | undefined, given: Control): Control | null {
  if (present === undefined) return given;
  if (String(present.secrets) === String(given.secrets))
    return present.changedAt < given.changedAt ? given : null;
  if (!present.isPaused) return given;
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
  // The index is from another Raft log. No other outbox of this name has the index of its creation.
  const restored = outbox && { ...outbox, index: id, decidedAt: step.hasTargets ? now : outbox.decidedAt };
  const cursor: Cursor = {
    ...given,
    log: step.isCurrent ? id : Math.min(log, EARLIER_INCARNATION),
    replay: replay && { ...replay, log: id },
    // A deleted log of this name may still have work.
    outbox: present.outbox ?? restored,
    redrives: present.redrives.length > 0 ? present.redrives : redrives,
  };
  return [keys.cursor(step.handler, name), encodeValue(cursor)];
}
