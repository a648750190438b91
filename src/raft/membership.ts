/**
 * Membership changes by joint consensus (paper §6, thesis §4.3). A change has up to three steps:
 *
 * - New nodes join as learners and catch up (thesis §4.2.1).
 * - A joint configuration requires a majority of the old voters and a majority of the new ones.
 * - The final configuration drops the old voters.
 *
 * Each step is an entry, so a new leader can continue a change from its log alone. A leader only appends a
 * step once the previous one is committed. Otherwise some nodes could still be using the old voters while
 * others use only the new ones, and each group could elect a leader.
 *
 * A new leader takes no step until it has committed an entry of its own term (`termStart`). Until then its
 * commit index may lag, so it can't tell whether the previous step is committed.
 */
import {
  type Configuration,
  encodeConfiguration,
  isJoint,
  isMember,
  isVoter,
  membersOf,
  type Replacement,
} from "./configuration.ts";
import { appendEntry, beginCatchUps } from "./leader.ts";
import { createProgress, reachedByMajority } from "./progress.ts";
import { becomeFollower, type Leader, type State } from "./state.ts";
import type { Index, NodeId } from "./types.ts";

/** A membership change. It takes effect as a whole, once the added nodes have caught up. */
export interface ConfigurationChange {
  /** The nodes to add. Ids are never reused: a node that had forgotten its vote could vote twice. */
  readonly add: readonly { readonly id: NodeId; readonly region: string }[];
  readonly remove: readonly NodeId[];
  /** The index that the current configuration must have, or null to skip this check. */
  readonly expectedIndex: Index | null;
  /** Set if the leader started this change automatically, to replace a faulty member. */
  readonly replacement?: Replacement;
}

/** Why a change was refused. A refused change has no effect. */
export type ChangeRefusal =
  /**
   * The leader has committed no entry of its own term yet, or has just woken and waits for its peers. Try
   * again soon.
   */
  | "not-ready"
  /** Another change is in progress. To cancel it, remove its learners while they are still catching up. */
  | "change-in-progress"
  /** The configuration in force is not the expected one. */
  | "stale-configuration"
  /** A node to remove is not a member. */
  | "no-such-member"
  /** The id of a node to add has been used before. */
  | "used-id"
  /** No voter would be left, or the change is empty. */
  | "empty-change"
  /** No majority of the new voters has answered recently, so they could not commit anything. */
  | "no-quorum";

/** Checks a change against the configuration in force, and returns the configuration of its first step. */
export function nextConfiguration(
  state: State,
  leader: Leader,
  change: ConfigurationChange,
  now: number,
): Configuration | ChangeRefusal {
  const { configuration, configurationIndex, commitIndex } = state;
  if (commitIndex < leader.termStart) return "not-ready";
  if (change.expectedIndex !== null && change.expectedIndex !== configurationIndex)
    return "stale-configuration";
  if (isJoint(configuration) || configurationIndex > commitIndex) return "change-in-progress";
  const isCancel =
    change.add.length === 0 && change.remove.every((id) => configuration.learners.includes(id));
  if (configuration.learners.length > 0 && !isCancel) return "change-in-progress";
  const refusal = refusalOf(configuration, change);
  if (refusal !== null) return refusal;
  const next = changed(configuration, change);
  // A joint configuration applies as soon as it is appended. If most of its new voters were down, the shard
  // could commit nothing more, not even a change back.
  if (!isJoint(next) || isAlive(state, leader, next.voters, now)) return next;
  return isAlive(state, leader, next.voters, now, "ackedAt") ? "not-ready" : "no-quorum";
}

/**
 * The voter that the leader may replace now, if any. Only a voter that answers `Faulty` is replaced. A silent
 * one is not, because an unreachable region comes back. No other change may be in progress, and the healthy
 * voters that answer must form a majority.
 */
