/**
 * The state of a Raft node (paper figure 2), and the basic transitions that all roles share.
 *
 * - `snapshot.index <= commitIndex <= lastIndex`.
 * - `currentTerm` never decreases, and a vote never changes within a term.
 * - Terms never decrease along the log.
 * - Every change that must survive a restart is recorded in `effects`, for the host to write.
 *
 * Times are in milliseconds on the host's clock.
 */
import { assertReadable, type Configuration, decodeConfiguration } from "./configuration.ts";
import type { Message } from "./messages.ts";
import type { Progress } from "./progress.ts";
import type { ConfirmedRead } from "./ready.ts";
import type { IncomingSnapshot, MapReader, SnapshotWrite } from "./snapshot.ts";
import type { RaftTrace, RoleReason, TermReason } from "./trace.ts";
import {
  type Entry,
  type Index,
  invariant,
  type LogReader,
  type NodeId,
  type Options,
  type SleepState,
  type SnapshotMetadata,
  type Term,
  toIndex,
} from "./types.ts";

/** The whole state of consensus, in one place. */
export interface State {
  readonly id: NodeId;
  readonly options: Options;
  readonly log: LogReader;
  readonly map: MapReader;
  /** Whether an entry must only commit together with the next one (decision 42). */
  readonly continues: (entry: Entry) => boolean;
  /** Returns a uniformly distributed number in [0, 1). */
  readonly random: () => number;
  /**
   * The configuration with which this node joined, at index 0 for a shard's original nodes. A node that joins
   * later also receives older configurations as it catches up. It ignores them, because it isn't a member of
   * those.
   */
  readonly base: IndexedConfiguration;

  currentTerm: Term;
  votedFor: NodeId | null;
  lastIndex: Index;
  lastTerm: Term;
  commitIndex: Index;
  /** The configuration in force: the newest in the log, committed or not (paper §6). */
  configuration: Configuration;
  /** The index of the configuration's entry. */
  configurationIndex: Index;
  snapshot: SnapshotMetadata;
  /** Set while this node has half a map. Its log does not change meanwhile. */
  incomingSnapshot: IncomingSnapshot | null;
  /**
   * The base of the oldest snapshot that the last known leader was sending. The host keeps the entries after
   * it, and stores it in the background. If it is lost or stale, a snapshot may begin again, but nothing
   * worse.
   */
  pinnedIndex: Index | null;

  role: Role;
  /** The leader of `currentTerm`, if known. */
  leader: NodeId | null;
  /** When this node last heard from `leader`. */
  leaderHeardAt: number;
  /** How far the current leader has reported its own log as durable. See `follower-commit.ts`. */
  leaderDurableIndex: Index;
  /** The shortest election timeout in force. The host raises it above `Options` while a majority is slow. */
  electionTimeoutMs: number;
  /** When `electionDeadline` was drawn. */
  electionTimerStartedAt: number;
  /** When this node will campaign, unless it hears from a leader first. */
  electionDeadline: number;
  /** This node knows that it was removed. It takes no further part in consensus. */
  isRemoved: boolean;
  /**
   * Set while this node is asleep: nothing is due, and it sends nothing by itself. A leader still probes
   * absent peers.
   */
  sleepState: SleepState | null;
  /** Whether readers are waiting for commits on this node. Set by the host. */
  hasReaders: boolean;
  /** The size of this node's storage. Set by the host. */
  storageBytes: number;

  effects: Effects;
  /** Receives trace events. Null if tracing is off. */
  readonly trace: RaftTrace | null;
}

/** The effects of the current input, until `ready` takes them. */
export interface Effects {
  hardStateChanged: boolean;
  sleepChanged: boolean;
  truncateFrom: Index | null;
  snapshot: SnapshotWrite | null;
  append: Entry[];
  messages: Message[];
  reads: ConfirmedRead[];
}

/** The role of a node, with the state that only this role has. */
export type Role =
  | { readonly name: "follower" }
  | { readonly name: "pre-candidate"; readonly votes: Map<NodeId, boolean> }
  | { readonly name: "candidate"; readonly votes: Map<NodeId, boolean> }
  | Leader;

export interface Leader {
  readonly name: "leader";
  /**
   * The index of the no-op that opened the term. A leader that restarted while asleep uses the index at which
   * it fell asleep. Only entries from here on are committed by counting their copies (paper §5.4.2).
   */
  readonly termStart: Index;
  /** The leader's own log is durable up to this index. */
  durableIndex: Index;
  /**
   * A follower may have committed up to this index without the leader's knowledge. So reads must cover it.
   */
  delegatedIndex: Index;
  /** All other members. A leaving member stays until its removal is committed. */
  readonly peers: Map<NodeId, Progress>;
  /** The catch-up rounds of each learner. */
  catchUps: ReadonlyMap<NodeId, CatchUp>;
  readonly reads: PendingReads;
  readonly proposals: Proposals;
  /**
   * The leadership transfer in progress (thesis §3.10). Its target needs the whole log, so the leader takes
   * no proposals meanwhile, and doesn't fall asleep.
   */
  transfer: Transfer | null;
  /** When the leader last had work. */
  workedAt: number;
  /** Whether the last two pieces of work came so close together that more is likely. */
  isBusy: boolean;
  /** The round of the current attempt to fall asleep, or null if there is no attempt. */
  sleepRound: number | null;
  streak: Streak | null;
}

