import type { Message } from "./messages.ts";
import type { Entry, HardState, Index, SleepState, SnapshotMetadata, Term } from "./types.ts";

/** The writes of an input: one transaction, in the order of these fields. */
export interface Persist {
  readonly hardState: HardState | null;
  /** The state of a node that falls asleep. `awake` clears it, null leaves it as it is. */
  readonly sleep: SleepState | "awake" | null;
  /** Entries at and after this index are removed, before any is added. */
  readonly truncateFrom: Index | null;
  readonly snapshot: SnapshotWrite | null;
  readonly append: readonly Entry[];
}

/** Whether a sleep ends with a new entry. The entry voids the sleep state, which then need not be cleared. */
export const voidsSleepState = ({ sleep, append }: Persist): boolean =>
  sleep === "awake" && append.length > 0;

/**
 * New snapshot metadata. If a chunk came in and the log was shorter, the log now ends at the snapshot index.
 */
export interface SnapshotWrite {
  readonly metadata: SnapshotMetadata;
  /** The chunk's entries between the end of the log and the snapshot index. Their indexes may have gaps. */
  readonly rows: readonly Entry[];
}

/** A read that a quorum confirmed. It covers all entries up to `index`, which are committed. */
export interface ConfirmedRead {
  readonly context: number;
  readonly index: Index;
}

/**
 * Whether the messages of a leader may leave before this write is durable. They may if the write only adds
 * entries, because the leader counts its own copy only once it is durable (thesis §10.2.1). A vote, a term
 * and the end of a sleep are promises, and must be durable first.
 */
export function mayTrail({ hardState, sleep, truncateFrom, snapshot }: Persist): boolean {
  return hardState === null && sleep === null && truncateFrom === null && snapshot === null;
}

/**
 * All effects of the last input. `persist` is written first. `afterPersist` may leave the node only once that
 * write, and every earlier one, is durable; for a leader's messages see `mayTrail`.
 */
export interface Ready {
  readonly persist: Persist | null;
  readonly afterPersist: {
    readonly messages: readonly Message[];
    readonly reads: readonly ConfirmedRead[];
  };
}

/**
 * How far a node had written when it asked for a sync. The host passes it to `Raft.durable` when the sync is
 * done.
 */
export interface WritePosition {
  readonly term: Term;
  readonly lastIndex: Index;
  readonly lastTerm: Term;
}

/** Why a proposal was refused. Nothing happened. */
export type NotTaken =
  | "not-leader"
  /** Too much is proposed and not yet committed. */
  | "busy"
  /** Not all members have said yet that they understand the entry's format. */
  | "upgrade-in-progress";
