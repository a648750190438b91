// Counts the logs and bytes under a prefix, for tenants' quotas and for reports of their usage.

import { compareUtf8 } from "../../core/log/bytes.ts";
import { ALIASES_LOG, systemLogs } from "../../core/log/limits.ts";
import { ITEM_BYTES } from "../../core/log/metadata.ts";
import { allSlots, hasSlot, holds, type Slots, slotOf } from "../../core/log/slot.ts";
import { type LogId, toSeq } from "../../core/log/types.ts";
import { firstNeeded } from "../../core/log/view.ts";
import type { Index } from "../../core/raft/types.ts";
import type { UsagePart, UsageQuery } from "../../protocol/transport/requests.ts";
import type { LogHead, NameRange, Storage } from "../storage/contract.ts";
import { toStoredBatch } from "../storage/row.ts";
import { AFTER_NAMES, HandlerUsage } from "./handler-usage.ts";

/** The maximum number of names counted in one step. A step blocks the node, so it must be short. */
const NAMES_MAX = 500;

/** The number of rows that a tenant is charged for each fork that a count examines. */
const FORK_ROWS = 5;

/** Counts one page of what a prefix uses, as of the index `upTo`. `handler-usage.ts` explains `after`. */
export function usageOf(
  query: Omit<UsageQuery, "kind">,
  storage: Storage,
  upTo: Index,
  slots = allSlots,
): UsagePart {
  const { prefix } = query;
  const after = query.after ?? "";
  const handlers = new HandlerUsage(storage, upTo, slots);
  const isPastNames = after.startsWith(AFTER_NAMES);
  const inSameLog = isPastNames ? null : handlers.resumeAt(after);
  const part =
    isPastNames || inSameLog !== null
      ? { logs: 0, bytes: 0, rows: 0, next: inSameLog }
      : countNames({ prefix, after, limit: NAMES_MAX, upTo }, storage, slots, handlers);
  const next = part.next ?? handlers.addOwnKeys(prefix, isPastNames ? after : AFTER_NAMES);
  return {
    ...part,
    kind: "usage",
    bytes: part.bytes + handlers.bytes,
    rows: part.rows + handlers.rows,
    next,
  };
}

function countNames(range: NameRange, storage: Storage, slots: Slots, handlers: HandlerUsage) {
  const { upTo } = range;
  const aliases = aliasesIn(range, storage);
  const found = storage.usages(range);
  // Logs and aliases are listed separately. End the page at the lowest name where either list was cut off, or
  // the next page would skip the rest of that list.
  const lists = [found.map(({ incarnation }) => incarnation.name), aliases];
  let [next = null] = lists.flatMap((names) => names[NAMES_MAX - 1] ?? []).sort(compareUtf8);
  const isInPart = (name: string): boolean => next === null || compareUtf8(name, next) <= 0;
  const needed = new Map<LogId, number>();
  let logs = 0;
  let bytes = 0;
  for (const { metadataKeys, appSnapshotBytes, hasForks, hasAppKeys, ...head } of found) {
    const { id, name, deleted } = head.incarnation;
    if (!isInPart(name) || !holds(slots, head.incarnation) || systemLogs.includes(name)) continue;
    const first = hasForks ? firstNeeded(id, storage.view(upTo), needed) : Number.POSITIVE_INFINITY;
    bytes += ITEM_BYTES + heldBytes(head, first, storage, upTo);
    if (!deleted) logs += 1;
    // The rows of a log's metadata entries and producers are removed only with its last record.
    if (!deleted || Number.isFinite(first))
      bytes += metadataKeys * ITEM_BYTES + appSnapshotBytes + head.producerBytes;
    // A log's state comes after its name, so that of the last name belongs to the next page.
    if (hasAppKeys && name !== next) next = handlers.addAppKeys(head.incarnation) ?? next;
  }
  bytes += aliases.filter((name) => isInPart(name) && hasSlot(slots, slotOf(name))).length * ITEM_BYTES;
  const rows = found.reduce(
    (sum, { metadataKeys }) => sum + 1 + metadataKeys,
    aliases.length + needed.size * FORK_ROWS,
  );
  return { logs, bytes, rows, next };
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
