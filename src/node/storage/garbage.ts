/**
 * Garbage collection decides which compacted rows are obsolete. `sqlite-garbage.ts` has the SQL that removes
 * them. The rows that remain are the node's Raft snapshot.
 *
 * These rows are obsolete:
 * - no-ops;
 * - configurations, states and metadata entries that a later one replaces (a batch in the same row stays);
 * - batches that have been archived in segments;
 * - batches and segments that are trimmed or belong to a deleted log, unless a fork still reads them;
 * - all incarnations of a name except the newest, whose tail is where the next incarnation will start;
 * - tombstones of names and keys that a page of the manifest drops (decision 46);
 * - incarnations that a received snapshot left without a state (see `removeOrphans`).
 *
 * Invariants:
 * - Only rows up to the snapshot index are removed, and only because of entries up to that index. Those are
 *   committed, so no truncation can make a removed row necessary again.
 * - A row can safely be scanned twice, so the work can stop when its budget runs out and resume later.
 */

import { PRODUCER_MEMORY_MS } from "../../core/log/limits.ts";
import { isManifestKey } from "../../core/log/manifest.ts";
import type { LogId } from "../../core/log/types.ts";
import { firstNeeded, type Incarnation, isHeld, type LogView } from "../../core/log/view.ts";
import { type Index, type SnapshotMetadata, toIndex } from "../../core/raft/types.ts";
import type { CompactedRows, ScannedRow, StateChange } from "./sqlite-garbage.ts";

/** The state of one call of `removeObsoleteRows`. */
interface Pass {
  readonly rows: CompactedRows;
  /** The logs as of the snapshot index. */
  readonly view: LogView;
  /** Rows up to this index may have arrived in a snapshot, which lacks those that its sender had removed. */
  readonly readableIndex: Index;
  /** Caches `firstNeeded`, which looks at all forks of a log. Many rows may ask about the same log. */
  readonly needed: Map<LogId, number>;
  /** Caches `isHeld`, for the same reason. */
  readonly held: Map<LogId, boolean>;
}

/**
 * Scans the rows after `collectedIndex` in order, and removes what each of them made obsolete. Stops after
 * reading or removing about `rowsMax` rows, and returns the index up to which the work is complete. `view`
 * must be as of the snapshot index.
 */
export function removeObsoleteRows(
  rows: CompactedRows,
  view: LogView,
  collectedIndex: Index,
  { index: upTo, readableIndex }: Pick<SnapshotMetadata, "index" | "readableIndex">,
  rowsMax: number,
): Index {
  let budget = rowsMax;
  let scanned = collectedIndex;
  const pass: Pass = { rows, view, readableIndex, needed: new Map(), held: new Map() };
  while (budget > 0) {
    const row = rows.next(scanned, upTo);
    // Look for orphans only when the pass reaches the end of a received snapshot. Before that, a log may seem
    // to have no state just because the chunk with that state has not arrived yet.
    if (scanned < readableIndex && (row?.index ?? upTo) >= readableIndex) {
      budget -= removeOrphans(rows, budget);
      if (budget === 0) return scanned;
    }
    if (row === null) return upTo;
    const removed = removeObsoleteBy(pass, row, budget);
    // The row may have made more rows obsolete, so the next call scans it again.
    if (removed >= budget) return scanned;
    scanned = row.index;
    budget -= removed + 1;
  }
  return scanned;
}

/**
 * Removes incarnations that have rows but no state. The chunks of a snapshot are read at different times.
 * Suppose that an early chunk has batches of a log. The log is then deleted and created again, and the sender
 * removes the old incarnation. No later chunk mentions it, so no row would lead us to those batches.
 */
function removeOrphans(rows: CompactedRows, rowsMax: number): number {
  let removed = 0;
  for (const incarnation of rows.orphans(rowsMax))
    if (removed < rowsMax) removed += rows.removeIncarnation(incarnation, rowsMax - removed);
  return removed;
}

/** Removes the rows that `row` made obsolete, up to `rowsMax` of them. */
function removeObsoleteBy(pass: Pass, row: ScannedRow, rowsMax: number): number {
  const { rows } = pass;
  switch (row.kind) {
    case "append":
      return 0;
    case "noop":
      rows.remove(row.index);
      return 1;
    case "configuration":
      return removeOne(rows, rows.configurationBefore(row.index));
    case "create":
      return removeEarlier(pass, row.name, row.index, rowsMax);
    case "alter":
    case "trim":
    case "delete":
    case "archive":
      return removeBeforeState(pass, row, rowsMax);
    case "metadata":
      if (isManifestKey(row.key)) return removeBeforePage(pass, row, rowsMax);
      return rows.removeOldVersions(row.log, row.key, rowsMax);
  }
}

/**
 * Removes the tombstones that a page of the manifest drops, and its earlier versions. Its later versions stay
 * until they are scanned, because each drops other tombstones.
 */
