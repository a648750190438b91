/**
 * How a node becomes the leader, by election or by resuming after a sleep, and how it appends entries.
 *
 * A leader only ever appends to its log. It never overwrites or truncates it (Leader Append-Only, paper
 * figure 3).
 */
import { membersOf } from "./configuration.ts";
import { createEntry } from "./messages.ts";
import {
  absentProgress,
  caughtUpProgress,
  createProgress,
  type Progress,
  reachedByMajority,
} from "./progress.ts";
import { noReads } from "./reads.ts";
import { inheritPin } from "./snapshot-sender.ts";
import {
  addProposal,
  appendToLog,
  type CatchUp,
  type Leader,
  noProposals,
  type State,
  takeRole,
} from "./state.ts";
import { type EntryKind, type Index, type NodeId, type SleepState, toIndex } from "./types.ts";

/**
 * Opens a new leader's term with a no-op (paper §8). Entries of earlier terms can only be committed together
 * with one of this term, so without the no-op they would have to wait for the next client's write.
 */
export function becomeLeader(state: State, now: number): void {
  const termStart = toIndex(state.lastIndex + 1);
  const role = leaderFrom(state, termStart, now, () => createProgress(termStart, now));
  takeRole(state, role, "votes-won");
  inheritPin(state, role, now);
  state.leader = state.id;
  appendNoop(state);
}

/** Appends a new entry of the current term to this node's log. */
export function appendEntry(state: State, kind: EntryKind, data: Uint8Array): Index {
  const index = toIndex(state.lastIndex + 1);
  appendToLog(state, [createEntry(index, state.currentTerm, kind, data)]);
  return index;
}

export function appendNoop(state: State): void {
  appendEntry(state, "noop", new Uint8Array(0));
}

export function appendProposal(state: State, leader: Leader, data: Uint8Array): Index {
  const index = appendEntry(state, "command", data);
  addProposal(leader.proposals, index, data.byteLength);
  return index;
}

/**
 * Resumes the term of a leader that restarted while asleep (decision 5). Its sleep state proves that all
 * present nodes held the whole log, and that it has sent nothing new since.
 *
 * Read rounds continue from the stored round. If they began again at 1, a delayed answer from before the
 * restart could confirm a new read, even though its sender has voted for another leader by now.
 */
export function resumeLeader(state: State, { index, round, absent }: SleepState, now: number): void {
  // An absent peer's `ackedAt` is backdated, so that it doesn't count towards a majority that was just heard.
  const progress = (id: NodeId): Progress =>
    absent?.includes(id)
      ? absentProgress(index, now - state.options.electionTimeoutMs, now)
      : caughtUpProgress(index, round, now);
  const role = {
    ...leaderFrom(state, index, now, progress),
    durableIndex: index,
    reads: { ...noReads(), round, confirmedRound: round },
    sleepRound: round,
    workedAt: Number.NEGATIVE_INFINITY,
  };
  takeRole(state, role, "resumed");
}

function leaderFrom(state: State, termStart: Index, now: number, progress: (id: NodeId) => Progress): Leader {
  const others = membersOf(state.configuration).filter((id) => id !== state.id);
  const { learners } = state.configuration;
  return {
    name: "leader",
    termStart,
    durableIndex: toIndex(0),
    delegatedIndex: toIndex(0),
    peers: new Map(others.map((id) => [id, progress(id)])),
    catchUps: beginCatchUps(learners, termStart, now),
    reads: noReads(),
    proposals: noProposals(),
    transfer: null,
    workedAt: now,
    isBusy: true,
    sleepRound: null,
    streak: null,
  };
}

/** Begins the first catch-up round of each learner, up to `roundEnd`. */
export function beginCatchUps(
  learners: readonly NodeId[],
  roundEnd: Index,
  roundBeganAt: number,
): ReadonlyMap<NodeId, CatchUp> {
  return new Map(learners.map((id) => [id, { roundEnd, roundBeganAt, isDone: false }]));
}

/** When the leader last heard from a majority. It always counts itself as heard. */
export function quorumHeardAt(state: State, leader: Leader, now: number): number {
  return reachedByMajority(state.configuration, (id) => leader.peers.get(id)?.ackedAt ?? now);
}
