import { reachedByMajority, reachedByReadQuorum } from "./progress.ts";
import type { Asker, Leader, PendingRead, PendingReads, State } from "./state.ts";
import { type Index, type NodeId, toIndex } from "./types.ts";

export const noReads = (): PendingReads => ({ round: 0, confirmedRound: 0, waiting: [], contexts: 0 });

/**
 * Begins a read that covers the index `atLeast` and all committed entries, and returns its context. If
 * `asker` is in this term, its request counts as its answer to the next round: when the read began, it had
 * voted for no later leader.
 */
export function beginRead(
  state: State,
  leader: Leader,
  atLeast: Index,
  asker: Asker | null,
  mayWrite: boolean,
): number {
  const { reads } = leader;
  reads.contexts += 1;
  const index = toIndex(Math.max(atLeast, state.commitIndex, leader.termStart, leader.delegatedIndex));
  const follower = asker?.term === state.currentTerm ? asker.id : null;
  const { lastIndex } = state;
  reads.waiting.push({
    context: reads.contexts,
    round: reads.round + 1,
    index,
    follower,
    lastIndex,
    mayWrite,
    majorityAt: null,
  });
  return reads.contexts;
}

/** Opens the next round if a read waits for it, and if the last round was answered or may be lost. */
export function openRound(reads: PendingReads, mayBeLost: boolean): void {
  const newest = reads.waiting.at(-1)?.round ?? 0;
  if (newest > reads.round && (reads.confirmedRound === reads.round || mayBeLost)) reads.round += 1;
}

/** Releases the reads that are confirmed and whose index is committed. */
export function settleReads(state: State, leader: Leader): void {
  const { reads } = leader;
  if (reads.waiting.length === 0) return;
  // This node confirms every round itself, also the next one.
  const answered = (id: number): number => leader.peers.get(id)?.ackedRound ?? Number.POSITIVE_INFINITY;
  reads.confirmedRound = reachedByMajority(state.configuration, answered);
  const quorumRound = reachedByReadQuorum(state.configuration, answered);
  const confirmedWith = (follower: NodeId): number =>
    reachedByReadQuorum(state.configuration, (id) =>
      id === follower ? Number.POSITIVE_INFINITY : answered(id),
    );
  const isConfirmed = ({ round, follower, lastIndex }: PendingRead): boolean =>
    round <= quorumRound ||
    lastIndex < state.commitIndex ||
    (follower !== null && round <= confirmedWith(follower));
  const isSettled = (read: PendingRead): boolean => isConfirmed(read) && read.index <= state.commitIndex;
  for (const { context, index, follower } of reads.waiting.filter(isSettled)) {
    state.effects.reads.push({ context, index });
    // The reader waits until its follower learns of the commit. There may be no further round that tells the
    // follower.
    const progress = follower === null ? undefined : leader.peers.get(follower);
    if (progress !== undefined) progress.hasReaders = true;
  }
  reads.waiting = reads.waiting.filter((read) => !isSettled(read));
}

/**
 * Whether the waiting reads need a new entry, because a majority answers and a read quorum does not. Call it
 * after `settleReads`. Once a majority has answered, the slower peers have half of `heartbeatMs` to answer.
 * After that, reads do not wait for them until they answer again.
 */
export function readsNeedEntry(state: State, { reads, peers, transfer }: Leader, now: number): boolean {
  const [oldest] = reads.waiting;
  if (oldest === undefined || state.commitIndex < state.lastIndex) return false;
  if (oldest.round <= reads.confirmedRound) oldest.majorityAt ??= now;
  if (oldest.majorityAt !== null && now - oldest.majorityAt >= state.options.heartbeatMs / 2) {
    for (const progress of peers.values()) progress.isSilent ||= progress.ackedRound < oldest.round;
  }
  // The target of a transfer must reach the end of the log, so no entry is added.
  if (transfer !== null && peers.get(transfer.to)?.isSilent === false) return false;
  const answers = (id: NodeId): number => (peers.get(id)?.isSilent ? 0 : 1);
  return reachedByMajority(state.configuration, answers) > reachedByReadQuorum(state.configuration, answers);
}

/**
 * Whether a read wants a new entry at once (decision 32). Its commit needs only the nearest majority, and a
 * read quorum is larger than that from three voters on. At most one such entry is in flight: the reads that
 * come meanwhile share the next one.
 */
export function readsWantEntry(state: State, leader: Leader): boolean {
  if (state.commitIndex < state.lastIndex || state.configuration.voters.length < 3) return false;
  settleReads(state, leader);
  return leader.reads.waiting.some(({ mayWrite }) => mayWrite);
}
