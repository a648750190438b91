/** Each entry keeps three things exact: its name's usage, its log's next sweep, and the layer's indexes. */

import type { MapChange } from "../../base/map-change.ts";
import { invariant } from "../../raft/types.ts";
import type { MapView } from "../../store/map/keys.ts";
import { isEarlyFingerprint } from "../early-batches.ts";
import { LAYER_LOG } from "../limits.ts";
import { isBeingRestored } from "../state.ts";
import { sweepDueAt } from "../sweep.ts";
import type { LogEntry } from "../types.ts";
import type { Incarnation } from "../view.ts";
import { type EntryId, logOfEntry, tailOfEntry } from "./apply.ts";
import { viewAfter } from "./derived.ts";
import type { LayerKeys } from "./layer-keys.ts";
import { earlyBatchesKey, originOf } from "./origin.ts";
import { MapReads } from "./reads.ts";
import { schema } from "./schema.ts";
import { usageChanges } from "./usage.ts";

/** Call this after `withDerivedChanges`, with the same arguments, because it counts what the entry frees. */
export function withBookkeeping(entry: LogEntry, id: EntryId, latest: MapView, layer: LayerKeys): LogEntry {
  const before = new MapReads(latest);
  // An entry without a state frees no records, so nothing below needs to see it applied.
  const after = "state" in entry ? viewAfter(entry, id, latest) : before;
  const log = after.incarnationOf(logOfEntry(entry, id.index));
  invariant(log !== null, "an entry has no log");

  const isIndexed = entry.kind === "metadata" && log.name === LAYER_LOG;
  const isFirstLog = entry.kind === "create" && originOf(latest) === 0;
  const changes = [
    ...(isFirstLog ? [schema.origin().put(entry.state.changedAt.incarnation)] : []),
    ...(isFirstEarlyBatch(entry, log, latest) ? [earlyBatchesKey.put(null)] : []),
    ...(isIndexed ? layer.indexChanges(entry, latest) : []),
    ...usageChanges(entry, id.index, log, before, after, layer),
    ...sweepChanges(entry, log, before, after),
  ];
  return changes.length === 0 ? entry : { ...entry, derived: [...(entry.derived ?? []), ...changes] };
}

function isFirstEarlyBatch(entry: LogEntry, log: Incarnation, latest: MapView): boolean {
  if (!isBeingRestored(log) || !("producer" in entry)) return false;
  const batches = [entry, ...((entry.kind === "append" && entry.following) || [])];
  const isEarly = batches.some(({ producer }) => isEarlyFingerprint(producer?.fingerprint));
  return isEarly && latest.get(earlyBatchesKey.key) === null;
}

/** Moves a log's due key (decision 45). Its time follows from the log alone, and never from a clock. */
function* sweepChanges(
  entry: LogEntry,
  incarnation: Incarnation,
  before: MapReads,
  view: MapReads,
): Generator<MapChange> {
  if (!mayChangeSweepTime(entry, incarnation)) return;
  const { id, deleted } = incarnation;
  const previous = entry.kind === "create" ? (entry.replaces ?? id) : id;
  const old = schema.sweepTime(previous).get(before.map);
  const time = deleted ? null : sweepDueAt({ incarnation, tail: tailOfEntry(entry), view });
  if (old !== null) yield schema.sweeps().at([old, previous]).delete();
  if (time !== null) yield* [schema.sweeps().at([time, id]).put(null), schema.sweepTime(id).put(time)];
  else if (old !== null) yield schema.sweepTime(id).delete();
}

/** A cheap check, which saves most appends from reading their log's oldest batch. */
function mayChangeSweepTime(entry: LogEntry, { state }: Incarnation): boolean {
  if ("state" in entry || state.ttlS !== null) return true;
  if (entry.kind === "metadata") return false;
  const { ageMs, bytes, records } = state.retention;
  const tail = tailOfEntry(entry);
  return (
    (records !== null && tail.seq - state.earliest > records) ||
    (bytes !== null && tail.bytes - state.trimmedBytes > bytes) ||
    (ageMs !== null && entry.start <= Math.max(state.start, state.earliest))
  );
}