function removeBeforePage(pass: Pass, page: ScannedRow & { kind: "metadata" }, rowsMax: number): number {
  const { rows } = pass;
  const tombstones = rows.headersAt(rows.droppedBy(page.index)).slice(0, rowsMax);
  const ofKeys = tombstones.filter(({ key }) => key !== null);
  rows.discard(ofKeys);
  let removed = ofKeys.length;
  for (const { idx, name } of tombstones)
    if (name !== null) removed += removeEarlier(pass, name, toIndex(idx + 1), rowsMax - removed);
  if (removed >= rowsMax) return removed;
  return removed + rows.removeOldVersions(page.log, page.key, rowsMax - removed, page.index);
}

/**
 * Removes what a new state of a log makes obsolete: the previous state, earlier incarnations, and archived or
 * trimmed records.
 *
 * Any state can stand in for an earlier creation or trim. Suppose that this node falls behind, and a log is
 * trimmed and then altered. The leader removes the trim's row, because the later state replaces it, and sends
 * a snapshot. This node still has the trimmed batches, but it will never see the trim.
 */
function removeBeforeState(
  pass: Pass,
  { kind, log, name, index, timestamp }: StateChange,
  rowsMax: number,
): number {
  const { rows, view, readableIndex } = pass;
  const before = rows.stateBefore(log, index);
  if (before !== null) rows.retire(before);
  let removed = before === null ? 0 : 1;
  if (removed < rowsMax) removed += removeEarlier(pass, name, log, rowsMax - removed);
  if (kind === "archive" && removed < rowsMax) removed += removeArchived(pass, log, rowsMax - removed);
  if (removed >= rowsMax) return removed;
  const incarnation = view.incarnationOf(log);
  // An earlier trim may have left rows behind in two cases: a snapshot skipped the trim, or the row of a
  // trimmed segment had to stay because it also held the log's state.
  const mayBeLeft = isTrimmed(incarnation) && (index <= readableIndex || incarnation.state.archived > 0);
  if (kind !== "trim" && kind !== "delete" && !mayBeLeft) return removed;
  return removed + reap(pass, log, timestamp, rowsMax - removed);
}

/**
 * Removes the batches of a log that are in its segments. Their producers stay known: the records are still in
 * the log, so a retry must not store them again.
 */
function removeArchived({ rows, view }: Pass, log: LogId, rowsMax: number): number {
  const incarnation = view.incarnationOf(log);
  if (incarnation === null) return 0;
  const { archived: until } = incarnation.state;
  return rows.removeBatches({ log, until, stateIndex: incarnation.index, producersBefore: 0 }, rowsMax);
}

/** A fork always counts as trimmed, because its state does not show whether it was trimmed. */
function isTrimmed(log: Incarnation | null): log is Incarnation {
  return log !== null && (log.state.fork !== null || log.state.earliest > log.state.start);
}

/** Removes a replaced row. There is at most one, because each row removed the one before it. */
function removeOne(rows: CompactedRows, index: Index | null): number {
  if (index === null) return 0;
  rows.remove(index);
  return 1;
}

function removeEarlier(pass: Pass, name: string, index: Index, rowsMax: number): number {
  const { rows, view } = pass;
  let removed = 0;
  let incarnation = rows.incarnationBefore(name, index);
  while (incarnation !== null && removed < rowsMax) {
    // If the incarnation is a fork, clean up its source first, because only the fork's rows lead there. The
    // fork has ended, so it no longer holds on to the source's records.
    const source = view.incarnationOf(incarnation)?.state.fork?.source ?? null;
    if (source !== null) removed += reapSource(pass, source, rowsMax - removed);
    if (removed < rowsMax) removed += rows.removeIncarnation(incarnation, rowsMax - removed);
    incarnation = rows.incarnationBefore(name, index);
  }
  return removed;
}

/**
 * Removes the records of a log that nobody can read any more. If the log is a fork, it then does the same for
 * its source, because the fork may have been the last reader of some records there.
 */
function reap(pass: Pass, log: LogId, now: number, rowsMax: number): number {
  const { rows, view } = pass;
  const incarnation = view.incarnationOf(log);
  if (incarnation === null) return 0;
  const until = firstNeeded(log, view, pass.needed);
  const isOver = until === Number.POSITIVE_INFINITY;
  const producersBefore = isOver ? until : now - PRODUCER_MEMORY_MS;
  const range = { log, until, stateIndex: incarnation.index, producersBefore };
  let removed = rows.removeBatches(range, rowsMax);
  if (removed < rowsMax) removed += rows.removeSegments(range, rowsMax - removed);
  if (isOver && removed < rowsMax) removed += rows.removeMetadata(log, rowsMax - removed);
  const source = incarnation.state.fork?.source ?? null;
  if (source === null || removed >= rowsMax) return removed;
  // Without this, each query about the source would look at all forks that it ever had.
  if (isOver && !isHeld(log, view, pass.held)) rows.detach(log);
  return removed + reapSource(pass, source, rowsMax - removed);
}

/**
 * Like `reap`, for a fork's source. It forgets no producer, because only a log's own time may do that.
 * Suppose that a fork is deleted while the leader's clock is weeks ahead. If that time counted for the
 * source, a node would remove producers that the source still has to remember, and store their retries twice.
 */
function reapSource(pass: Pass, source: LogId, rowsMax: number): number {
  return reap(pass, source, 0, rowsMax);
}