/** The answers in a row that showed one peer to be the first with new entries. See `third-copy.ts`. */
interface Streak {
  readonly peer: NodeId;
  readonly length: number;
  /** When the last of them came. */
  readonly at: number;
}

/** How a learner catches up, in rounds (thesis §4.2.1). */
export interface CatchUp {
  /** The round ends when the learner holds the log up to here. */
  roundEnd: Index;
  roundBeganAt: number;
  /** The last round took no longer than an election timeout. */
  isDone: boolean;
}

/**
 * A leadership transfer (thesis §3.10). The leader refuses proposals during it, so that the target can catch
 * up.
 */
export interface Transfer {
  readonly to: NodeId;
  /** When the leader aborts the transfer and continues to lead. */
  readonly deadline: number;
  /** The target holds the whole log, and was told to campaign. */
  sentTimeoutNow: boolean;
}

/** The reads that wait for the leader to confirm its leadership. `reads.ts` explains the rounds. */
export interface PendingReads {
  /**
   * The latest round that was sent. Never reused within a term, even if the leader restarts and resumes.
   * Otherwise a delayed answer to an old round could confirm a new read.
   */
  round: number;
  /** The latest round that a majority has answered. */
  confirmedRound: number;
  /** By round, oldest first. */
  waiting: PendingRead[];
  /** How many reads have begun. Each gets the next number as its context. */
  contexts: number;
  /** The last no-op that was appended to speed up reads, or 0. */
  noopIndex: Index;
}

export interface PendingRead {
  readonly context: number;
  readonly round: number;
  readonly index: Index;
  /**
   * The peer that asked for the read, if that peer was in this leader's term. Otherwise null. Its request
   * counts as its answer to the round, because it had not voted for a later leader.
   */
  readonly follower: NodeId | null;
  /** The end of the log when the read began. Committing any later entry confirms the read. */
  readonly lastIndex: Index;
  /** Whether the leader may append a no-op right away, so that the read needn't wait for a distant voter. */
  readonly mayWrite: boolean;
  /** When a majority had answered the read's round, or null until then. */
  majorityAt: number | null;
}

/** A peer that asks for a read, and its term at that moment. */
export interface ReadRequester {
  readonly id: NodeId;
  readonly term: Term;
}

/** A configuration, and the index of its entry. */
export interface IndexedConfiguration {
  readonly configuration: Configuration;
  readonly index: Index;
}

/**
 * The term of an entry of the log, 0 at index 0. Null if there is no such entry, or if `index` is below the
 * snapshot's index.
 */
export function termAt(state: State, index: Index): Term | null {
  if (index === state.lastIndex) return state.lastTerm;
  if (index === state.snapshot.index) return state.snapshot.term;
  return index > state.lastIndex || index < state.snapshot.index ? null : state.log.term(index);
}

/**
 * The last index up to `from` whose term is at most `term`. It is never below the snapshot's index, because
 * compacted entries can't be searched. Terms never decrease along a log, so this is a binary search.
 */
export function lastIndexWithTermAtMost(state: State, from: Index, term: Term): Index {
  let low: number = state.snapshot.index;
  let high: number = from;
  while (low < high) {
    const middle = Math.ceil((low + high) / 2);
    const middleTerm = termAt(state, middle as Index);
    invariant(middleTerm !== null, `no entry ${middle} below ${from}`);
    if (middleTerm <= term) low = middle;
    else high = middle - 1;
  }
  return low as Index;
}

/**
 * Switches to the newest configuration at or before `upTo`. A configuration applies before it is committed,
 * so a node must fall back to the previous one when its entry is truncated (thesis §4.1).
 */
export function adoptConfiguration(state: State, upTo: Index): void {
  const { configuration, index } = configurationAt(state, upTo);
  state.configuration = configuration;
  state.configurationIndex = index;
}

/** The configuration that was in force before the current one. */
export function configurationBefore(state: State): Configuration {
  return configurationAt(state, toIndex(state.configurationIndex - 1)).configuration;
}

/**
 * The newest configuration that is certainly committed. A leader appends a configuration only after the
 * previous one is committed.
 */
export function committedConfiguration(state: State): Configuration {
  return state.configurationIndex <= state.commitIndex ? state.configuration : configurationBefore(state);
}

/**
 * The lowest index that the current configuration, or any that replaces it, can have.
 *
 * An uncommitted configuration can be replaced by one at a lower index. Suppose that a partitioned leader
 * appends many entries, and then a configuration at index 100. Meanwhile the others commit a newer one at
 * index 20. A Worker that had been told "100" would reject the newer one as outdated.
 */
