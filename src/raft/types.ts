/** The basic types of consensus, its options, and the interface through which it reads the log. */
/** A term: the logical clock of Raft (paper §5.1). Starts at 0, never goes back. */
export type Term = number;

declare const indexBrand: unique symbol;

/**
 * The position of an entry in the Raft log. The first entry has index 1, and 0 means "before the log". Don't
 * confuse it with a record's sequence number: an entry can hold many records, or none.
 */
export type Index = number & { readonly [indexBrand]: true };

/** Brands `value` as a Raft index. */
export const toIndex = (value: number): Index => value as Index;

/** The number of a node in its shard: 1, 2, 3 … Never reused. */
export type NodeId = number;

/** Why a member has stopped participating: it found a bad checksum in its storage, or lost the storage. */
export type Fault = "damaged" | "storage-lost";

/** The kind of an entry: the no-op that opens a term, a command of the state machine, or a configuration. */
export type EntryKind = "noop" | "command" | "configuration";

/** One entry of the Raft log (paper figure 2). `checksum` covers all other fields. */
export interface Entry {
  readonly index: Index;
  readonly term: Term;
  readonly kind: EntryKind;
  /** Opaque to consensus; empty for a no-op. */
  readonly data: Uint8Array;
  /** CRC-32C, see `checksumOf`. */
  readonly checksum: number;
}

/**
 * State that a node must never forget (paper figure 2, "persistent state"). Its fields are written together.
 */
export interface HardState {
  readonly currentTerm: Term;
  readonly votedFor: NodeId | null;
  /** Set permanently once the node knows that it was removed. */
  readonly isRemoved?: true;
}

/** How far a log is compacted. The entries up to `index` are committed, and live on in the map. */
export interface SnapshotMetadata {
  /** The last compacted entry, or 0 if the log was never compacted. */
  readonly index: Index;
  /** The term of that entry. */
  readonly term: Term;
  /** The map is only right from this index on, if it came from a snapshot (`snapshot.ts`). Otherwise 0. */
  readonly consistentIndex: Index;
}

/** The metadata of a log that was never compacted. */
export const noSnapshot: SnapshotMetadata = { index: toIndex(0), term: 0, consistentIndex: toIndex(0) };

/**
 * What a node writes when it falls asleep. The stored copy is only valid while the node sleeps: a node that
 * wakes clears it before it sends anything. So a leader that restarts and finds a valid sleep state
 * has sent nothing new since, and can resume its term.
 */
export interface SleepState {
  readonly term: Term;
  readonly leader: NodeId;
  /** The end of the log, all of it committed. */
  readonly index: Index;
  /** The round in which the shard fell asleep. All later rounds are above it. */
  readonly round: number;
  /**
   * The members that the shard sleeps without, if there are any. Only the leader's sleep state names them.
   */
  readonly absent?: readonly NodeId[];
}

export interface Options {
  /** The least `State.electionTimeoutMs`. Each actual timeout is one to two times as long as that. */
  readonly electionTimeoutMs: number;
  /**
   * The range of election timeouts is cut into `ranks` equal parts, and a node draws from part `rank`: the
   * lower its rank, the sooner it campaigns. Only timing depends on it.
   */
  readonly rank: number;
  readonly ranks: number;
  /** The longest time between two messages from a leader to a peer. */
  readonly heartbeatMs: number;
  /** Whether a leader that hears from no majority for an election timeout steps down (thesis §6.2). */
  readonly checkQuorum: boolean;
  /**
   * How long a busy leader waits for more work before its shard falls asleep. A leader is busy if its last
   * two pieces of work were at most this far apart. 0 disables sleep.
   */
  readonly sleepAfterMs: number;
  /** The limit on unanswered messages to one peer. Heartbeats don't count. */
  readonly inflightMax: number;
  /**
   * The size limit for the entries in one message. A single entry always fits, and so does the rest of a
   * transaction.
   */
  readonly appendBytesMax: number;
  /** The size limit for all uncommitted proposals. Further proposals are refused. */
  readonly uncommittedBytesMax: number;
}

/** Synchronous access to the node's stored log. The core keeps no copy of its entries. */
export interface LogReader {
  /** The term of the entry at `index`, or 0 at index 0. Null if the entry doesn't exist or is compacted. */
  term(index: Index): Term | null;
  /** Entries from `from` to `to`, both included: at most `bytesMax` bytes of data, but at least one entry. */
  entries(from: Index, to: Index, bytesMax: number): readonly Entry[];
  /** The newest configuration entry at or before `upTo`, or null if there is none. */
  configuration(upTo: Index): Entry | null;
}

/**
 * A broken invariant: always a bug in the program, never a failure outside it. The node must stop and restart
 * from its disk.
 */
export class InvariantError extends Error {
  constructor(message: string) {
    super(message);
    this.name = "InvariantError";
  }
}

/** Throws `InvariantError` unless `condition` holds. */
export function invariant(condition: boolean, message: string): asserts condition {
  if (!condition) throw new InvariantError(message);
}
