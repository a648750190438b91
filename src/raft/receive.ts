/**
 * Handles incoming messages, and implements the follower's side of AppendEntries (paper §5.3).
 *
 * A message passes three checks before it reaches its handler: its sender (`acceptsSender`), its integrity
 * (`soundnessOf`), and its term (`receive`, paper §5.1).
 *
 * A follower only accepts entries if its log matches the leader's just before them (Log Matching, paper
 * figure 3). It only truncates at a conflict, and never removes a committed entry.
 */
import { onAccepted, onFaulty, onRejected, onSnapshotProgress } from "./answers.ts";
import { isMember } from "./configuration.ts";
import {
  hasLiveLeader,
  isLaggingPreVote,
  onPreVote,
  onPreVoteResponse,
  onRemoved,
  onRequestVote,
  onRequestVoteResponse,
  onTimeoutNow,
  traceVote,
} from "./election.ts";
import { onLeaderDurable } from "./follower-commit.ts";
import { NEWEST_FORMAT } from "./format.ts";
import {
  type AppendEntries,
  isIntact,
  isReplication,
  type Message,
  type Removed,
  snapshotChecksum,
} from "./messages.ts";
import { probeAbsent } from "./replicate.ts";
import { fallAsleep, interruptsSleep, markPresent, wake } from "./sleep.ts";
import { onInstallSnapshot, reportSnapshot } from "./snapshot-receiver.ts";
import {
  adoptConfiguration,
  appendToLog,
  becomeFollower,
  committedConfiguration,
  lastIndexWithTermAtMost,
  lowestConfigurationIndex,
  resetElectionDeadline,
  type State,
  termAt,
} from "./state.ts";
import { type Entry, type Index, invariant, type NodeId, type SleepState, toIndex } from "./types.ts";

type MessageWithTerm = Exclude<Message, Removed>;

/**
 * Handles a message that passed `acceptsSender` and `soundnessOf`. The node first enters the message's term
 * if that is newer. A message of an older term is refused.
 */
export function receive(state: State, message: Message, now: number): void {
  if (message.type === "Removed") {
    onRemoved(state, now);
    return;
  }
  if (state.role.name === "leader") markPresent(state, state.role, message, now);
  if (state.sleepState !== null) receiveAsleep(state, state.sleepState, message, now);
  if (message.term > state.currentTerm && !handleNewerTerm(state, message, now)) return;
  if (message.term < state.currentTerm) answerStale(state, message);
  else dispatch(state, message, now);
}

/** Wakes this node if the message calls for that. */
function receiveAsleep(state: State, sleep: SleepState, message: Message, now: number): void {
  if (isLaggingPreVote(state, message)) {
    // The sender may be well again. If so, it answers the probe, and that wakes the leader.
    if (state.role.name === "leader") probeAbsent(state, state.role, now);
  } else if (interruptsSleep(sleep, message)) wake(state, now);
}

/**
 * Enters the message's newer term, unless that is only the term that a pre-vote asks about. Returns false if
 * the message must be ignored, because a candidate is challenging a live leader (thesis §4.2.3).
 */
function handleNewerTerm(state: State, message: MessageWithTerm, now: number): boolean {
  const isProposedTerm =
    message.type === "PreVote" || (message.type === "PreVoteResponse" && message.granted);
  if (isProposedTerm) return true;
  if (message.type === "RequestVote" && !message.isTransfer && hasLiveLeader(state, now)) {
    traceVote(state, message, "live-leader");
    return false;
  }
  becomeFollower(state, message.term, null, now, "newer-term-seen");
  return true;
}

/**
 * A request of an older term changes nothing, and its sender learns the newer term. Old answers are dropped.
 */
function answerStale(state: State, message: MessageWithTerm): void {
  const { id: from, currentTerm: term, effects } = state;
  const to = message.from;
  if (message.type === "PreVote" || message.type === "RequestVote") traceVote(state, message, "older-term");
  if (message.type === "PreVote") {
    effects.messages.push({ type: "PreVoteResponse", from, to, term, granted: false });
  } else if (message.type === "RequestVote") {
    effects.messages.push({ type: "RequestVoteResponse", from, to, term, granted: false });
  } else if (isReplication(message)) {
    // Don't echo the request's round or index. Suppose that the sender led term 2, now leads term 4, and its
    // old request arrives late. This rejection carries term 4, so the sender treats it as current. Rounds
    // start over in each term, so the old round could confirm a read that this node knows nothing about.
    const none = {
      round: 0,
      prevIndex: toIndex(0),
      hintIndex: toIndex(0),
      hintTerm: 0,
      commitIndex: toIndex(0),
    };
    effects.messages.push({ type: "AppendEntriesRejected", from, to, term, ...none });
  }
}

