/**
 * Builds a node's state from what is on its disk, and turns the effects of each input into a `Ready`.
 *
 * The commit index is not stored. A restarted node begins with what it has applied, and learns the rest from
 * a leader. Only a node that was asleep knows that its whole log is committed.
 */
import { assertReadable } from "./configuration.ts";
import type { Persist, Ready } from "./ready.ts";
import { resumeAsleep } from "./sleep.ts";
import type { IncomingSnapshot, MapReader } from "./snapshot.ts";
import {
  adoptConfiguration,
  type Effects,
  type IndexedConfiguration,
  resetElectionDeadline,
  type State,
} from "./state.ts";
import type { RaftTrace } from "./trace.ts";
import {
  type Entry,
  type HardState,
  type Index,
  type LogReader,
  type NodeId,
  type Options,
  type SleepState,
  type SnapshotMetadata,
  type Term,
  toIndex,
} from "./types.ts";

/** What a node reads from its disk when it starts, and its settings. */
export interface RaftInit {
  readonly id: NodeId;
  readonly options: Options;
  /** The configuration with which this node joined, and its index. */
  readonly base: IndexedConfiguration;
  readonly log: LogReader;
  readonly map: MapReader;
  readonly incomingSnapshot: IncomingSnapshot | null;
  readonly pinnedIndex: Index | null;
  /** Whether an entry must only commit together with the next one (decision 42). */
  readonly continues: (entry: Entry) => boolean;
  /** Returns a uniformly distributed number in [0, 1). */
  readonly random: () => number;
  readonly hardState: HardState;
  readonly lastIndex: Index;
  readonly lastTerm: Term;
  readonly snapshot: SnapshotMetadata;
  /** The sleep state of a node that was asleep when it stopped. */
  readonly sleepState: SleepState | null;
  /** If this is false, even a former leader waits for its election timeout. */
  readonly mayCampaignEarly?: boolean;
  readonly trace?: RaftTrace | null;
}

/** A node starts as a follower, whatever it was before. Only a node that was asleep keeps its role. */
export function boot(init: RaftInit, now: number): State {
  const { sleepState, hardState, trace = null, mayCampaignEarly = true, ...given } = init;
  const state: State = {
    ...given,
    ...hardState,
    configuration: init.base.configuration,
    configurationIndex: init.base.index,
    commitIndex: init.map.appliedIndex(),
    role: { name: "follower" },
    leader: null,
    leaderHeardAt: Number.NEGATIVE_INFINITY,
    leaderDurableIndex: toIndex(0),
    electionTimeoutMs: init.options.electionTimeoutMs,
    electionTimerStartedAt: now,
    electionDeadline: 0,
    isRemoved: hardState.isRemoved === true,
    sleepState: null,
    pinnedIndex: sleepState === null ? init.pinnedIndex : null,
    hasReaders: false,
    storageBytes: 0,
    effects: noEffects(),
    trace,
  };
  adoptConfiguration(state, init.lastIndex);
  assertReadable(state.configuration);
  resetElectionDeadline(state, now);
  // A node that voted for itself and holds an entry of this term was probably the leader before it restarted.
  // Nobody else will send heartbeats in this term, so it campaigns right away (decision 31).
  const wasProbablyLeader = hardState.votedFor === init.id && init.lastTerm === hardState.currentTerm;
  if (wasProbablyLeader && mayCampaignEarly) state.electionDeadline = now;
  if (sleepState !== null) resumeAsleep(state, sleepState, now);
  return state;
}

const noEffects = (): Effects => ({
  hardStateChanged: false,
  sleepChanged: false,
  truncateFrom: null,
  snapshot: null,
  append: [],
  messages: [],
  reads: [],
});

/** Whether a term, a vote, a chunk or a change to the log is waiting to be written. */
export const changesLog = ({ hardStateChanged, truncateFrom, snapshot, append }: Effects): boolean =>
  hardStateChanged || truncateFrom !== null || snapshot !== null || append.length > 0;

/** Returns the effects that have accumulated since the last call, and clears them. */
export function takeEffects(state: State): Ready {
  const { messages, reads } = state.effects;
  const ready = { persist: persistOf(state), afterPersist: { messages, reads } };
  state.effects = noEffects();
  return ready;
}

function persistOf({ effects, currentTerm, votedFor, isRemoved, sleepState }: State): Persist | null {
  const { hardStateChanged, sleepChanged, truncateFrom, snapshot, append } = effects;
  if (!sleepChanged && !changesLog(effects)) return null;
  return {
    hardState: hardStateChanged ? { currentTerm, votedFor, ...(isRemoved && { isRemoved }) } : null,
    sleep: sleepChanged ? (sleepState ?? "awake") : null,
    truncateFrom,
    ...(snapshot && { snapshot }),
    append,
  };
}
