import { advanceMembership, noteCatchUp } from "./membership.ts";
import type {
  AppendEntriesAccepted,
  AppendEntriesRejected,
  Faulty,
  InstallSnapshotResponse,
} from "./messages.ts";
import { acceptedUpTo, type Progress, probeFrom, reachedByMajority } from "./progress.ts";
import { beginSnapshot, pauseSnapshot, toldOfSnapshot } from "./snapshot.ts";
import { type Leader, lastIndexWithTermAtMost, releaseCommitted, type State } from "./state.ts";
import { type Index, invariant, type NodeId, toIndex } from "./types.ts";

/** The peer's log matches the leader's up to the end of the sent entries. */
export function onAccepted(state: State, leader: Leader, message: AppendEntriesAccepted, now: number): void {
  const progress = acknowledge(leader, message.from, message.round, now);
  if (progress === null) return;
  // A late answer may set `hasReaders`, but must not clear it.
  const isLate = message.round < progress.ackedRound || message.matchIndex < progress.matchIndex;
  progress.hasReaders = message.hasReaders || (isLate && progress.hasReaders);
  if (!isLate) progress.storageBytes = message.storageBytes;
  if (!isLate) progress.format = message.format;
  holdsUpTo(state, progress, message.from, message.matchIndex);
  if (message.asleep) progress.asleepRound = Math.max(progress.asleepRound, message.round);
  noteCatchUp(state, leader, message.from, now);
  advance(state, leader, now);
}

/** The peer has answered a snapshot chunk. It holds the leader's log up to its commit index. */
export function onInstallSnapshotResponse(
  state: State,
  leader: Leader,
  { from, prevIndex, commitIndex }: InstallSnapshotResponse,
  now: number,
): void {
  const progress = acknowledge(leader, from, 0, now);
  if (progress === null) return;
  const isGap = prevIndex > commitIndex && prevIndex < progress.nextIndex;
  if (progress.mode === "snapshot")
    toldOfSnapshot(progress, commitIndex, isGap, now, state.options.electionTimeoutMs);
  holdsUpTo(state, progress, from, commitIndex);
  noteCatchUp(state, leader, from, now);
  advance(state, leader, now);
}

/**
 * A peer that is receiving a snapshot gets entries again once it holds the log up to the snapshot's index.
 */
function holdsUpTo(state: State, progress: Progress, peer: NodeId, matchIndex: Index): void {
  invariant(matchIndex <= state.lastIndex, `node ${peer} holds more than its leader`);
  if (progress.mode !== "snapshot" || matchIndex >= state.snapshot.index) acceptedUpTo(progress, matchIndex);
  else progress.matchIndex = toIndex(Math.max(progress.matchIndex, matchIndex));
}

/** The logs differ at `prevIndex`, or the peer's is shorter: go back by whole terms (paper §5.3, end). */
export function onRejected(state: State, leader: Leader, message: AppendEntriesRejected, now: number): void {
  const progress = acknowledge(leader, message.from, message.round, now);
  if (progress === null) return;
  // The peer rejects a message that announces a commit if it arrives before the entries. So that commit must
  // be sent again.
  progress.sentCommit = message.commitIndex;
  if (progress.mode === "snapshot") {
    toldOfSnapshot(progress, message.commitIndex, false, now, state.options.electionTimeoutMs);
    return;
  }
  const afterMatch = progress.matchIndex + 1;
  if (progress.mode === "replicate") {
    if (message.prevIndex > progress.matchIndex) probeFrom(progress, toIndex(afterMatch), false);
    return;
  }
  if (message.prevIndex !== progress.nextIndex - 1) return;
  const hint = toIndex(Math.min(message.hintIndex, message.prevIndex - 1));
  if (Math.max(hint, progress.matchIndex) < state.snapshot.index) {
    beginSnapshot(progress, message.commitIndex, now);
    return;
  }
  const meeting = lastIndexWithTermAtMost(state, hint, message.hintTerm);
  const next = toIndex(Math.max(afterMatch, meeting + 1));
  // The same probe waits for the heartbeat. Sent at once, it could be rejected again without end.
  if (next < progress.nextIndex) probeFrom(progress, next, false);
}

/**
 * The peer takes no part any more. Its entries in flight count as lost, so the shard stays awake until the
 * peer is replaced.
 */
export function onFaulty(leader: Leader, { from, fault }: Faulty): void {
  const progress = leader.peers.get(from);
  if (progress === undefined) return;
  progress.fault = fault;
  onUnreachable(progress);
}

/** A message to the peer was lost, or may have been: probe the peer with the next heartbeat. */
export function onUnreachable(progress: Progress): void {
  progress.isSilent = true;
  const next = progress.mode === "replicate" ? toIndex(progress.matchIndex + 1) : progress.nextIndex;
  if (progress.mode === "snapshot") pauseSnapshot(progress);
  else probeFrom(progress, next, true);
}

/**
 * Notes an answer. Even a rejection shows that the peer still follows. Null: the peer was removed meanwhile.
 */
function acknowledge(leader: Leader, from: NodeId, round: number, now: number): Progress | null {
  const progress = leader.peers.get(from);
  if (progress === undefined) return null;
  progress.ackedAt = now;
  progress.answeredAt = now;
  progress.isSilent = false;
  progress.fault = null;
  progress.ackedRound = Math.max(progress.ackedRound, round);
  return progress;
}

/** The leader's own log is durable up to `index`. */
export function onOwnLogDurable(state: State, leader: Leader, index: Index, now: number): void {
  if (index > leader.durableIndex) leader.durableIndex = index;
  advance(state, leader, now);
}

/** More entries are durable: commits what it can, and takes the next step of a change of the members. */
function advance(state: State, leader: Leader, now: number): void {
  advanceCommit(state, leader);
  advanceMembership(state, leader, now);
}

/**
 * Commits what a majority holds durably. Only entries of the leader's own term are committed this way (paper
 * §5.4.2).
 */
function advanceCommit(state: State, leader: Leader): void {
  const held = reachedByMajority(
    state.configuration,
    (id) => leader.peers.get(id)?.matchIndex ?? leader.durableIndex,
  );
  if (held < leader.termStart || held <= state.commitIndex) return;
  state.commitIndex = toIndex(held);
  releaseCommitted(leader.proposals, state.commitIndex);
}
