import { isJoint } from "./configuration.ts";
import type { LeaderDurable } from "./messages.ts";
import type { WritePosition } from "./ready.ts";
import type { Leader, State } from "./state.ts";
import { type Index, type NodeId, toIndex } from "./types.ts";

/**
 * Lets a follower count the leader's copy of the log, at least up to `index` (decision 32). Of three voters,
 * these two are a majority. So the follower can commit one round trip before the leader could tell it to.
 * Null: the leader must commit.
 */
export function delegateCommit(state: State, leader: Leader, to: NodeId, index: Index): LeaderDurable | null {
  const { id: from, currentTerm: term } = state;
  const { durableIndex } = leader;
  // Entries of older terms are never committed by counting (paper §5.4.2).
  if (durableIndex < index || durableIndex < leader.termStart || !isMajorityWith(state, to)) return null;
  // A follower that lags would answer later than the leader.
  const progress = leader.peers.get(to);
  if (progress?.mode !== "replicate" || progress.nextIndex <= index) return null;
  leader.delegatedIndex = durableIndex;
  return { type: "LeaderDurable", from, to, term, index: durableIndex };
}

/** Whether this node and `peer` are a majority, and no change of the members is in flight. */
function isMajorityWith(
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
 * What a follower may commit once its log is durable up to `position`. If that log ends with an entry of the
 * current term, it is a prefix of the leader's log (paper §5.3), and nothing truncates it in this term.
 */
export function committableAt(state: State, position: WritePosition): Index {
  if (position.lastTerm !== state.currentTerm) return state.commitIndex;
  // A change of the members has begun since the leader vouched. Each commit needs a quorum of the
  // configuration in force.
  if (state.configurationIndex > state.leaderDurableIndex) return state.commitIndex;
  return toIndex(Math.max(state.commitIndex, Math.min(state.leaderDurableIndex, position.lastIndex)));
}
