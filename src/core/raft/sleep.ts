import { isJoint } from "./configuration.ts";
import { quorumHeardAt, resumeLeader } from "./leader.ts";
import type { Message } from "./messages.ts";
import { type Progress, probeFrom } from "./progress.ts";
import { type Leader, resetElectionDeadline, type State } from "./state.ts";
import { invariant, type NodeId, type SleepState, toIndex } from "./types.ts";

/**
 * A peer is absent after this many election timeouts without a message. A peer that is awake and hears no
 * leader asks for votes every one or two timeouts.
 */
const ABSENT_AFTER_TIMEOUTS = 5;

/** A sleeping leader probes its absent peers once in this many election timeouts. */
const PROBE_EVERY_TIMEOUTS = 30;

const presentPeers = ({ peers }: Leader): readonly Progress[] =>
  Array.from(peers.values()).filter(({ isAbsent }) => !isAbsent);

/**
 * Takes the next step towards sleep, or cancels it. The message that announces the last commit puts the
 * followers to sleep. Once all present followers have answered that they are asleep, the leader falls asleep
 * too. This takes a round of its own, so that earlier answers don't count. The round begins only if
 * `isHostDone`: the node is not archiving, compacting or running handlers.
 */
export function advanceSleep(state: State, leader: Leader, now: number, isHostDone: boolean): void {
  if (!maySleep(state, leader, now) || (leader.sleepRound === null && !isHostDone)) {
    cancelSleep(leader);
    return;
  }
  if (leader.sleepRound === null) {
    leader.reads.round += 1;
    leader.sleepRound = leader.reads.round;
  }
  const round = leader.sleepRound;
  const { currentTerm: term, id, lastIndex: index } = state;
  const asleep = presentPeers(leader).every(({ asleepRound }) => asleepRound >= round);
  if (!asleep) return;
  const absent = Array.from(leader.peers).flatMap(([peer, { isAbsent }]) => (isAbsent ? [peer] : []));
  fallAsleep(state, { term, leader: id, index, round, ...(absent.length > 0 && { absent }) });
}

/** Whether nothing is in progress, the whole log is committed, and all present nodes hold the whole log. */
function isSettled({ lastIndex, commitIndex, configuration }: State, leader: Leader): boolean {
  const isChanging = isJoint(configuration) || configuration.learners.length > 0;
  const isBusy = isChanging || leader.transfer !== null || leader.reads.waiting.length > 0;
  if (isBusy || leader.durableIndex !== lastIndex || commitIndex !== lastIndex) return false;
  return presentPeers(leader).every(
    ({ mode, matchIndex }) => mode === "replicate" && matchIndex === lastIndex,
  );
}

/**
 * Staying awake for `sleepAfterMs` (1 s by default) costs as much as falling asleep and waking. So a busy
 * leader waits that long for more work. A leader that is not busy does not wait.
 */
const staysAwakeUntil = ({ options }: State, { workedAt, isBusy }: Leader): number =>
  isBusy ? workedAt + options.sleepAfterMs : workedAt;

/**
 * Whether the shard may sleep: all entries are committed, all present peers have them, and nothing is in
 * progress. A busy leader first waits `sleepAfterMs` for more work. A peer that does not answer keeps the
 * shard awake, until it counts as absent.
 */
export function maySleep(state: State, leader: Leader, now: number): boolean {
  const { sleepAfterMs, electionTimeoutMs } = state.options;
  if (sleepAfterMs === 0 || now < staysAwakeUntil(state, leader) || !isSettled(state, leader)) return false;
  return presentPeers(leader).every(({ ackedAt }) => now - ackedAt < electionTimeoutMs);
}

/**
 * Marks a peer as absent if it was not heard for a long time, but only while a majority answers. True if it
 * marked any: then the leader must append an entry. The absent peers lack that entry when they come back. So
 * sleeping nodes, which hear no leader, still refuse to vote for them.
 */
export function markAbsent(state: State, leader: Leader, now: number): boolean {
  const { sleepAfterMs, electionTimeoutMs } = state.options;
  if (sleepAfterMs === 0 || leader.transfer !== null) return false;
  const gone = presentPeers(leader).filter(
    ({ heardAt }) => now - heardAt >= ABSENT_AFTER_TIMEOUTS * electionTimeoutMs,
  );
  if (gone.length === 0 || now - quorumHeardAt(state, leader, now) >= electionTimeoutMs) return false;
  for (const progress of gone) {
    progress.isAbsent = true;
    progress.isSilent = true;
    probeFrom(progress, toIndex(state.lastIndex + 1), true);
  }
  return true;
}