/** Passes a message of the current term, or a pre-vote about a later one, to its handler. */
function dispatch(state: State, message: MessageWithTerm, now: number): void {
  switch (message.type) {
    case "PreVote":
      onPreVote(state, message, now);
      break;
    case "PreVoteResponse":
      onPreVoteResponse(state, message, now);
      break;
    case "RequestVote":
      onRequestVote(state, message, now);
      break;
    case "RequestVoteResponse":
      onRequestVoteResponse(state, message, now);
      break;
    case "TimeoutNow":
      onTimeoutNow(state, message, now);
      break;
    case "AppendEntries":
      followSender(state, message, now);
      if (state.incomingSnapshot === null) onAppendEntries(state, message);
      else reportSnapshot(state, state.incomingSnapshot, message.from, message.round);
      break;
    case "InstallSnapshot":
      followSender(state, message, now);
      onInstallSnapshot(state, message);
      if (state.incomingSnapshot === null) accept(state, message.from, 0, message.base.index);
      else reportSnapshot(state, state.incomingSnapshot, message.from, 0);
      break;
    case "LeaderDurable":
      onLeaderDurable(state, message);
      break;
    // A node that no longer leads ignores the answers of followers.
    case "AppendEntriesAccepted":
      if (state.role.name === "leader") onAccepted(state, state.role, message, now);
      break;
    case "AppendEntriesRejected":
      if (state.role.name === "leader") onRejected(state, state.role, message, now);
      break;
    case "SnapshotProgress":
      if (state.role.name === "leader") onSnapshotProgress(state, state.role, message, now);
      break;
    case "Faulty":
      if (state.role.name === "leader") onFaulty(state.role, message);
      break;
  }
}

/**
 * Accepts the sender as the leader. Only a leader sends entries and chunks, so even a message that
 * this node goes on to reject resets its election timer.
 */
function followSender(state: State, { from }: Message, now: number): void {
  invariant(state.role.name !== "leader", `two leaders in term ${state.currentTerm}`);
  becomeFollower(state, state.currentTerm, from, now, "leader-heard");
  state.leaderHeardAt = now;
  resetElectionDeadline(state, now);
}

/**
 * Whether this node listens to the sender of a message (decision 4).
 *
 * Non-members are ignored, so that a removed node can't depose the leader. Thesis §4.2.3 describes that
 * problem, but this remedy is ours. There are two main exceptions:
 * - The sender shows a newer configuration. Suppose that this node missed the change that added the sender,
 *   and then the leader fails. The sender may be unable to win without this node's vote.
 * - The sender is a leader that is removing itself. It has to keep replicating until that is committed,
 *   although it is no longer in the configuration (thesis §4.2.2).
 */
export function acceptsSender(state: State, message: Message): boolean {
  const { configuration, configurationIndex, base, role } = state;
  if (isMember(configuration, message.from)) return true;
  // A member that is being removed has left the configuration, but stays a peer until that is committed.
  if (role.name === "leader" && role.peers.has(message.from)) return true;
  // Messages without a configuration index are ignored. The exception is `TimeoutNow` from this node's
  // leader, which names its successor after it has removed itself.
  if (!("configurationIndex" in message)) return message.type === "TimeoutNow" && isOfLeader(state, message);
  const isFromLeader = isReplication(message);
  // A leader removes itself with an entry, so this node's configuration must be newer than the one it began
  // with. Otherwise a node that has seen no change would follow any non-member that shows the same index.
  const isLeaving = isFromLeader && configurationIndex > base.index;
  const { configurationIndex: index } = message;
  const committed = committedConfiguration(state);
  const isUnknown = message.from >= committed.nextId;
  // A removed node may hold an uncommitted configuration with a high index, so the index can't be trusted
  // here. Its id can, because ids are never reused.
  const isRemoved = !isUnknown && !isMember(committed, message.from);
  if (isRemoved && !isFromLeader) return false;
  // This node's uncommitted configuration may have lost to another change, which added the sender at a lower
  // index.
  const mayBeAdded = isUnknown && configurationIndex > state.commitIndex;
  if (mayBeAdded && index > lowestConfigurationIndex(state)) return true;
  return index > configurationIndex || (isLeaving && index === configurationIndex);
}

function isOfLeader({ leader, currentTerm }: State, { from, term }: Message): boolean {
  return from === leader && term === currentTerm;
}

/**
 * Answers a removed node with `Removed` when it asks for votes, or acts as the leader of an older term.
 * Leaders send nothing to former members, so a node that was partitioned during its removal would otherwise
 * campaign forever.
 */
export function dismissNonMember(state: State, message: Message): void {
  if (!("configurationIndex" in message)) return;
  const { from: to } = message;
  const asksForVotes = message.type === "PreVote" || message.type === "RequestVote";
  if (asksForVotes) traceVote(state, message, "no-member");
  const committed = committedConfiguration(state);
  const wasRemoved = (asksForVotes || message.term < state.currentTerm) && to < committed.nextId;
  if (isMember(committed, to) || !wasRemoved) return;
  state.effects.messages.push({ type: "Removed", from: state.id, to, term: 0 });
}

