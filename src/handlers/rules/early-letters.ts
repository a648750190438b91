// Converts the dead letters of schemas 2 to 8, whose origin is their log's creation time.

import { sortableNumber } from "../../base/sortable.ts";
import type { Incarnation } from "../../log/view.ts";
import type { Letter } from "./letters.ts";
import { letterBaseFields } from "./results.ts";

/** The origin of a letter that belongs to no log that exists. No epoch has this id. */
const NO_EPOCH = sortableNumber(1);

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
  if (log === null) return origin;
  const { createdAt, restored, epochs } = log.state;
  if (version > log.id && origin === sortableNumber(createdAt))
    return letterBaseFields(log, seq, failedAt).origin;
  // The letter's log may have been deleted and restored since, and then has an epoch with this origin for the
  // records that came back. Schema 2 has no epochs, so there a restore looks just like a copy.
  const mayBeRestored = restored !== null && epochs !== undefined && origin >= sortableNumber(createdAt);
  return mayBeRestored ? origin : NO_EPOCH;
}
