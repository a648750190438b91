/**
 * The leader's part of the state machine. Applying reads nothing, but some keys can only be found by reading.
 * For example, a trim must spare the records that a fork still needs. So the leader reads before it proposes
 * an entry, and names those keys in the entry. An append needs none of this.
 */

import { deleteRange, type KeyRange, type MapChange } from "../../base/map-change.ts";
import type { MapView } from "../../store/map/keys.ts";
import { Memtable } from "../../store/map/memtable.ts";
import { batchOfEntry } from "../entry-codec.ts";
import { isLayerKey } from "../forgotten.ts";
import { BATCH_BYTES_MAX } from "../limits.ts";
import { gapsIn, neededRanges, type RecordRange, rangesOverlap, storedUntil } from "../needed.ts";
import { isBeingRestored } from "../state.ts";
import type { LogEntry, LogId, SetMetadataEntry } from "../types.ts";
import {
  firstNeededSeq,
  firstReadableSeq,
  hasFork,
  type Incarnation,
  isNeededByFork,
  type LogView,
  liveIncarnation,
} from "../view.ts";
import { applyLogEntry, type EntryId, followingChanges } from "./apply.ts";
import { MapReads } from "./reads.ts";
import { batchesAtGapEdges, redactionChanges } from "./redaction.ts";
import { dueId, keyRanges, schema } from "./schema.ts";

/** The most gaps that an entry frees in one log. Any others go when the forks next to them do. */
const GAPS_MAX = 256;

/**
 * Adds to an entry the changes that delete the data which it makes obsolete. `latest` must have all entries
 * before `id`, and no later one. A batch above `redactedBytesMax` is not redacted now, but by `cleanup.ts`.
 */
export function withDerivedChanges(
  entry: LogEntry,
  id: EntryId,
  latest: MapView,
  redactedBytesMax = Infinity,
): LogEntry {
  const releasing = (log: LogId): LogEntry =>
    changing(
      entry,
      released(log, latest, viewAfter(entry, id, latest), batchOfEntry(entry) ? 0 : redactedBytesMax),
    );
  switch (entry.kind) {
    case "append":
      return entry.following ? changing(entry, followingChanges(entry, id)) : entry;
    case "archive":
      return entry;
    case "metadata":
      return freeing(entry, replacedByMetadata(entry, latest));
    case "alter":
      return entry.trims ? releasing(entry.log) : entry;
    case "delete":
      return releasing(entry.log);
    case "create": {
      const replaces = schema.names().at(entry.name).get(latest);
      if (replaces === null) return entry;
      const { derived = [] } = releasing(replaces);
      return freeing({ ...entry, replaces, derived }, [keyRanges.log(replaces)]);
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

/** Removes what nobody can read any more, after a trim of a log or its end. */
function* released(log: LogId, before: MapView, view: MapReads, bytesMax: number): Generator<MapChange> {
  const found = [...widenedGaps(log, new MapReads(before), view)];
  for (const { incarnation, gaps } of found)
    for (const gap of gaps) yield* Array.from(keysIn(gap, incarnation, view), deleteRange);
  yield* firstRedactions(found, view.map, bytesMax);
  for (const { id, state } of withAncestors(log, view)) {
    if (state.fork === null || liveIncarnation(id, view) !== null || isNeededByFork(id, view)) break;
    yield deleteRange(schema.forks(state.fork.source).at(id).range);
  }
}

interface LogGaps {
  readonly incarnation: Incarnation;
  readonly gaps: readonly RecordRange[];
}

/**
 * The gaps that may have grown, in a log and in its ancestors. Suppose that a log is deleted while a fork
 * reads its records. The log will have no further entry, so a trim or deletion of the fork must free them.
 */
function* widenedGaps(log: LogId, before: LogView, view: LogView): Generator<LogGaps> {
  const wasNeeded = firstNeededSeq(log, before);
  const old = liveIncarnation(log, before);
  // A restore may have brought records that nobody needs.
  let givenUp = { from: old === null || isBeingRestored(old) ? 0 : old.state.earliest, until: Infinity };
  for (const incarnation of withAncestors(log, view)) {
    const { id, state } = incarnation;
    // Suppose that 10,000 forks of one log expire. If each looked at all others, that would take minutes.
    if (id !== log && isCovered(id, givenUp, view)) break;
    const gaps = gapsIn(neededRanges(id, view)).filter((gap) => rangesOverlap(gap, givenUp));
    yield { incarnation, gaps: gaps.slice(-GAPS_MAX) };
    if (wasNeeded >= state.start) break;
    givenUp = { from: wasNeeded, until: state.start };
  }
}

/** The batches and segments that lie wholly in a gap. Both are keyed by their ends. */
function* keysIn(gap: RecordRange, { id, state }: Incarnation, view: LogView): Generator<KeyRange> {
  const kept = gap.from > state.start ? storedUntil(id, gap.from, view) : 0;
  const end = Math.min(gap.until, Number.MAX_SAFE_INTEGER);
  if (end <= kept) return;
  if (end > state.archived) yield schema.batches(id).afterUpTo(kept, end);
  if (state.archived > state.start) yield schema.segments(id).afterUpTo(kept, end);
}

/** The redactions that fit into one entry: that of one large batch, or those of several small ones. */
function* firstRedactions(found: readonly LogGaps[], map: MapView, bytesMax: number): Generator<MapChange> {
  let bytes = 0;
  // A log that is being restored may yet get forks.
  for (const { incarnation, gaps } of found.filter((one) => !isBeingRestored(one.incarnation)))
    for (const batch of batchesAtGapEdges(incarnation.id, gaps, map)) {
      const changes = redactionChanges(incarnation.id, batch, gaps);
      if (changes.length === 0) continue;
      const isFirst = bytes === 0;
      bytes += batch.records.length;
      if (bytes > bytesMax || (bytes > BATCH_BYTES_MAX && !isFirst)) return;
      yield* changes;
    }
}

/** Whether the log itself, or a single one of its forks, needs a whole range. */
function isCovered(log: LogId, { from, until }: RecordRange, view: LogView): boolean {
  const present = liveIncarnation(log, view);
  if (present !== null && firstReadableSeq(present.state) <= from) return true;
  const reaches = (fork: LogId): boolean => (view.incarnationOf(fork)?.state.start ?? 0) >= until;
  return hasFork(log, view, (fork) => reaches(fork) && isNeeded(fork, from, view));
}

/** Whether `firstNeededSeq` is at most `seq`. It stops at the first fork that shows this. */
function isNeeded(log: LogId, seq: number, view: LogView): boolean {
  const present = liveIncarnation(log, view);
  if (present !== null && firstReadableSeq(present.state) <= seq) return true;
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

export function* replacedByMetadata(
  { log, key, value }: SetMetadataEntry,
  latest: MapView,
): Generator<KeyRange> {
  const old = schema.metadata(log).at(key).get(latest);
  if (old !== null && old.due !== null) yield schema.due().at(dueId(old.due, old.version)).range;
  const removal = schema.removals(log).at(key);
  if (value !== null && old === null && removal.get(latest) !== null) yield removal.range;
  // An entry frees last, so this undoes its own note of the removal. Otherwise each key of the layer
  // would leave one, with the name of a customer who may be erased.
  if (value === null && isLayerKey(schema.incarnation(log).get(latest)?.name ?? "", key)) yield removal.range;
}
