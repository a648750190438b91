import { PRODUCER_MEMORY_MS } from "../../core/log/limits.ts";
import type { LogId } from "../../core/log/types.ts";
import { firstNeeded, type Incarnation, isHeld, type LogView } from "../../core/log/view.ts";
import type { Index, SnapshotMetadata } from "../../core/raft/types.ts";
import type { CompactedRows, Milestone, StateChange } from "./sqlite-garbage.ts";

/** What the steps of one `removeObsoleteRows` share. */
interface Judgement {
  readonly rows: CompactedRows;
  /** As of the snapshot index. */
  readonly view: LogView;
  /** The rows up to here may have come in a snapshot, without rows that were obsolete at the sender. */
  readonly readableIndex: Index;
  /** The results of `firstNeeded` so far. Each call looks at all forks of its log, and many rows may ask about the same log. */
  readonly needed: Map<LogId, number>;
  /** The same for `isHeld`. */
  readonly held: Map<LogId, boolean>;
}

/**
 * Garbage collection: removes the rows that are obsolete as of the snapshot index. `view` is as of that index too. These rows are obsolete:
 * - no-ops;
 * - configurations, states and metadata entries that later ones replace (a batch that came with a state stays);
 * - batches that are in segments;
 * - batches and segments that are trimmed or belong to deleted logs, unless a fork reads them;
 * - all incarnations of a name except the newest (the end of the newest stays, because the next incarnation continues there);
 * - incarnations that a snapshot left without a state, once all rows up to `readableIndex` are judged.
 *
 * It judges the rows after `judgedIndex` in order, reads or removes about `rowsMax` of them, and returns the index up to which
 * all rows are judged.
 */
export function removeObsoleteRows(
  rows: CompactedRows,
  view: LogView,
  judgedIndex: Index,
  { index: upTo, readableIndex }: Pick<SnapshotMetadata, "index" | "readableIndex">,
  rowsMax: number,
): Index {
  let room = rowsMax;
  let judged = judgedIndex;
  const judgement: Judgement = { rows, view, readableIndex, needed: new Map(), held: new Map() };
  while (room > 0) {
    const row = rows.next(judged, upTo);
    if (judged < readableIndex && (row?.index ?? upTo) >= readableIndex) {
      room -= removeStrays(rows, room);
      if (room === 0) return judged;
    }
    if (row === null) return upTo;
    const removed = removeObsoleteBy(judgement, row, room);
    // The row may have made more rows obsolete, so the next call judges it again.
    if (removed >= room) return judged;
    judged = row.index;
    room -= removed + 1;
  }
  return judged;
}

/**
 * The chunks of a snapshot are read at different times. If a log was deleted and its name was used again meanwhile, an
 * early chunk has rows of an incarnation that later chunks do not mention.
 */
function removeStrays(rows: CompactedRows, rowsMax: number): number {
  let removed = 0;
  for (const incarnation of rows.strays(rowsMax))
    if (removed < rowsMax) removed += rows.removeIncarnation(incarnation, rowsMax - removed);
  return removed;
}

/** Removes the rows that `row` made obsolete, up to `rowsMax` of them. */
function removeObsoleteBy(judgement: Judgement, row: Milestone, rowsMax: number): number {
  const { rows } = judgement;
  switch (row.kind) {
    case "noop":
      rows.remove(row.index);
      return 1;
    case "configuration":
      return removeOne(rows, rows.configurationBefore(row.index));
    case "create":
      return removeEarlier(judgement, row.name, row.index, rowsMax);
    case "alter":
    case "trim":
    case "delete":
    case "archive":
      return removeBeforeState(judgement, row, rowsMax);
    case "metadata":
      return removeOne(rows, rows.metadataBefore(row.log, row.key, row.index));
  }
}

/**
 * Removes the previous state, and also earlier incarnations and trimmed records. The sender of a snapshot may have removed the row
 * that began or trimmed this incarnation. Then this node never judged that row.
 */
function removeBeforeState(
  judgement: Judgement,
  { kind, log, name, index, timestamp }: StateChange,
  rowsMax: number,
): number {
  const { rows, view, readableIndex } = judgement;
  const before = rows.stateBefore(log, index);
  if (before !== null) rows.retire(before);
  let removed = before === null ? 0 : 1;
  if (removed < rowsMax) removed += removeEarlier(judgement, name, log, rowsMax - removed);
  if (kind === "archive" && removed < rowsMax) removed += removeArchived(judgement, log, rowsMax - removed);
  if (removed >= rowsMax) return removed;
  const incarnation = view.incarnationOf(log);
  // The row of a segment may also hold the state. Then the row stays, although the segment's records are trimmed.
  const mayBeLeft = isTrimmed(incarnation) && (index <= readableIndex || incarnation.state.archived > 0);
  if (kind !== "trim" && kind !== "delete" && !mayBeLeft) return removed;
  return removed + reap(judgement, log, timestamp, rowsMax - removed);
}

/**
 * Removes the batches of a log that are in its segments. Their producers stay known: the records are still in the log, so a
 * retry must not store them again.
 */
function removeArchived({ rows, view }: Judgement, log: LogId, rowsMax: number): number {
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

function removeEarlier(judgement: Judgement, name: string, index: Index, rowsMax: number): number {
  const { rows, view } = judgement;
  let removed = 0;
  let incarnation = rows.incarnationBefore(name, index);
  while (incarnation !== null && removed < rowsMax) {
    // Reap the source first, while the incarnation's rows still name it. The incarnation counts as over even before its rows are removed.
    const source = view.incarnationOf(incarnation)?.state.fork?.source ?? null;
    if (source !== null) removed += reap(judgement, source, 0, rowsMax - removed);
    if (removed < rowsMax) removed += rows.removeIncarnation(incarnation, rowsMax - removed);
    incarnation = rows.incarnationBefore(name, index);
  }
  return removed;
}

/** Removes the unreadable records of a log and of its sources: a fork that is over or trimmed may have been their last reader. */
function reap(judgement: Judgement, log: LogId, now: number, rowsMax: number): number {
  const { rows, view } = judgement;
  const incarnation = view.incarnationOf(log);
  if (incarnation === null) return 0;
  const until = firstNeeded(log, view, judgement.needed);
  const isOver = until === Number.POSITIVE_INFINITY;
  const producersBefore = isOver ? until : now - PRODUCER_MEMORY_MS;
  const unread = { log, until, stateIndex: incarnation.index, producersBefore };
  let removed = rows.removeBatches(unread, rowsMax);
  if (removed < rowsMax) removed += rows.removeSegments(unread, rowsMax - removed);
  if (isOver && removed < rowsMax) removed += rows.removeMetadata(log, rowsMax - removed);
  const source = incarnation.state.fork?.source ?? null;
  if (source === null || removed >= rowsMax) return removed;
  // Without this, each query about the source would look at all forks that it ever had.
  if (isOver && !isHeld(log, view, judgement.held)) rows.detach(log);
  return removed + reap(judgement, source, now, rowsMax - removed);
}
