import { membersOf } from "./configuration.ts";
import { createEntry } from "./messages.ts";
import {
  absentProgress,
  createProgress,
  type Progress,
  reachedByMajority,
  settledProgress,
} from "./progress.ts";
import { noReads } from "./reads.ts";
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

/** A new leader opens its term with a no-op, which also commits the entries of earlier terms (paper §8). */
export function becomeLeader(state: State, now: number): void {
  const termStart = toIndex(state.lastIndex + 1);
  const role = leaderFrom(state, termStart, now, () => createProgress(termStart, now));
  takeRole(state, role, "votes-won");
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
 * A leader that restarts while asleep resumes its term. Its sleep state shows that all present nodes held the
 * whole log, and that the leader has sent nothing new since then. Old acknowledgements may still be in
 * flight, so its read rounds continue from the sleep state.
 */
export function resumeLeader(state: State, { index, round, absent }: SleepState, now: number): void {
  const progress = (id: NodeId): Progress =>
    absent?.includes(id)
      ? absentProgress(index, now - state.options.electionTimeoutMs, now)
      : settledProgress(index, round, now);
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
    catchUps: catchUpsOf(learners, termStart, now),
    reads: noReads(),
    proposals: noProposals(),
    transfer: null,
    workedAt: now,
    isBusy: true,
    sleepRound: null,
  };
}

/** Begins the first catch-up round of each learner, up to `roundEnd`. */
export function catchUpsOf(
  learners: readonly NodeId[],
  roundEnd: Index,
  roundBeganAt: number,
): ReadonlyMap<NodeId, CatchUp> {
  return new Map(learners.map((id) => [id, { roundEnd, roundBeganAt, isDone: false }]));
}

/** When a majority was last heard, ms. The leader always hears itself. */
export function quorumHeardAt(state: State, leader: Leader, now: number): number {
  return reachedByMajority(state.configuration, (id) => leader.peers.get(id)?.ackedAt ?? now);
}
