// Converts the dead letters of schemas 2 to 8, whose origin is their log's creation time.

import { sortableNumber } from "../../base/sortable.ts";
import type { LogState } from "../../log/types.ts";
import type { Incarnation } from "../../log/view.ts";
import type { Letter } from "./letters.ts";
import { letterBaseFields } from "./results.ts";

/**
 * The origin that a letter in a shard with early keys would have today. `version` is the index of the entry
 * that wrote the letter, and `log` is the newest incarnation of its log's name.
 *
 * The time alone does not show whose letter it is. Suppose that a copy of a log gets a letter and is deleted,
 * and a second copy takes its name. Both have their source's creation time. But the letter was written
 * before the second copy began, and a log's id is the index of its first entry.
 */
export function currentOrigin(letter: Letter, version: number, log: Incarnation | null): string {
  const { epoch, origin, seq, failedAt } = letter;
  if (epoch !== undefined) return epoch;
  // The origin of an output or a timer begins with a tilde, and has always had today's meaning.
  if (log === null || origin.startsWith("~")) return origin;
  if (version > log.id && origin === sortableNumber(log.state.createdAt))
    return letterBaseFields(log, seq, failedAt).origin;
  // No epoch has a dot. The time stays, because it tells apart the letters of several earlier logs.
  return mayBeRestoredWith(letter, log.state) ? origin : `0.${origin}`;
}

/** Whether a log that is newer than a letter may be the letter's own log, deleted and then restored. */
function mayBeRestoredWith({ origin, failedAt }: Letter, { restored, createdAt, epochs }: LogState): boolean {
  if (restored === null || origin < sortableNumber(createdAt)) return false;
  // `isLetterOf` then looks for the origin among the epochs.
  if (epochs !== undefined) return true;
  // Schema 2 has none. But unless the log is a copy or an import, its `from` ends with its backup's time.
  const [, backedUpAt = 0] = /^\S+@\d+\/(\d+)$/.exec(restored.from) ?? [];
  return failedAt <= Number(backedUpAt);
}
