import { PRODUCER_MEMORY_MS } from "../log/limits.ts";
import type { LogId } from "../log/types.ts";
import { firstNeeded, isHeld, type Life, type LogView } from "../log/view.ts";
import type { Index, SnapshotMark } from "../raft/types.ts";
import type { PLAIN, RowKind } from "./row.ts";

type MilestoneKind = Exclude<RowKind, typeof PLAIN>;

interface StateChange {
  readonly log: LogId;
  readonly name: string;
  readonly timestamp: number;
}

/** The facts of a row that is more than a batch, by its kind. */
interface Details {
  readonly noop: object;
  readonly configuration: object;
  readonly create: { readonly log: LogId; readonly name: string };
  readonly alter: StateChange;
  readonly trim: StateChange;
  readonly delete: StateChange;
  readonly archive: StateChange;
  readonly document: { readonly log: LogId; readonly key: string };
}

/** A compacted row that is more than a batch. */
export type Milestone = {
  readonly [K in MilestoneKind]: { readonly index: Index; readonly kind: K } & Details[K];
}[MilestoneKind];

/** Batches of one life that can't be read any more, or are read from volumes. */
export interface Unread {
  readonly log: LogId;
  /** The batches that end at or before this record; infinite: all. */
  readonly until: number;
  /** The row of the life's state: kept, although it may be that of a volume. */
  readonly stateIndex: Index;
  /** A producer's last batch is kept, without its records, unless it was appended before this time; infinite: none is kept. */
  readonly producersBefore: number;
}

/** The compacted rows of a node, with the operations that the removal of dead rows needs. */
export interface CompactedRows {
  /** The first row in (after, upTo] that is more than a batch. */
  next(after: Index, upTo: Index): Milestone | null;
  /** The newest life of a name that has a row before `index`. */
  lifeBefore(name: string, index: Index): LogId | null;
  configurationBefore(index: Index): Index | null;
  /** Lives that have rows, but none with a state; `max` at most. Goes through all lives. */
  strays(max: number): readonly LogId[];
  /** The newest row before `index` with a state of this life. */
  stateBefore(log: LogId, index: Index): Index | null;
  /** The newest row before `index` of a document. */
  documentBefore(log: LogId, key: string, index: Index): Index | null;
  remove(index: Index): void;
  /** Reduces a row with a state to its batch or its producer's tuple. Removes a row that has neither. */
  retire(index: Index): void;
  /** Takes a fork out of the forks of its source. Its state still names the source. */
  detach(fork: LogId): void;
  /** Removes all rows of a life, `rowsMax` at most; the rows by which it is found come last. Returns how many. */
  removeLife(log: LogId, rowsMax: number): number;
  /** Removes documents of a life, `rowsMax` at most. Returns how many. */
  removeDocuments(log: LogId, rowsMax: number): number;
  /** Removes batches, or the records of a producer's last one, oldest first: `rowsMax` at most. Returns how many. */
  removeBatches(unread: Unread, rowsMax: number): number;
  /** Removes the rows of volumes, oldest first, `rowsMax` at most. Returns how many. */
  removeVolumes(unread: Unread, rowsMax: number): number;
}

/** The rows to judge, as of `upTo`. */
interface Judgement {
  readonly rows: CompactedRows;
  /** As of `upTo`. */
  readonly view: LogView;
  /** The rows up to here may have come in a snapshot, without rows that were dead at the sender. */
  readonly readableIndex: Index;
  /** The results of `firstNeeded` so far. Each looks at all forks of its log, and many rows may ask for the same one. */
  readonly needed: Map<LogId, number>;
  /** The same for `isHeld`. */
  readonly held: Map<LogId, boolean>;
}

/**
 * Removes the rows that are dead as of `upTo`: no-ops; configurations, states and documents that later ones replace (a
 * batch that came with a state stays, so in the end a log has one row with a state); batches that are in volumes; batches and
 * volumes that are trimmed, or belong to deleted logs, unless a fork reads them; and all lives of a name but the newest, whose end stays because the
 * next life continues there. Judges the rows after `judgedIndex` in order, reads or removes about `rowsMax` of them,
 * and returns how far it came. `view` is as of `upTo`. Once all rows of a snapshot are judged, up to `readableIndex`,
 * lives that it left without a state are removed too.
 */
export function removeDeadRows(
  rows: CompactedRows,
  view: LogView,
  judgedIndex: Index,
  { index: upTo, readableIndex }: Pick<SnapshotMark, "index" | "readableIndex">,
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
    const removed = removeDeadBy(judgement, row, room);
    // There may be more, so the row is judged again.
    if (removed >= room) return judged;
    judged = row.index;
    room -= removed + 1;
  }
  return judged;
}

/**
 * The parts of a snapshot are read at different times. If a log was deleted and its name was used again meanwhile, the
 * first part has rows of a life that later parts do not mention.
 */
