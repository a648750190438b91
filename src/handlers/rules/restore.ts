/**
 * How a leader restores the state of handlers from a backup.
 *
 * The controls are written first, with every handler paused, so that none runs on a half-restored cluster.
 * Each log then gets the rest before it is complete (`handlers/leader/requests/restore.ts`). Finally the
 * controls are written again, which resumes the handlers that were running.
 */
import type { Control } from "./state.ts";

/**
 * The control to write at the beginning or the end of a restore. The end has the higher stamp, so a repeated
 * beginning can't pause the handler again.
 */
export function controlAt(phase: "begin" | "end", control: Control): Control {
  if (phase === "begin") return { ...control, isPaused: true, changedAt: control.changedAt + 1 };
  // The logs with a backlog were parked during the pause, and only a resume brings them back.
  return { ...control, resumedAt: control.changedAt + 2, changedAt: control.changedAt + 2 };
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