export function dueReplacement(state: State, now: number): Pick<Replacement, "member" | "fault"> | null {
  const { role, configuration, configurationIndex, commitIndex, sleepState, electionTimeoutMs } = state;
  if (role.name !== "leader" || sleepState !== null || role.transfer !== null) return null;
  const isChanging = isJoint(configuration) || configuration.learners.length > 0;
  if (isChanging || commitIndex < Math.max(role.termStart, configurationIndex)) return null;
  const heardAt = reachedByMajority(configuration, (id) => {
    // The leader has no entry in `peers`, and counts as having answered just now.
    const progress = role.peers.get(id);
    return progress?.fault ? Number.NEGATIVE_INFINITY : (progress?.answeredAt ?? now);
  });
  if (now - heardAt >= electionTimeoutMs) return null;
  for (const [member, { fault }] of role.peers) if (fault !== null) return { member, fault };
  return null;
}

/**
 * Whether a majority of `voters` has answered within an election timeout. With `ackedAt`, a peer also counts
 * if the leader has only just begun to wait for it, after an election or a sleep. The leader itself always
 * counts.
 */
function isAlive(
  { electionTimeoutMs }: State,
  leader: Leader,
  voters: readonly NodeId[],
  now: number,
  by: "answeredAt" | "ackedAt" = "answeredAt",
): boolean {
  const heardAt = reachedByMajority({ voters, outgoing: [] }, (id) => leader.peers.get(id)?.[by] ?? now);
  return now - heardAt < electionTimeoutMs;
}

function refusalOf(
  { voters, learners, nextId }: Configuration,
  { add, remove }: ConfigurationChange,
): ChangeRefusal | null {
  if (!remove.every((id) => voters.includes(id) || learners.includes(id))) return "no-such-member";
  const ids = add.map(({ id }) => id);
  if (ids.some((id, at) => id < nextId || ids.indexOf(id) !== at)) return "used-id";
  const isEmpty = add.length === 0 && remove.length === 0;
  const leftVoters = voters.filter((id) => !remove.includes(id)).length + add.length;
  return isEmpty || leftVoters === 0 ? "empty-change" : null;
}

/**
 * The first step of a change. Added nodes become learners, while a pure removal goes straight to joint
 * consensus.
 */
function changed(before: Configuration, { add, remove, replacement }: ConfigurationChange): Configuration {
  if (before.learners.length > 0) return withoutLearners(before, remove);
  const staying = before.voters.filter((id) => !remove.includes(id));
  if (add.length === 0) return jointOf(before, staying);
  const ids = add.map(({ id }) => id);
  return {
    ...before,
    ...(replacement && { replacement }),
    learners: ids,
    leaving: remove,
    regions: { ...before.regions, ...Object.fromEntries(add.map(({ id, region }) => [id, region])) },
    nextId: Math.max(before.nextId, ...ids.map((id) => id + 1)),
  };
}

function withoutLearners(before: Configuration, remove: readonly NodeId[]): Configuration {
  const learners = before.learners.filter((id) => !remove.includes(id));
  const leaving = learners.length === 0 ? [] : before.leaving;
  return pruned({ ...before, learners, leaving });
}

function jointOf(before: Configuration, voters: readonly NodeId[]): Configuration {
  return { ...before, voters, outgoing: before.voters, learners: [], leaving: [] };
}

/** Drops the regions of nodes that are no longer members. */
function pruned(configuration: Configuration): Configuration {
  const members = membersOf(configuration);
  const regions = Object.entries(configuration.regions).filter(([id]) => members.includes(Number(id)));
  return { ...configuration, regions: Object.fromEntries(regions) };
}

/** Appends a configuration, which applies immediately, and starts tracking its new members. */
export function appendConfiguration(
  state: State,
  leader: Leader,
  configuration: Configuration,
  now: number,
): Index {
  const index = appendEntry(state, "configuration", encodeConfiguration(configuration));
  for (const id of membersOf(configuration)) {
    if (id !== state.id && !leader.peers.has(id)) leader.peers.set(id, createProgress(index, now));
  }
  leader.catchUps = beginCatchUps(configuration.learners, index, now);
  return index;
}

