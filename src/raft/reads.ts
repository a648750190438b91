/**
 * Linearizable reads (ReadIndex, thesis §6.4). They don't depend on clocks.
 *
 * A leader may have been deposed without knowing it. So before it serves a read, it must confirm that it
 * still led after the read began. Either of these confirms it:
 * - A read quorum answers a round that was sent after the read began. A round is one numbered AppendEntries
 *   to each peer. Reads that arrive during a round share the next one.
 * - An entry that was appended after the read began is committed.
 *
 * The thesis only needs a majority, but a Durable Object can briefly have two instances (decision 21).
 * Suppose that a follower's new instance helps to elect a new leader, while its old instance still answers
 * the old leader's heartbeats. The old leader would see a majority and serve stale data. A read quorum is
 * large enough to tolerate one such answer. A commit needs no extra voter, because an old instance can't
 * write.
 */
import { reachedByMajority, reachedByReadQuorum } from "./progress.ts";
import type { Leader, PendingRead, PendingReads, ReadRequester, State } from "./state.ts";
import { type Index, type NodeId, toIndex } from "./types.ts";

/** With this many entries in flight, the shard is busy, and the next append confirms a read soon enough. */
const BUSY_ENTRIES = 4;

export const noReads = (): PendingReads => ({
  round: 0,
  confirmedRound: 0,
  waiting: [],
  contexts: 0,
  noopIndex: toIndex(0),
});

/**
 * Begins a read that covers the index `atLeast` and all committed entries, and returns its context.
 *
 * If the peer that forwarded the read is in this term, its request counts as its answer to the next round.
 * The request proves that the peer had not voted for a later leader when the read began.
 */
export function beginRead(
  state: State,
  leader: Leader,
  atLeast: Index,
  asker: ReadRequester | null,
  mayWrite: boolean,
): number {
  const { reads } = leader;
  reads.contexts += 1;
  // The commit index alone may be too low. A new leader only knows what its predecessor committed once its
  // own no-op is committed (paper §8), and a follower may have committed up to `delegatedIndex`.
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
  const isLastRoundOver = reads.confirmedRound === reads.round || mayBeLost;
  if (newest > reads.round && isLastRoundOver) reads.round += 1;
}

/** Releases the reads that are confirmed and whose index is committed. */
export function settleReads(state: State, leader: Leader): void {
  const { reads } = leader;
  if (reads.waiting.length === 0) return;
  // The leader is not among its own peers. It confirms every round, including the next one.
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
    // The reader now waits for its follower to learn of the commit. No further round may be coming, so make
    // sure that the leader announces the commit before the next heartbeat.
    const progress = follower === null ? undefined : leader.peers.get(follower);
    if (progress !== undefined) progress.hasReaders = true;
  }
  reads.waiting = reads.waiting.filter((read) => !isSettled(read));
}

/**
 * Whether the waiting reads need a new entry to confirm them. Call it after `settleReads`.
 *
 * Suppose that one of three voters is down. A read quorum needs all three, but the other two can still commit
 * a no-op. Once a majority has answered, slower peers get half of `heartbeatMs` to follow. After that they
 * are marked as silent, and reads don't wait for them until they answer again.
 */
export function readsNeedEntry(state: State, { reads, peers, transfer }: Leader, now: number): boolean {
  const [oldest] = reads.waiting;
  // Wait while any entry is uncommitted. Otherwise a leader that can't commit would append a no-op each time.
  if (oldest === undefined || state.commitIndex < state.lastIndex) return false;
  if (oldest.round <= reads.confirmedRound) oldest.majorityAt ??= now;
  if (oldest.majorityAt !== null && now - oldest.majorityAt >= state.options.heartbeatMs / 2) {
    for (const progress of peers.values()) progress.isSilent ||= progress.ackedRound < oldest.round;
  }
  // The target of a transfer must reach the end of the log, so no entry is added. A silent target is the
  // exception, because reads would then be blocked until the transfer timed out.
  if (transfer !== null && peers.get(transfer.to)?.isSilent === false) return false;
  // An entry is needed if the voters that are not silent form a majority, but not a read quorum.
  const answers = (id: NodeId): number => (peers.get(id)?.isSilent ? 0 : 1);
  return reachedByMajority(state.configuration, answers) > reachedByReadQuorum(state.configuration, answers);
}

/**
 * Whether to append a no-op right away to speed up a read (decision 32). A commit only needs the nearest
 * majority, while a read quorum may have to wait for a distant voter. At most one such entry is in flight,
 * and reads that arrive in the meantime share the next one. So any number of reads costs one entry for each
 * round trip.
 */
export function readsWantEntry(state: State, leader: Leader): boolean {
  // With one or two voters, a read quorum is no larger than a majority, so an entry would save no time.
  if (state.configuration.voters.length < 3) return false;
  const { commitIndex, lastIndex } = state;
  if (commitIndex < leader.reads.noopIndex || lastIndex - commitIndex >= BUSY_ENTRIES) return false;
  settleReads(state, leader);
  // An entry in flight that came after a read began confirms it already.
  return leader.reads.waiting.some((read) => read.mayWrite && read.lastIndex === lastIndex);
}