/**
 * A message from `peer` has reached the leader. If the peer was absent, the shard stays awake until it has
 * caught up.
 */
export function markPresent(state: State, leader: Leader, peer: NodeId, now: number): void {
  const progress = leader.peers.get(peer);
  if (progress === undefined) return;
  progress.heardAt = now;
  if (!progress.isAbsent) return;
  wake(state, now);
  cancelSleep(leader);
  progress.isAbsent = false;
}

/**
 * When a sleeping leader next probes its absent peers. Null: none is absent. Probes are needed because a peer
 * that was cut off while asleep does not know that it missed anything, and never asks.
 */
export function probesAt({ options }: State, { peers }: Leader): number | null {
  const absent = Array.from(peers.values()).find(({ isAbsent }) => isAbsent);
  return absent === undefined ? null : absent.sentAt + PROBE_EVERY_TIMEOUTS * options.electionTimeoutMs;
}

/**
 * When a leader without peers, which has no heartbeats to send, must check whether it may sleep. Null: never.
 */
export function sleepsAt(state: State, leader: Leader): number | null {
  return state.options.sleepAfterMs > 0 && isSettled(state, leader) ? staysAwakeUntil(state, leader) : null;
}

/** There is work for the leader. */
export function keepAwake({ options }: State, leader: Leader, now: number): void {
  leader.isBusy = now - leader.workedAt <= options.sleepAfterMs;
  leader.workedAt = now;
  cancelSleep(leader);
}

/**
 * Ends the round of falling asleep. Heartbeats are due at once, and wake the followers that are asleep
 * already.
 */
function cancelSleep(leader: Leader): void {
  if (leader.sleepRound === null) return;
  leader.sleepRound = null;
  for (const progress of leader.peers.values()) progress.sentAt = Number.NEGATIVE_INFINITY;
}

export function fallAsleep(state: State, sleep: SleepState): void {
  if (state.sleepState !== null) return;
  invariant(state.commitIndex === sleep.index, `not all up to ${sleep.index} is committed`);
  state.sleepState = sleep;
  state.effects.sleepChanged = true;
  // Peers may remove rows while they fall asleep or sleep, and do not report their new size.
  if (state.role.name === "leader")
    for (const progress of state.role.peers.values()) progress.storageBytes = 0;
}

/**
 * A node that restarts goes on sleeping if its sleep state has the current term and the log's last index. Any
 * other is stale.
 */
export function resumeAsleep(state: State, sleep: SleepState, now: number): void {
  if (sleep.term !== state.currentTerm || sleep.index !== state.lastIndex) return;
  state.sleepState = sleep;
  state.commitIndex = sleep.index;
  state.leader = sleep.leader;
  if (sleep.leader === state.id) resumeLeader(state, sleep, now);
}

/**
 * Wakes this node. A leader heard no peer while it slept, so it restarts the time limits of all present
 * peers. A follower restarts its election timer.
 */
export function wake(state: State, now: number): void {
  if (state.sleepState === null) return;
  state.sleepState = null;
  state.effects.sleepChanged = true;
  const { role } = state;
  if (role.name !== "leader") {
    resetElectionDeadline(state, now);
    return;
  }
  keepAwake(state, role, now);
  for (const progress of presentPeers(role)) {
    progress.ackedAt = now;
    progress.heardAt = now;
  }
}

/**
 * Whether a message shows that another node is awake, so that this node must wake too. Late messages and
 * answers don't show that.
 */
export function disturbs(sleep: SleepState, message: Message): boolean {
  // A node that gives its pre-vote for a later term has not entered that term.
  if (message.type === "PreVoteResponse" && message.granted) return false;
  if (message.term !== sleep.term) return message.term > sleep.term;
  switch (message.type) {
    case "AppendEntries":
      return !message.sleep && message.round >= sleep.round;
    case "PreVote":
    case "RequestVote":
    case "TimeoutNow":
    case "Faulty":
      return true;
    case "InstallSnapshot":
      // A late message put this node to sleep, although it lacks entries.
      return message.lastIndex > sleep.index;
    case "AppendEntriesAccepted":
    case "AppendEntriesRejected":
    case "InstallSnapshotResponse":
    case "LeaderDurable":
    case "Removed":
    case "PreVoteResponse":
    case "RequestVoteResponse":
      return false;
  }
}