/**
 * Appends a configuration that permanently allows entries of a newer format. It precedes all such entries, so
 * a node with older code stops at it before it sees one. Returns false if a member has not reported that it
 * understands the format, or if a membership change is in progress.
 */
export function raiseFormat(state: State, leader: Leader, format: number): boolean {
  if (!mayRaiseFormat(state, leader, format)) return false;
  appendEntry(state, "configuration", encodeConfiguration({ ...state.configuration, format }));
  return true;
}

export function mayRaiseFormat(state: State, { peers }: Leader, format: number): boolean {
  const { configuration, configurationIndex, commitIndex } = state;
  const isUnderstood = Array.from(peers.values()).every((peer) => peer.format >= format);
  return isUnderstood && !isJoint(configuration) && configurationIndex <= commitIndex;
}

/**
 * Tracks how a learner catches up (thesis §4.2.1). In each round it receives the entries that were appended
 * during the previous round. It has caught up once a round takes at most an election timeout. If it were
 * promoted earlier, commits that need its copy would stall until it had the whole log.
 */
export function noteCatchUp(state: State, leader: Leader, learner: NodeId, now: number): void {
  const catchUp = leader.catchUps.get(learner);
  const matchIndex = leader.peers.get(learner)?.matchIndex ?? 0;
  if (catchUp === undefined || matchIndex < catchUp.roundEnd) return;
  catchUp.isDone = now - catchUp.roundBeganAt <= state.electionTimeoutMs;
  catchUp.roundEnd = state.lastIndex;
  catchUp.roundBeganAt = now;
}

/**
 * Takes the next step of a change that is in progress: from learners to a joint configuration, and then to
 * the new one.
 */
export function advanceMembership(state: State, leader: Leader, now: number): void {
  const { configuration, configurationIndex, commitIndex } = state;
  if (commitIndex < leader.termStart || configurationIndex > commitIndex) return;
  if (isJoint(configuration)) {
    appendConfiguration(state, leader, pruned({ ...configuration, outgoing: [] }), now);
  } else if (configuration.learners.length > 0) {
    // The target of a leadership transfer needs the whole log, and a new entry would put it behind again.
    if (leader.transfer === null && haveCaughtUp(state, leader, now)) promote(state, leader, now);
  } else {
    dismiss(state, leader, now);
  }
}

function haveCaughtUp({ electionTimeoutMs }: State, leader: Leader, now: number): boolean {
  return Array.from(leader.catchUps).every(([id, { isDone }]) => {
    const silentMs = now - (leader.peers.get(id)?.ackedAt ?? Number.NEGATIVE_INFINITY);
    return isDone && silentMs < electionTimeoutMs;
  });
}

function promote(state: State, leader: Leader, now: number): void {
  const { voters, learners, leaving } = state.configuration;
  const next = [...voters.filter((id) => !leaving.includes(id)), ...learners];
  if (!isAlive(state, leader, next, now)) return;
  appendConfiguration(state, leader, jointOf(state.configuration, next), now);
}

/**
 * Completes a change once its configuration is committed. The leader stops sending to removed nodes, and
 * steps down if it is one of them. A voter that missed its removal finds out when it asks for votes.
 */
function dismiss(state: State, leader: Leader, now: number): void {
  const { configuration, id } = state;
  for (const peer of leader.peers.keys()) if (!isMember(configuration, peer)) leader.peers.delete(peer);
  if (isVoter(configuration, id)) return;
  nameSuccessor(state, leader);
  becomeFollower(state, state.currentTerm, null, now, "removed");
}

/**
 * A leader that leaves names a successor, so that its followers need not wait for an election timeout (thesis
 * §4.2.2).
 */
function nameSuccessor(state: State, leader: Leader): void {
  const { configuration, lastIndex, id: from, currentTerm: term, effects } = state;
  const to = configuration.voters.find((voter) => leader.peers.get(voter)?.matchIndex === lastIndex);
  if (to !== undefined) effects.messages.push({ type: "TimeoutNow", from, to, term, lastIndex });
}