function removeStrays(rows: CompactedRows, rowsMax: number): number {
  let removed = 0;
  for (const life of rows.strays(rowsMax))
    if (removed < rowsMax) removed += rows.removeLife(life, rowsMax - removed);
  return removed;
}

/** Removes the rows that `row` made dead, up to `rowsMax` of them. */
function removeDeadBy(judgement: Judgement, row: Milestone, rowsMax: number): number {
  const { rows } = judgement;
  switch (row.kind) {
    case "noop":
      rows.remove(row.index);
      return 1;
    case "configuration":
      return removeOne(rows, rows.configurationBefore(row.index));
    case "create":
      return removeLivesBefore(judgement, row.name, row.index, rowsMax);
    case "alter":
    case "trim":
    case "delete":
    case "archive":
      return removeBeforeState(judgement, row, rowsMax);
    case "document":
      return removeOne(rows, rows.documentBefore(row.log, row.key, row.index));
  }
}

/**
 * Removes the state before, and also earlier lives: the row that began this life may have been removed at the sender of
 * a snapshot, and so never judged here. The same holds for a row that trimmed it.
 */
function removeBeforeState(
  judgement: Judgement,
  { kind, log, name, index, timestamp }: Extract<Milestone, StateChange>,
  rowsMax: number,
): number {
  const { rows, view, readableIndex } = judgement;
  const before = rows.stateBefore(log, index);
  if (before !== null) rows.retire(before);
  let removed = before === null ? 0 : 1;
  if (removed < rowsMax) removed += removeLivesBefore(judgement, name, log, rowsMax - removed);
  if (kind === "archive" && removed < rowsMax) removed += removeArchived(judgement, log, rowsMax - removed);
  if (removed >= rowsMax) return removed;
  const life = view.lifeOf(log);
  // The row of a volume may be that of the state, and stays then, although its records are trimmed.
  const mayBeLeft = isTrimmed(life) && (index <= readableIndex || life.state.archived > 0);
  if (kind !== "trim" && kind !== "delete" && !mayBeLeft) return removed;
  return removed + reap(judgement, log, timestamp, rowsMax - removed);
}

/**
 * Removes the batches of a log that its volumes have. Their producers stay known: the records are still in the log, so a retry must
 * not store them again.
 */
function removeArchived({ rows, view }: Judgement, log: LogId, rowsMax: number): number {
  const life = view.lifeOf(log);
  if (life === null) return 0;
  const { archived: until } = life.state;
  return rows.removeBatches({ log, until, stateIndex: life.index, producersBefore: 0 }, rowsMax);
}

/** A fork does not show whether it was trimmed or began at this record. */
function isTrimmed(life: Life | null): life is Life {
  return life !== null && (life.state.fork !== null || life.state.earliest > life.state.start);
}

/** There is at most one, because each one removed the one before it. */
function removeOne(rows: CompactedRows, index: Index | null): number {
  if (index === null) return 0;
  rows.remove(index);
  return 1;
}

function removeLivesBefore(judgement: Judgement, name: string, index: Index, rowsMax: number): number {
  const { rows, view } = judgement;
  let removed = 0;
  let life = rows.lifeBefore(name, index);
  while (life !== null && removed < rowsMax) {
    // Its source first, while it is known. The life is over already, whether its rows are there or not.
    const source = view.lifeOf(life)?.state.fork?.source ?? null;
    if (source !== null) removed += reap(judgement, source, 0, rowsMax - removed);
    if (removed < rowsMax) removed += rows.removeLife(life, rowsMax - removed);
    life = rows.lifeBefore(name, index);
  }
  return removed;
}

/**
 * Removes the unreadable records of a log and of its sources: a fork that is over, or trimmed, may have been the last
 * that read them.
 */
function reap(judgement: Judgement, log: LogId, now: number, rowsMax: number): number {
  const { rows, view } = judgement;
  const life = view.lifeOf(log);
  if (life === null) return 0;
  const until = firstNeeded(log, view, judgement.needed);
  const isOver = until === Number.POSITIVE_INFINITY;
  const producersBefore = isOver ? until : now - PRODUCER_MEMORY_MS;
  const unread = { log, until, stateIndex: life.index, producersBefore };
  let removed = rows.removeBatches(unread, rowsMax);
  if (removed < rowsMax) removed += rows.removeVolumes(unread, rowsMax - removed);
  if (isOver && removed < rowsMax) removed += rows.removeDocuments(log, rowsMax - removed);
  const source = life.state.fork?.source ?? null;
  if (source === null || removed >= rowsMax) return removed;
  // Otherwise each question about the source would look at all forks that it ever had.
  if (isOver && !isHeld(log, view, judgement.held)) rows.detach(log);
  return removed + reap(judgement, source, now, rowsMax - removed);
}
