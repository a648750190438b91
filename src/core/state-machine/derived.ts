/**
 * The leader's part of the state machine. Applying reads nothing, but some keys can only be found by reading.
 * For example, a trim must spare the records that a fork still needs. So the leader reads before it proposes
 * an entry, and names those keys in the entry. An append needs none of this.
 */

import { isInternalKey } from "../log/forgotten.ts";
import { deleteRange, type KeyRange, type MapChange } from "../log/map-change.ts";
import type { LogEntry, LogId, SetMetadataEntry } from "../log/types.ts";
import {
  firstNeeded,
  firstReadable,
  hasFork,
  type Incarnation,
  isHeld,
  type LogView,
  presentIncarnation,
} from "../log/view.ts";
import type { MapView } from "../map/keys.ts";
import { Memtable } from "../map/memtable.ts";
import { applyLogEntry, type EntryId } from "./apply.ts";
import { MapReads } from "./reads.ts";
import { dueId, keyRanges, schema } from "./schema.ts";
import { indexOutputs } from "./waiting-outputs.ts";

/** Adds to an entry what it frees. `latest` must have all entries before `id`, and no later one. */
export function withDerived(entry: LogEntry, id: EntryId, latest: MapView): LogEntry {
  switch (entry.kind) {
    case "append":
    case "archive":
      return entry;
    case "metadata":
      return freeing(changing(entry, indexOutputs(entry, latest)), replacedByMetadata(entry, latest));
    case "alter":
      return entry.trims ? freeing(entry, unneeded(entry.log, latest, viewAfter(entry, id, latest))) : entry;
    case "delete":
      return freeing(entry, unneeded(entry.log, latest, viewAfter(entry, id, latest)));
    case "create": {
      const replaces = schema.names().at(entry.name).get(latest);
      if (replaces === null) return entry;
      const frees = [...unneeded(replaces, latest, viewAfter(entry, id, latest)), keyRanges.log(replaces)];
      return freeing({ ...entry, replaces }, frees);
    }
  }
}

const freeing = (entry: LogEntry, ranges: Iterable<KeyRange>): LogEntry =>
  changing(entry, Array.from(ranges, deleteRange));

function changing(entry: LogEntry, changes: Iterable<MapChange>): LogEntry {
  const derived = [...(entry.derived ?? []), ...changes];
  return derived.length === 0 ? entry : { ...entry, derived };
}

export function viewAfter(entry: LogEntry, id: EntryId, latest: MapView): MapReads {
  const map = new Memtable(latest);
  for (const change of applyLogEntry(entry, id)) map.apply(change);
  return new MapReads(map);
}

/**
 * What nobody can read any more, in a log and in its ancestors. Suppose that a log is deleted while a fork
 * reads its records. The log will have no further entry, so a trim or deletion of the fork must free them.
 */
function* unneeded(log: LogId, before: MapView, view: LogView): Generator<KeyRange> {
  const wasNeeded = firstNeeded(log, new MapReads(before));
  for (const { id, state } of withAncestors(log, view)) {
    // Suppose that 10,000 forks of one log expire. If each looked at all others, that would take minutes.
    if (id !== log && isNeeded(id, wasNeeded, view)) break;
    const first = firstNeeded(id, view);
    const end = Math.min(first, Number.MAX_SAFE_INTEGER);
    if (end > state.archived) yield schema.batches(id).upTo(end);
    if (state.archived > state.start) yield schema.segments(id).upTo(end);
    if (wasNeeded >= state.start) break;
  }
  for (const { id, state } of withAncestors(log, view)) {
    if (state.fork === null || presentIncarnation(id, view) !== null || isHeld(id, view)) break;
    yield schema.forks(state.fork.source).at(id).range;
  }
}

/** Whether `firstNeeded` is at most `seq`. It stops at the first fork that shows this. */
function isNeeded(log: LogId, seq: number, view: LogView): boolean {
  const present = presentIncarnation(log, view);
  if (present !== null && firstReadable(present.state) <= seq) return true;
  const lastInherited = (fork: LogId): number => (view.incarnationOf(fork)?.state.start ?? 0) - 1;
  return hasFork(log, view, (fork) => isNeeded(fork, Math.min(seq, lastInherited(fork)), view));
}

function* withAncestors(log: LogId, view: LogView): Generator<Incarnation> {
  let next = view.incarnationOf(log);
  while (next !== null) {
    yield next;
    next = next.state.fork && view.incarnationOf(next.state.fork.source);
  }
}

function* replacedByMetadata({ log, key, value }: SetMetadataEntry, latest: MapView): Generator<KeyRange> {
  const old = schema.metadata(log).at(key).get(latest);
  if (old !== null && old.due !== null) yield schema.due().at(dueId(old.due, old.version)).range;
  const removal = schema.removals(log).at(key);
  if (value !== null && old === null && removal.get(latest) !== null) yield removal.range;
  // An entry frees last, so this undoes its own note of the removal. Otherwise each timer that has fired
  // would leave a key, with the name of a customer who may be erased.
  if (value === null && isInternalKey(schema.incarnation(log).get(latest)?.name ?? "", key))
    yield removal.range;
}
