/**
 * Lets a follower commit an entry without waiting for its leader to do so (decision 32).
 *
 * Of three voters, the leader and one follower are a majority. When a follower forwards a request, the
 * leader's answer says how far the leader's log is durable. Once the follower's own copy is durable too, it
 * can commit and answer, which saves a round trip. A follower with readers gets the same message unasked.
 * This is the commit rule of paper §5.4.2, with another node doing the counting.
 */
import { isJoint } from "./configuration.ts";
import type { LeaderDurable } from "./messages.ts";
import type { Progress } from "./progress.ts";
import type { WritePosition } from "./ready.ts";
import type { Leader, State } from "./state.ts";
import { type Index, type NodeId, toIndex } from "./types.ts";

/**
 * Returns the message that lets a follower count the leader's copy of the log, at least up to `index`.
 * Returns null if the follower has to wait for the leader's commit instead.
 */
export function delegateCommit(state: State, leader: Leader, to: NodeId, index: Index): LeaderDurable | null {
  const { id: from, currentTerm: term } = state;
  const { durableIndex } = leader;
  // Entries of older terms are never committed by counting (paper §5.4.2).
  if (durableIndex < index || durableIndex < leader.termStart || !isMajorityWith(state, to)) return null;
  // A follower that lags would answer later than the leader.
  const progress = leader.peers.get(to);
  if (progress?.mode !== "replicate" || progress.nextIndex <= index) return null;
  // The follower may now acknowledge an append, or show it to a reader, before this leader knows that it is
  // committed. If that client then reads from the leader, it must see it. So later reads wait for this index.
  leader.delegatedIndex = durableIndex;
  return { type: "LeaderDurable", from, to, term, index: durableIndex };
}

/**
 * Lets a follower with readers commit what has become durable here. This message replaces the notice of the
 * commit, which would leave a round trip later. If `delegateCommit` refuses, that notice is sent as usual.
 */
export function delegateForReaders(state: State, leader: Leader, to: NodeId, progress: Progress): void {
  const { durableIndex } = leader;
  if (!progress.hasReaders || durableIndex <= Math.max(state.commitIndex, progress.sentCommit)) return;
  const message = delegateCommit(state, leader, to, durableIndex);
  if (message === null) return;
  state.effects.messages.push(message);
  progress.sentCommit = durableIndex;
}

/** Whether this node and `peer` form a majority, and no membership change is in progress. */
export function isMajorityWith(
  { id, configuration, configurationIndex, commitIndex }: State,
  peer: NodeId,
): boolean {
  const { voters } = configuration;
  const isStable = configurationIndex <= commitIndex && !isJoint(configuration);
  return isStable && voters.length <= 3 && voters.includes(id) && voters.includes(peer);
}

/** The leader of the current term holds its log durably up to `index`. */
export function onLeaderDurable(state: State, { index }: LeaderDurable): void {
  if (index > state.leaderDurableIndex) state.leaderDurableIndex = index;
}

/**
 * How far a follower may commit once its log is durable up to `position`.
 *
 * The log only counts if it ends with an entry of the current term. Then it is a prefix of the leader's log
 * (paper §5.3), and nothing truncates it in this term. Otherwise the follower might hold a deposed leader's
 * entry at the same index, and would commit the wrong one.
 */
export function committableAt(state: State, position: WritePosition): Index {
  if (position.lastTerm !== state.currentTerm) return state.commitIndex;
  // A membership change has begun since the leader sent `LeaderDurable`. The two nodes may not be a quorum of
  // the new configuration.
  if (state.configurationIndex > state.leaderDurableIndex) return state.commitIndex;
  return toIndex(Math.max(state.commitIndex, Math.min(state.leaderDurableIndex, position.lastIndex)));
}