export function lowestConfigurationIndex(state: State): Index {
  const { configurationIndex, commitIndex, base } = state;
  if (configurationIndex <= Math.max(commitIndex, base.index)) return configurationIndex;
  const before = configurationAt(state, toIndex(configurationIndex - 1));
  return toIndex(before.index + 1);
}

function configurationAt({ log, base }: State, upTo: Index): IndexedConfiguration {
  const entry = log.configuration(upTo);
  if (entry === null || entry.index <= base.index) return base;
  return { configuration: decodeConfiguration(entry.data), index: entry.index };
}

/** Whether only a part of a snapshot has arrived, so that committed entries are missing here. */
export const hasPartialSnapshot = ({ lastIndex, snapshot, incomingSnapshot }: State): boolean =>
  incomingSnapshot !== null || lastIndex < snapshot.consistentIndex;

/** Adds entries to the end of the log; a configuration among them is in force immediately. */
export function appendToLog(state: State, entries: readonly Entry[]): void {
  for (const entry of entries) {
    invariant(entry.index === state.lastIndex + 1, `entry ${entry.index} does not follow ${state.lastIndex}`);
    invariant(entry.term >= state.lastTerm, `entry ${entry.index} has an older term than its predecessor`);
    state.effects.append.push(entry);
    state.lastIndex = entry.index;
    state.lastTerm = entry.term;
    adoptIfConfiguration(state, entry);
  }
}

/** Switches to the configuration in a new entry, if it holds one. */
export function adoptIfConfiguration(state: State, { kind, index, data }: Entry): void {
  if (kind !== "configuration" || index <= state.base.index) return;
  state.configuration = decodeConfiguration(data);
  state.configurationIndex = index;
  assertReadable(state.configuration);
}

/**
 * Draws a new random election timeout (paper §5.2) from this node's part of the range: see `Options.rank`.
 */
export function resetElectionDeadline(state: State, now: number): void {
  const { rank, ranks } = state.options;
  state.electionTimerStartedAt = now;
  state.electionDeadline = now + state.electionTimeoutMs * (1 + (rank + state.random()) / ranks);
}

/**
 * Changes the election timeout, also for the timer that is running. A candidate only learns that writes are
 * slow while it waits for its own vote to become durable.
 */
export function setElectionTimeout(state: State, ms: number): void {
  const { electionTimeoutMs, electionTimerStartedAt: since, electionDeadline } = state;
  if (ms === electionTimeoutMs) return;
  state.electionDeadline = since + ((electionDeadline - since) * ms) / electionTimeoutMs;
  state.electionTimeoutMs = ms;
}

export function enterTerm(state: State, term: Term, votedFor: NodeId | null, why: TermReason): void {
  invariant(term > state.currentTerm, "a term never goes back");
  state.trace?.({ kind: "term", from: state.currentTerm, to: term, why });
  state.currentTerm = term;
  state.votedFor = votedFor;
  state.leaderDurableIndex = toIndex(0);
  state.effects.hardStateChanged = true;
}

/** Casts this node's only vote of the term. */
export function voteFor(state: State, candidate: NodeId): void {
  invariant(state.votedFor === null, "a vote is never taken back");
  state.votedFor = candidate;
  state.effects.hardStateChanged = true;
}

export function takeRole(state: State, role: Role, why: RoleReason): void {
  const { role: before, currentTerm: term } = state;
  if (before.name !== role.name) state.trace?.({ kind: "role", from: before.name, to: role.name, term, why });
  state.role = role;
}

/** Follows `leader`, or no leader yet, in `term`. */
export function becomeFollower(
  state: State,
  term: Term,
  leader: NodeId | null,
  now: number,
  why: RoleReason,
): void {
  if (term > state.currentTerm) enterTerm(state, term, null, "newer-term-seen");
  // A follower keeps its deadline. Otherwise a candidate with an outdated log could keep raising the term,
  // and stop the nodes that can win from campaigning.
  if (state.role.name !== "follower") resetElectionDeadline(state, now);
  takeRole(state, { name: "follower" }, why);
  state.leader = leader;
}

/** The leader's commands that are not committed yet, oldest first. The leader limits their total size. */
interface Proposals {
  readonly waiting: { readonly index: Index; readonly bytes: number }[];
  bytes: number;
}

export const noProposals = (): Proposals => ({ waiting: [], bytes: 0 });

export function addProposal(proposals: Proposals, index: Index, bytes: number): void {
  proposals.waiting.push({ index, bytes });
  proposals.bytes += bytes;
}

/** A single command always fits. Otherwise one that exceeds the limit could never be proposed. */
export function hasRoomForProposal(proposals: Proposals, bytes: number, bytesMax: number): boolean {
  return proposals.waiting.length === 0 || proposals.bytes + bytes <= bytesMax;
}

export function releaseCommitted(proposals: Proposals, commitIndex: Index): void {
  const firstLeft = proposals.waiting.findIndex(({ index }) => index > commitIndex);
  const released = proposals.waiting.splice(0, firstLeft === -1 ? proposals.waiting.length : firstLeft);
  for (const { bytes } of released) proposals.bytes -= bytes;
}
