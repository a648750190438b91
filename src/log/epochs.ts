/**
 * Epochs tell a reader whether the records that it has are still part of its log (decision 58).
 *
 * A log begins a new epoch when it is created, forked or restored. Each record belongs to the epoch in which
 * it was appended. So two records with the same position and epoch are the same, and so are all before them.
 * Kafka's leader epochs (KIP-320) and Raft's terms work in that way. But these ids have no order, because a
 * restored cluster can't know which ones the lost cluster has used.
 */
import { type Epoch, type LogState, type Seq, toSeq } from "./types.ts";

export type EpochHistory = Pick<LogState, "epochs" | "start" | "createdAt">;

/**
 * A log's first epoch is named after its creation time. A constant would not do. Suppose that a log is newer
 * than the backup, and an append creates it again. No restore has touched it, but its history has changed.
 */
const epochsOf = ({ epochs, start, createdAt }: EpochHistory): readonly Epoch[] =>
  epochs ?? [{ id: createdAt, start }];

/** The epoch of the record before `position`. Undefined if the log's history begins there, or later. */
export const epochBefore = (history: EpochHistory, position: number): number | undefined =>
  epochsOf(history).findLast(({ start }) => start < position)?.id;

/** The epochs of a log that shares the records before `start` with `history`, and then goes its own way. */
export function branchEpochsAt(history: EpochHistory, start: Seq, id: number): readonly Epoch[] {
  return [...epochsOf(history).filter((epoch) => epoch.start < start), { id, start }];
}

/**
 * The epochs of an imported log. An import begins with an empty epoch, which stands for the history that its
 * file lacks.
 */
export const importedEpochs = (id: number): readonly Epoch[] => [
  { id: 0, start: toSeq(0) },
  { id, start: toSeq(0) },
];

/**
 * Whether a log was created by an import, which alone leaves an empty first epoch. Unlike
 * `LogState.restored`, epochs outlast a later restore.
 */
export const isImported = ({ epochs, fork }: LogState): boolean => fork === null && epochs?.[1]?.start === 0;

/** Like `branchEpochsAt`, for a restore. An imported log stays one, even if it shares no records. */
export const restoredEpochs = (state: LogState, shared: Seq, id: number): readonly Epoch[] =>
  shared === 0 && isImported(state) ? importedEpochs(id) : branchEpochsAt(state, shared, id);

/** Whether the record before `position` is not the one from `epoch`. Without an epoch, nobody can tell. */
export function hasOtherEpoch(history: EpochHistory, position: number, epoch: number | undefined): boolean {
  return epoch !== undefined && (epochBefore(history, position) ?? epoch) !== epoch;
}

/**
 * The epoch of the states in a log. Unlike a record's, it is new after a restore even if nothing was appended
 * since: the restore may have undone a repair, and Raft indexes start again.
 */
export const stateEpoch = ({ changedAt }: Pick<LogState, "changedAt">): number => changedAt.incarnation;