interface Soundness {
  /** An unsound message is dropped, as if it were lost. */
  readonly isSound: boolean;
  /** How many entries arrived damaged; a chunk counts as one. */
  readonly damaged: number;
}

/** A message is sound if its checksums are right and its indexes and terms are in order. */
export function soundnessOf(message: Message): Soundness {
  if (message.type === "AppendEntries") return soundnessOfEntries(message);
  if (message.type === "InstallSnapshot")
    return soundIf(snapshotChecksum(message.base, message.chunk) === message.checksum);
  return soundIf(true);
}

const soundIf = (isSound: boolean): Soundness => ({ isSound, damaged: isSound ? 0 : 1 });

function soundnessOfEntries({ entries, prevIndex, prevTerm, term }: AppendEntries): Soundness {
  const damaged = entries.filter((entry) => !isIntact(entry)).length;
  const inOrder = entries.every((entry, i) => {
    const termBefore = entries[i - 1]?.term ?? prevTerm;
    return entry.index === prevIndex + 1 + i && entry.term >= termBefore && entry.term <= term;
  });
  return { isSound: damaged === 0 && inOrder, damaged };
}

/** Handles entries from the leader of the current term (paper figure 2, AppendEntries, receiver). */
function onAppendEntries(state: State, message: AppendEntries): void {
  // Everything before the snapshot's end is committed, so the leader has the same entries.
  const isKnown = message.prevIndex < state.snapshot.index;
  if (!isKnown && termAt(state, message.prevIndex) !== message.prevTerm) {
    reject(state, message);
    return;
  }
  const lastNewIndex = toIndex(message.prevIndex + message.entries.length);
  appendNewEntries(state, message.entries);
  // Only commit what this request proved to match. Suppose that the logs match up to 5, this node still has a
  // deposed leader's entry 6, and the leader has committed its own entry 6. Ours must not be committed.
  const commitIndex = toIndex(Math.min(message.commitIndex, lastNewIndex));
  if (commitIndex > state.commitIndex) state.commitIndex = commitIndex;
  const { from: leader, term, round } = message;
  // A late heartbeat must not put this node to sleep if its log has grown since.
  if (message.sleep && lastNewIndex === state.lastIndex) {
    fallAsleep(state, { term, leader, index: lastNewIndex, round });
  }
  // No snapshot runs while a shard sleeps. If a late message set a pin then, no later one would end it.
  state.pinnedIndex = state.sleepState === null ? (message.pinnedIndex ?? null) : null;
  accept(state, leader, round, lastNewIndex);
}

function accept(state: State, to: NodeId, round: number, matchIndex: Index): void {
  const { id: from, currentTerm: term } = state;
  state.effects.messages.push({
    type: "AppendEntriesAccepted",
    from,
    to,
    term,
    round,
    matchIndex,
    asleep: state.sleepState !== null,
    hasReaders: state.hasReaders,
    storageBytes: state.storageBytes,
    format: NEWEST_FORMAT,
  });
}

/**
 * Appends the entries that this log lacks, and truncates only where terms conflict. Suppose that this node
 * has acknowledged entries up to 7, and then a delayed request with entry 5 arrives. Cutting the log after 5
 * would lose entries that the leader has already counted.
 */
function appendNewEntries(state: State, entries: readonly Entry[]): void {
  const isNew = ({ index, term }: Entry): boolean =>
    index > state.snapshot.index && termAt(state, index) !== term;
  const firstNew = entries.findIndex(isNew);
  const first = entries[firstNew];
  if (first === undefined) return;
  if (first.index <= state.lastIndex) truncateFrom(state, first.index);
  appendToLog(state, entries.slice(firstNew));
}

function truncateFrom(state: State, index: Index): void {
  invariant(index > state.commitIndex, `entry ${index} is committed and conflicts with the leader's`);
  const lastTerm = termAt(state, toIndex(index - 1));
  invariant(lastTerm !== null, `no entry before ${index}`);
  state.trace?.({ kind: "truncation", from: index, to: state.lastIndex });
  state.effects.truncateFrom = index;
  state.lastIndex = toIndex(index - 1);
  state.lastTerm = lastTerm;
  if (state.configurationIndex >= index) adoptConfiguration(state, state.lastIndex);
}

/** Rejects with a hint at the last entry that may match, so that the leader skips whole terms. */
function reject(state: State, message: AppendEntries): void {
  const { id: from, currentTerm: term, commitIndex } = state;
  const { from: to, prevIndex, round } = message;
  const reach = toIndex(Math.min(prevIndex, state.lastIndex));
  const hintIndex = lastIndexWithTermAtMost(state, reach, message.prevTerm);
  const hintTerm = termAt(state, hintIndex) ?? 0;
  state.effects.messages.push({
    type: "AppendEntriesRejected",
    from,
    to,
    term,
    round,
    prevIndex,
    hintIndex,
    hintTerm,
    commitIndex,
  });
}
