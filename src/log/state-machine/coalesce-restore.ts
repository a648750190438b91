/**
 * Lets consecutive small batches of a restore share one entry (decision 79). Unlike coalesced appends, each
 * stays a batch of its own in the map, with its time and its producer.
 */

import { isLaterProducerTuple } from "../decide-restore.ts";
import { monotonicTimestamp } from "../decision.ts";
import type { AppendEntry, BatchStep, Command, RestoreCommand } from "../types.ts";
import type { LogView } from "../view.ts";
import { tailOfEntry } from "./apply.ts";
import { zoneOf } from "./producers.ts";

/** A larger batch gains little, and only an entry's own batch can be stored as a blob (decision 59). */
const SMALL_BYTES_MAX = 4_096;

/** The most batches in an entry. They fit even if each has a producer with the longest id. */
export const COALESCED_STEPS_MAX = 250;

/** Whether a command restores a batch that may share an entry. One without records changes the state. */
export function isSmallBatch(command: Command): command is RestoreCommand & { readonly step: BatchStep } {
  if (command.kind !== "restore" || command.step.kind !== "batch") return false;
  const { length } = command.step.records;
  return length > 0 && length <= SMALL_BYTES_MAX;
}

/**
 * The entries of those `later` commands that can follow in `entry`, which was decided for `first`. They end
 * before the first command that does not simply continue the log. That one is then decided on its own.
 */
export function followingAppends(
  first: RestoreCommand,
  entry: AppendEntry,
  later: readonly Command[],
  view: LogView,
): readonly AppendEntry[] {
  const { kind, log } = entry;
  const following: AppendEntry[] = [];
  const producers = new Map(entry.producer && [[entry.producer.id, entry.producer]]);
  for (const command of later) {
    if (!isSmallBatch(command) || command.name !== first.name || command.from !== first.from) break;
    const { start, count, records, producer } = command.step;
    const tail = tailOfEntry(following.at(-1) ?? entry);
    const last = producer && (producers.get(producer.id) ?? view.lastBatch(log, producer.id));
    if (start !== tail.seq || (producer && last && !isLaterProducerTuple(producer, last))) break;
    const timestamp = monotonicTimestamp(tail, command.step.timestamp);
    const next = { kind, log, start, bytes: tail.bytes, timestamp, count, records, producer };
    // A producer has a key in each zone, and the cleanup tells those apart by the index of their entries. If
    // two had the same, it could take the older one for the last, and forget the producer twice.
    if (zoneOfEntry(next) !== zoneOfEntry(entry)) break;
    if (producer) producers.set(producer.id, producer);
    following.push(next);
  }
  return following;
}

const zoneOfEntry = ({ start, count, timestamp, bytes, records }: AppendEntry): number =>
  zoneOf({ start, count, timestamp, bytes: bytes + records.length });
