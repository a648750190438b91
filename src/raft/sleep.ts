/**
 * Lets an idle shard sleep, so that it doesn't pay for heartbeats and alarms (decision 5). CockroachDB calls
 * this quiescence, and TiKV hibernation. It is not part of the paper.
 *
 * - A shard only sleeps when its whole log is committed, and every present member holds it.
 * - The followers fall asleep first. One that was left awake would miss the heartbeats and campaign.
 * - A node that wakes makes that durable before it sends anything. So a leader that restarts and finds its
 *   sleep state can safely resume its term.
 *
 * A member that has not answered for a long time is *absent*, and the shard sleeps without it. All other
 * members are *present*. A sick member must not keep the shard awake either way (decision 73).
 */
import { isJoint } from "./configuration.ts";
import { quorumHeardAt, resumeLeader } from "./leader.ts";
import type { Message } from "./messages.ts";
import { type Progress, probeFrom } from "./progress.ts";
import { type Leader, resetElectionDeadline, type State } from "./state.ts";
import { invariant, type SleepState, toIndex } from "./types.ts";

/** A peer is absent after this many election timeouts without an answer. */
const ABSENT_AFTER_TIMEOUTS = 5;

/** A sleeping leader probes its absent peers once in this many election timeouts. */
const PROBE_EVERY_TIMEOUTS = 30;

const presentPeers = ({ peers }: Leader): readonly Progress[] =>
  Array.from(peers.values()).filter(({ isAbsent }) => !isAbsent);

/**
 * Takes the next step towards sleep, or cancels the attempt. The leader asks its followers to sleep, and
 * falls asleep itself once all present ones have confirmed. An attempt only begins if `isHostDone`, which
 * means that the node is not archiving, compacting or running handlers.
 *
 * Each attempt has its own round. Suppose that a follower confirms one attempt, and new work then wakes it.
 * If its answer arrived late and counted for the next attempt, the leader would leave it awake.
 */
export function advanceSleep(state: State, leader: Leader, now: number, isHostDone: boolean): void {
  const waitsForHost = leader.sleepRound === null && !isHostDone;
  if (!maySleep(state, leader, now) || waitsForHost) {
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
  return presentPeers(leader).every(({ matchIndex, fault }) => matchIndex === lastIndex && fault === null);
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
 * leader awake, until it counts as absent.
 *
 * Its silence does not cancel an attempt that has begun. Suppose that it needs more than an election timeout
 * to store its sleep state. The leader would wake it each time, just before it could confirm.
 */
export function maySleep(state: State, leader: Leader, now: number): boolean {
  const { electionTimeoutMs } = state;
  const { sleepAfterMs } = state.options;
  if (sleepAfterMs === 0 || now < staysAwakeUntil(state, leader) || !isSettled(state, leader)) return false;
  if (leader.sleepRound !== null) return true;
  return presentPeers(leader).every(
    ({ mode, ackedAt }) => mode === "replicate" && now - ackedAt < electionTimeoutMs,
  );
}

/**
 * Marks peers that have been silent for a long time as absent, but only while a majority answers. Returns
 * true if it marked any, in which case the leader must append an entry.
 *
 * Suppose that an absent peer comes back and campaigns. The sleeping nodes have not heard from their leader
 * lately, so they would elect the peer if its log were up to date. The extra entry ensures that it isn't.
 */
export function markAbsent(state: State, leader: Leader, now: number): boolean {
  const { electionTimeoutMs } = state;
  const { sleepAfterMs } = state.options;
  // The target of a leadership transfer needs the whole log, and the extra entry would put it behind again.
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
 * A message has reached the leader. If it is the answer of an absent peer, the shard stays awake until that
 * peer has caught up.
 *
 * A request for votes does not count. Suppose that the peer's round trips take longer than an RPC may last.
 * Its requests arrive, but none of its answers does, so it can't catch up.
 */
export function markPresent(state: State, leader: Leader, { type, from }: Message, now: number): void {
  const progress = leader.peers.get(from);
  if (progress === undefined || type === "PreVote" || type === "RequestVote") return;
  progress.heardAt = now;
  if (!progress.isAbsent) return;
  wake(state, now);
  cancelSleep(leader);
  progress.isAbsent = false;
}

/**
 * When a sleeping leader next probes its absent peers, or null if there are none. A peer that was partitioned
 * while asleep doesn't know that it missed anything, so it would never get in touch by itself.
 */
export function nextProbeAt({ options }: State, { peers }: Leader): number | null {
  const absent = Array.from(peers.values()).find(({ isAbsent }) => isAbsent);
  return absent === undefined ? null : absent.sentAt + PROBE_EVERY_TIMEOUTS * options.electionTimeoutMs;
}

/**
 * When a leader without peers must check whether it may sleep, or null if there is no need. Other leaders
 * check with each heartbeat.
 */
export function nextSleepCheckAt(state: State, leader: Leader): number | null {
  return state.options.sleepAfterMs > 0 && isSettled(state, leader) ? staysAwakeUntil(state, leader) : null;
}

/** Records that the leader has work, and cancels any attempt to fall asleep. */
export function keepAwake({ options }: State, leader: Leader, now: number): void {
  leader.isBusy = now - leader.workedAt <= options.sleepAfterMs;
  leader.workedAt = now;
  cancelSleep(leader);
}

/**
 * Cancels the attempt to fall asleep. Heartbeats become due immediately, to wake the followers that are
 * already asleep.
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
  // Forget the peers' sizes. They may free space from now on, and won't report that while they sleep.
  if (state.role.name === "leader")
    for (const progress of state.role.peers.values()) progress.storageBytes = 0;
}

/**
 * Puts a restarted node back to sleep. If its term or its log has moved on since the sleep state was written,
 * the node has woken in between, and the state is ignored.
 */
export function resumeAsleep(state: State, sleep: SleepState, now: number): void {
  if (sleep.term !== state.currentTerm || sleep.index !== state.lastIndex) return;
  state.sleepState = sleep;
  state.commitIndex = sleep.index;
  state.leader = sleep.leader;
  if (sleep.leader === state.id) resumeLeader(state, sleep, now);
}

/**
 * Wakes this node and restarts its timers. Nobody was heard during the sleep, so with the old timers a
 * follower would campaign right away, and a leader would step down for lack of a majority.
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
export function interruptsSleep(sleep: SleepState, message: Message): boolean {
  // A granted pre-vote carries a later term, but nobody has entered that term yet.
  if (message.type === "PreVoteResponse" && message.granted) return false;
  if (message.term !== sleep.term) return message.term > sleep.term;
  switch (message.type) {
    case "AppendEntries":
      // A message from an earlier round was sent before the shard began to fall asleep.
      return !message.sleep && message.round >= sleep.round;
    case "PreVote":
    case "RequestVote":
    case "TimeoutNow":
    case "Faulty":
      // `Faulty` is an answer, but a leader has to be awake to replace the member.
      return true;
    case "InstallSnapshot":
      // A delayed message may have put this node to sleep even though it lacks entries.
      return message.base.index > sleep.index;
    case "SnapshotProgress":
    case "AppendEntriesAccepted":
    case "AppendEntriesRejected":
    case "LeaderDurable":
    case "Removed":
    case "PreVoteResponse":
    case "RequestVoteResponse":
      return false;
  }
}
