// Counts the logs and bytes under a prefix, for tenants' quotas and for reports of their usage.

import { keys } from "../../core/handlers/state.ts";
import { compareUtf8 } from "../../core/log/bytes.ts";
import { ALIASES_LOG, HANDLERS_LOG, systemLogs } from "../../core/log/limits.ts";
import { ITEM_BYTES } from "../../core/log/metadata.ts";
import { allSlots, hasSlot, holds, slotOf } from "../../core/log/slot.ts";
import { type LogId, toSeq } from "../../core/log/types.ts";
import { firstNeeded } from "../../core/log/view.ts";
import type { Index } from "../../core/raft/types.ts";
import type { UsagePart, UsageQuery } from "../../protocol/transport/requests.ts";
import type { LogHead, NameRange, Storage } from "../storage/contract.ts";
import { toStoredBatch } from "../storage/row.ts";

/** The maximum number of names counted in one step. A step blocks the node, so it must be short. */
const NAMES_MAX = 500;

/** The number of rows that a tenant is charged for each fork that a count examines. */
const FORK_ROWS = 5;

/** Counts one page of the logs under a prefix, starting after the name `after`, as of the index `upTo`. */
export function usageOf(
  { prefix, after }: Omit<UsageQuery, "kind">,
  storage: Storage,
  upTo: Index,
  slots = allSlots,
): UsagePart {
  const range = { prefix, after, limit: NAMES_MAX, upTo };
  const aliases = aliasesIn(range, storage);
  const found = storage.usages(range);
  // Logs and aliases are listed separately. End the page at the lowest name where either list was cut off, or
  // the next page would skip the rest of that list.
  const lists = [found.map(({ incarnation }) => incarnation.name), aliases];
  const [next = null] = lists.flatMap((names) => names[NAMES_MAX - 1] ?? []).sort(compareUtf8);
  const isInPart = (name: string): boolean => next === null || compareUtf8(name, next) <= 0;
  const usages = found.filter(({ incarnation }) => isInPart(incarnation.name) && holds(slots, incarnation));
  const ownAliases = aliases.filter((name) => isInPart(name) && hasSlot(slots, slotOf(name)));
  const needed = new Map<LogId, number>();
  const names = usages.map(({ incarnation }) => incarnation.name);
  let logs = 0;
  let bytes = ownAliases.length * ITEM_BYTES + letterBytes(names, storage, upTo);
  for (const { metadataKeys, appSnapshotBytes, hasForks, ...head } of usages) {
    if (systemLogs.includes(head.incarnation.name)) continue;
    const { id, deleted } = head.incarnation;
    const first = hasForks ? firstNeeded(id, storage.view(upTo), needed) : Number.POSITIVE_INFINITY;
    bytes += ITEM_BYTES + heldBytes(head, first, storage, upTo);
    if (!deleted) logs += 1;
    // The rows of a log's metadata entries and producers are removed only with its last record.
    if (!deleted || Number.isFinite(first))
      bytes += metadataKeys * ITEM_BYTES + appSnapshotBytes + head.producerBytes;
  }
  const rows = found.reduce(
    (sum, { metadataKeys }) => sum + 1 + metadataKeys,
    aliases.length + needed.size * FORK_ROWS,
  );
  return { kind: "usage", logs, bytes, rows, next };
}

/**
 * The size of the dead letters of these logs. They include the outputs that a target has refused, which
 * are charged to the source. Otherwise a tenant could delete the target, append to the source and delete it,
 * over and over, and fill the shard with outputs that count against nobody.
 */
function letterBytes(names: readonly string[], storage: Storage, upTo: Index): number {
  const view = storage.view(upTo);
  const log = view.incarnation(HANDLERS_LOG)?.id;
  if (log === undefined) return 0;
  const prefix = keys.control("");
  let bytes = 0;
  for (const control of storage.presentKeys({ log, prefix, after: null, limit: NAMES_MAX, upTo }))
    for (const name of names) {
      const range = {
        log,
        prefix: keys.letters(control.slice(prefix.length), `${name} `),
        after: null,
        upTo,
      };
      for (const { value } of storage.listMetadata({ ...range, limit: NAMES_MAX })) bytes += value.length;
    }
  return bytes;
}

/** The names in a range that have or had an alias. */
function aliasesIn(range: NameRange, storage: Storage): readonly string[] {
  const log = storage.view(range.upTo).incarnation(ALIASES_LOG)?.id;
  return log === undefined ? [] : storage.keys({ ...range, log });
}

const ownBytes = ({ incarnation, tail }: LogHead): number =>
  incarnation.deleted ? 0 : tail.bytes - incarnation.state.trimmedBytes;

/**
 * The bytes that a log keeps in storage. These include the records from `needed` onwards, which its forks
 * still read even if the log itself was trimmed or deleted.
 */
function heldBytes(head: LogHead, needed: number, storage: Storage, upTo: Index): number {
  const { incarnation, tail } = head;
  const view = storage.view(upTo);
  const from = toSeq(Math.max(incarnation.state.start, needed));
  if (from >= tail.seq || (!incarnation.deleted && from >= incarnation.state.earliest)) return ownBytes(head);
  if (from === incarnation.state.start) return tail.bytes;
  const [segment] = from < incarnation.state.archived ? view.segments(incarnation.id, from, 1) : [];
  if (segment !== undefined) {
    // A segment is only ever kept whole. Its length slightly overestimates the records in it.
    const length = segment.blocks.reduce((sum, block) => sum + block.length, 0);
    return tail.bytes - Math.max(0, segment.bytes - length);
  }
  const range = { log: incarnation.id, from, until: toSeq(from + 1), recordsMax: 1, bytesMax: 1, upTo };
  const [first] = storage.batchEntries(range).map(toStoredBatch);
  // The total that `batchAt` reports includes the batch at `from`. That batch is still held, so add it back.
  return tail.bytes - (view.batchAt(incarnation.id, from)?.bytes ?? 0) + (first?.records.length ?? 0);
}
