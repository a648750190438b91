/**
 * Lists the logs of one shard that have changed after an index (decision 89). Each entry that changes a log
 * stamps its index into the name's usage key, so the stamps alone decide what is listed. The Raft log only
 * saves a large prefix the scan.
 */

import { forgottenIndex } from "../../log/forgotten.ts";
import { hasSlot, type Slots } from "../../log/slot.ts";
import { isBeingRestored } from "../../log/state.ts";
import { EntryEffects } from "../../log/state-machine/effects.ts";
import { originOf } from "../../log/state-machine/origin.ts";
import { batchBytes, type LogHead } from "../../log/state-machine/ranges.ts";
import type { MapReads } from "../../log/state-machine/reads.ts";
import { type NameUsage, schema } from "../../log/state-machine/schema.ts";
import type { StoredBatch } from "../../log/types.ts";
import type { ChangedLogsQuery, ChangedLogsResult } from "../../protocol/transport/changes.ts";
import { type Entry, type Index, toIndex } from "../../raft/types.ts";
import type { NodeDeps } from "../host.ts";
import { COUNTERS_MAX } from "./usage.ts";

type Storage = NodeDeps["storage"];

/** A prefix with fewer names is always scanned. */
const SMALL_PREFIX_NAMES = 256;

/** The most of the Raft log that one query reads. The node can do nothing else meanwhile. */
const RECENT_MAX = { entries: 500, bytes: 2_097_152 };

/** The most logs in one answer, for the same reason. */
const LOGS_MAX = 200;

/** A log with more new records has none inline. */
const INLINE_RECORDS_MAX = 20;

interface Candidates {
  /** In the order of their names. */
  readonly usages: Iterable<readonly [name: string, usage: NameUsage | null]>;
  /** The last name that they cover, or null if they cover the rest of the prefix. */
  readonly end: string | null;
  /** The last entry that they cover, unless they cover all. */
  readonly upTo?: Index;
}

/** What a query has read, which its tenant pays for. */
type Work = { -readonly [Key in keyof ChangedLogsResult["work"]]: number };

/** Answers a query from the committed map. `slots` must be those of that map. Throws `StorageError`. */
export function changedLogs(query: ChangedLogsQuery, storage: Storage, slots: Slots): ChangedLogsResult {
  const view = storage.committed;
  const work = { keys: 0, rows: 0, bytes: 0 };
  const { usages, end, upTo = storage.appliedIndex } = candidatesFor(query, storage, work);
  const names: string[] = [];
  const limit = Math.min(query.limit, LOGS_MAX);
  for (const [name, usage] of usages) {
    // After a split, this shard deletes its copies of the other shard's logs. That is no news to a reader.
    if (usage !== null && usage.changed > query.since && hasSlot(slots, usage.slot)) names.push(name);
    if (names.length === limit) break;
  }
  // The last step of a restore stamps its log again.
  const heads = view
    .heads(names)
    .filter(({ incarnation }) => incarnation.deleted || !isBeingRestored(incarnation));
  work.rows += 2 * names.length;
  const inline = { since: query.since, bytesMax: work.bytes + query.bytesMax };
  return {
    kind: "changed-logs",
    logs: heads.map((head) => {
      const { name, state, deleted } = head.incarnation;
      return { name, state, deleted, tail: head.tail.seq, batches: newBatches(head, inline, view, work) };
    }),
    next: names[limit - 1] ?? end,
    upTo,
    slots,
    origin: originOf(view.map),
    forgottenIndex: forgottenIndex(view),
    work,
  };
}

function candidatesFor(query: ChangedLogsQuery, storage: Storage, work: Work): Candidates {
  const { prefix, after, since } = query;
  const view = storage.committed;
  const scan = (limit: number): Candidates => {
    const usages = view.usages({ prefix, after, limit });
    work.keys += usages.length;
    return { usages, end: usages[limit - 1]?.[0] ?? null };
  };
  const small = scan(SMALL_PREFIX_NAMES);
  if (small.end === null) return small;

  if (since === 0 || since < storage.store.log.compacted.index) return scan(COUNTERS_MAX);

  // A reader that is far behind moves through the Raft log in steps. If it scanned instead, a busy shard
  // would leave it just as far behind again by the end of each scan.
  const entries: Entry[] = [];
  for (const entry of storage.store.log.entries(toIndex(since + 1), storage.appliedIndex)) {
    work.rows += 1;
    work.bytes += entry.data.length;
    if (entries.push(entry) >= RECENT_MAX.entries || work.bytes >= RECENT_MAX.bytes) break;
  }
  const names = [...new EntryEffects(entries, null).names];
  const own = names.filter((name) => name.startsWith(prefix) && name > (after ?? "")).sort();
  work.keys += own.length;
  return { usages: usagesOf(own, view), end: null, upTo: entries.at(-1)?.index ?? storage.appliedIndex };
}

/** Reads only as many keys as the caller takes. */
function* usagesOf(names: readonly string[], view: MapReads): Candidates["usages"] {
  for (const name of names) yield [name, schema.usage().at(name).get(view.map)];
}

/** The batches that were appended after `since`. None if they are too many, or the answer has no room. */
function newBatches(
  { incarnation: { id, state, deleted }, tail }: LogHead,
  { since, bytesMax }: Pick<ChangedLogsQuery, "since" | "bytesMax">,
  view: MapReads,
  work: Work,
): readonly StoredBatch[] {
  // Only the leader knows whether a log has expired, and an ordinary read asks it.
  if (deleted || state.ttlS !== null || state.expiresAt !== null) return [];
  if (work.bytes >= bytesMax) return [];
  const family = schema.batches(id);
  // One more than fits, to see whether that one is new too.
  const first = Math.max(state.earliest, tail.seq - INLINE_RECORDS_MAX - 1);
  const batches: StoredBatch[] = [];
  for (const batch of family.values(view.map, family.after(first))) {
    const { index, start, count, timestamp, records } = batch;
    work.rows += 1;
    work.bytes += batchBytes(batch);
    if (work.bytes > bytesMax || (index > since && tail.seq - start > INLINE_RECORDS_MAX)) return [];
    if (index > since) batches.push({ start, count, timestamp, records });
  }
  return batches;
}
