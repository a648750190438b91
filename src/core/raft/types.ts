/** A term: the logical clock of Raft (paper §5.1). Starts at 0, never goes back. */
export type Term = number;

declare const indexBrand: unique symbol;

/**
 * The position of an entry in the Raft log. The first entry has index 1; 0 stands before it.
 * Counts no-ops, so it is never a record's sequence number.
 */
export type Index = number & { readonly [indexBrand]: true };

/** Names `value` as a Raft index. */
export const toIndex = (value: number): Index => value as Index;

/** The number of a node in its shard: 1, 2, 3 … Never reused. */
export type NodeId = number;

/** Why a member takes no part any more: it has found a bad checksum in its storage, or it has no storage. */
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

/**
 * How far a log is compacted. Entries up to `index` are committed, and are no longer replicated as entries.
 * Their obsolete rows are removed. The rows that remain are the snapshot.
 */
export interface SnapshotMetadata {
  /** The last compacted entry; 0 if the log is whole. */
  readonly index: Index;
  /** The term of that entry. */
  readonly term: Term;
  /**
   * The end of the sender's snapshot, which may have arrived only in part. Rows that were obsolete at the
   * sender are missing here. So nothing may be read before this index is committed.
   */
  readonly readableIndex: Index;
}

/** The metadata of a log that was never compacted. */
export const noSnapshot: SnapshotMetadata = { index: toIndex(0), term: 0, readableIndex: toIndex(0) };

/**
 * What a node writes when it falls asleep. It is in force on disk exactly while the node sleeps: a node that
 * wakes clears or voids it before it sends anything. So if a leader restarts and finds its own sleep state,
 * it has sent nothing new since it fell asleep, and resumes its term.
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
  /** The shortest election timeout, ms. Each actual timeout is drawn from [1, 2) times this. */
  readonly electionTimeoutMs: number;
  /**
   * The range of election timeouts is cut into `ranks` equal parts, and a node draws from part `rank`: the
   * lower its rank, the sooner it campaigns. Only timing depends on it.
   */
  readonly rank: number;
  readonly ranks: number;
  /** The longest time between two messages of a leader to a peer, ms. */
  readonly heartbeatMs: number;
  /** Whether a leader that hears from no majority for an election timeout steps down (thesis §6.2). */
  readonly checkQuorum: boolean;
  /**
   * How long a busy leader waits for more work before its shard falls asleep, ms. 0: it never sleeps. A
   * leader is busy if its last two pieces of work were at most this far apart.
   */
  readonly sleepAfterMs: number;
  /** The most unanswered messages to one peer. Only snapshot chunks and AppendEntries with entries count. */
  readonly inflightMax: number;
  /** The most bytes of entries in one message. One entry always fits. */
  readonly appendBytesMax: number;
  /** The most bytes of entries that are proposed and not yet committed. Further proposals are refused. */
  readonly uncommittedBytesMax: number;
}

/** The synchronous reader through which consensus sees its own durable log. It keeps no copy. */
export interface LogReader {
  /** The term of the entry at `index`, 0 at index 0. Null if there is no such entry, or none any more. */
  term(index: Index): Term | null;
  /** Entries from `from` to `to`, both included: at most `bytesMax` bytes of data, but at least one entry. */
  entries(from: Index, to: Index, bytesMax: number): readonly Entry[];
  /** Like `entries`, but compaction may have left gaps. At most `countMax` entries. */
  rows(from: Index, to: Index, bytesMax: number, countMax: number): readonly Entry[];
  /** The newest configuration entry at or before `upTo`; null if there is none. */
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
