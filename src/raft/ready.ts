/**
 * The output of the core: what the host must write, and what it may send afterwards. It is modelled on etcd's
 * `Ready`.
 *
 * The order matters for safety (thesis §3.8). Suppose that a follower acknowledges an entry, and crashes
 * before the write is durable. The leader would commit an entry that no majority holds.
 */

import type { Message } from "./messages.ts";
import type { SnapshotWrite } from "./snapshot.ts";
import type { Entry, HardState, Index, SleepState, Term } from "./types.ts";

/** The writes of an input: one transaction, in the order of these fields. */
export interface Persist {
  readonly hardState: HardState | null;
  /** The sleep state to store. `awake` clears the stored one, and null leaves it unchanged. */
  readonly sleep: SleepState | "awake" | null;
  /** Entries at and after this index are removed, before any is added. */
  readonly truncateFrom: Index | null;
  readonly snapshot?: SnapshotWrite;
  readonly append: readonly Entry[];
}

/** A read that a quorum confirmed. It covers all entries up to `index`, which are committed. */
export interface ConfirmedRead {
  readonly context: number;
  readonly index: Index;
}

/**
 * Whether this write may trail behind a leader's messages, so that all disks work in parallel. That is safe
 * if it only adds entries, because the leader doesn't count its own copy until it is durable (thesis
 * §10.2.1).
 *
 * Everything else must be durable first. Suppose that a leader wakes, sends a new entry, and crashes while
 * its disk still says that it is asleep. It would resume its term, and could write a different entry with the
 * same index and term.
 */
export function mayWriteAfterSend({ hardState, sleep, truncateFrom, snapshot }: Persist): boolean {
  return hardState === null && sleep === null && truncateFrom === null && !snapshot;
}

/**
 * All effects of the last input. `persist` is written first. `afterPersist` may leave the node only once that
 * write, and every earlier one, is durable; for a leader's messages see `mayWriteAfterSend`.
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

/** Why a proposal was refused. A refused proposal has no effect. */
export type ProposalRefusal =
  | "not-leader"
  /** Too many proposed bytes are waiting to be committed. */
  | "busy"
  /** Not all members have said yet that they understand the entry's format. */
  | "upgrade-in-progress";
