import { PRODUCER_MEMORY_MS } from "../../core/log/limits.ts";
import type { LogId } from "../../core/log/types.ts";
import { firstNeeded, type Incarnation, isHeld, type LogView } from "../../core/log/view.ts";
import type { Index, SnapshotMetadata } from "../../core/raft/types.ts";
import type { CompactedRows, StateChange, VisitedRow } from "./sqlite-garbage.ts";

/** What the steps of one `removeObsoleteRows` share. */
interface Pass {
  readonly rows: CompactedRows;
  /** As of the snapshot index. */
  readonly view: LogView;
  /** The rows up to here may have come in a snapshot, without rows that were obsolete at the sender. */
  readonly readableIndex: Index;
  /**
   * The results of `firstNeeded` so far. Each call looks at all forks of its log, and many rows may ask about
   * the same log.
   */
  readonly needed: Map<LogId, number>;
  /** The same for `isHeld`. */
  readonly held: Map<LogId, boolean>;
}

/**
 * Garbage collection: removes the rows that are obsolete as of the snapshot index. `view` is as of that index
 * too. These rows are obsolete:
 * - no-ops;
 * - configurations, states and metadata entries that later ones replace (a batch that came with a state
 *   stays);
 * - batches that are in segments;
 * - batches and segments that are trimmed or belong to deleted logs, unless a fork reads them;
 * - all incarnations of a name except the newest (the end of the newest stays, because the next incarnation
 *   continues there);
 * - incarnations that a snapshot left without a state, once all rows up to `readableIndex` are visited.
 *
 * It visits the rows after `collectedIndex` in order, reads or removes about `rowsMax` of them, and returns
 * the index up to which all rows are visited.
 */
export function removeObsoleteRows(
  rows: CompactedRows,
  view: LogView,
  collectedIndex: Index,
  { index: upTo, readableIndex }: Pick<SnapshotMetadata, "index" | "readableIndex">,
  rowsMax: number,
): Index {
  let budget = rowsMax;
  let visited = collectedIndex;
  const pass: Pass = { rows, view, readableIndex, needed: new Map(), held: new Map() };
  while (budget > 0) {
    const row = rows.next(visited, upTo);
    if (visited < readableIndex && (row?.index ?? upTo) >= readableIndex) {
      budget -= removeOrphans(rows, budget);
      if (budget === 0) return visited;
    }
    if (row === null) return upTo;
    const removed = removeObsoleteBy(pass, row, budget);
    // The row may have made more rows obsolete, so the next call visits it again.
    if (removed >= budget) return visited;
    visited = row.index;
    budget -= removed + 1;
  }
  return visited;
}

/**
 * The chunks of a snapshot are read at different times. If a log was deleted and its name was used again
 * meanwhile, an early chunk has rows of an incarnation that later chunks do not mention.
 */
function removeOrphans(rows: CompactedRows, rowsMax: number): number {
  let removed = 0;
  for (const incarnation of rows.orphans(rowsMax))
    if (removed < rowsMax) removed += rows.removeIncarnation(incarnation, rowsMax - removed);
  return removed;
}

/** Removes the rows that `row` made obsolete, up to `rowsMax` of them. */
function removeObsoleteBy(pass: Pass, row: VisitedRow, rowsMax: number): number {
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
      return rows.removeOldVersions(row.log, row.key, rowsMax);
  }
}

/**
 * Removes the previous state, and also earlier incarnations and trimmed records. The sender of a snapshot may
 * have removed the row that began or trimmed this incarnation. Then this node never visited that row.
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
  // The row of a segment may also hold the state. Then the row stays, although the segment's records are
  // trimmed.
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
    // Reap the source first, while the incarnation's rows still name it. The incarnation counts as over even
    // before its rows are removed.
    const source = view.incarnationOf(incarnation)?.state.fork?.source ?? null;
    if (source !== null) removed += reap(pass, source, 0, rowsMax - removed);
    if (removed < rowsMax) removed += rows.removeIncarnation(incarnation, rowsMax - removed);
    incarnation = rows.incarnationBefore(name, index);
  }
  return removed;
}

/**
 * Removes the unreadable records of a log and of its sources: a fork that is over or trimmed may have been
 * their last reader.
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
  return removed + reap(pass, source, now, rowsMax - removed);
}
