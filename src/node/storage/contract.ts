/**
 * What a node needs from its storage. The Raft log is the only copy of the data: there is no separate state
 * machine, and the state of a log is read from its entries. So most queries have a parameter `upTo`, and
 * answer as of that Raft index. Compaction keeps the entries that still matter, and removes the rest.
 */

import type { LogId, LogState, Seq } from "../../core/log/types.ts";
import type { Incarnation, LogView, MetadataEntry, Tail } from "../../core/log/view.ts";
import type { Identity, Phase } from "../../core/raft/configuration.ts";
import type { Persist } from "../../core/raft/ready.ts";
import type {
  Entry,
  HardState,
  Index,
  LogReader,
  SleepState,
  SnapshotMetadata,
  Term,
} from "../../core/raft/types.ts";
import type { SweepIndex } from "./sweep-index.ts";

/**
 * The durable state of one node. All methods are synchronous: the next read sees a write immediately, and the
 * write reaches the disk later. Writes reach the disk in order.
 *
 * Reads verify the checksums of the rows that they return, and throw `StorageError` for a damaged one. The
 * exceptions are those that only estimate or say where to look, such as `touched`, `freed`, `lastFreeing`,
 * `obsoleteBytes`, `keys`, `presentKeys` and `keySizes`.
 */
export interface Storage extends LogReader {
  /**
   * Returns the state to resume from, or null if the node was never bootstrapped. Verifies the node's own row
   * and the last entries, unless the storage is already marked as damaged.
   */
  load(): Boot | null;
  /**
   * Throws if the runtime knows that another instance of this object has superseded this one. Behind a
   * partition the runtime may not know. Then only a write shows that this instance is old (decision 21).
   */
  assertCurrent(): void;
  /** The number of bytes in use. Removed rows don't count. */
  size(): number;
  /** Creates the schema and stores the identity, in the phase `prepared`. The storage must be empty. */
  prepare(identity: Identity): void;
  /** Moves the node from the phase `prepared` to `started`. */
  start(): void;
  /** Marks the storage as damaged, permanently. `load` returns the reason as `Boot.damage`. */
  markDamaged(reason: string): void;
  /**
   * Atomically deletes some rows, and replaces the node's own state with that of a `prepared` node. Returns
   * true once no rows are left. It verifies nothing, so it also works on damaged storage.
   */
  reset(identity: Identity): boolean;
  /** Runs `body` as one transaction, which is rolled back if it throws. Transactions don't nest. */
  transaction<T>(body: () => T): T;
  /** Writes the hard state, the sleep state, the truncation, the snapshot and the entries, in that order. */
  write(persist: Write): void;
  /**
   * Removes about `rowsMax` obsolete rows up to the snapshot index, and returns true once none are left.
   * Reads as of the snapshot index or later give the same results as before.
   */
  collectGarbage(rowsMax: number): boolean;
  /**
   * Verifies the rows in (after, upTo] in order, and stops after `countMax` rows or about `bytesMax` bytes.
   * Returns the index that it reached.
   */
  check(after: Index, upTo: Index, bytesMax: number, countMax: number): Index;
  /** The name of a row's log, even if the row is damaged. Null if the row is gone or belongs to no log. */
  logNameOf(index: Index): string | null;
  /**
   * The last entry in (after, upTo] that makes a compaction worthwhile, if there is one. Such an entry trims,
   * archives or ends a log, changes the manifest, or pushes the size of replaced states and metadata over a
   * threshold.
   */
  lastFreeing(after: Index, upTo: Index): Index | null;
  /** Estimates the bytes of records that are trimmed or deleted as of `upTo`, but still stored. */
  obsoleteBytes(upTo: Index): number;
  /** The state of all logs as of the entry `upTo`, which need not be committed. */
  view(upTo: Index): LogView;
  /** The entries with the batches of one log, in order. Batches that are in segments are left out. */
  batchEntries(range: BatchRange): readonly Entry[];
  /** Whether any log has segments, committed or not. */
  hasSegments(): boolean;
  /** Names of the logs that exist, in code point order. */
  names(range: NameRange): readonly string[];
  /** Like `names`, but only for the newest `limit` forks of a log. */
  forkNames(source: LogId, limit: number, upTo: Index): readonly string[];
  /** The newest incarnation of each name, deleted or not, with its tail. Unknown names are left out. */
  heads(names: readonly string[], upTo: Index): readonly LogHead[];
  /** The newest incarnations of all names in a range, deleted or not, in code point order. */
  usages(range: NameRange): readonly LogUsage[];
  /** Metadata entries of one log, in code point order of their keys. */
  listMetadata(range: MetadataRange): readonly MetadataEntry[];
  /** The keys of one log's metadata entries in code point order, including removed entries. */
  keys(range: MetadataRange): readonly string[];
  /** Like `keys`, but without the removed entries. */
  presentKeys(range: MetadataRange): readonly string[];
  /** Like `presentKeys`, with the size of each entry. It reads no value. */
  keySizes(range: MetadataRange): readonly KeySize[];
  /** The next rows that belong to any log, in order. */
  changes(range: ChangeRange): readonly LogChange[];
  /** The metadata entries whose keys in the index by due time are in a range, in the order of those keys. */
  due(range: NameRange): readonly DueEntry[];
  /** The end of a log's last batch up to `upTo` that still has its row, or 0. `upTo` may be compacted. */
  endAt(log: LogId, upTo: Index): number;
  /** The state in the oldest row that has one. */
  firstState(upTo: Index): LogState | null;
  /** Scans at most `limit` rows in (after, upTo] for states and metadata. Also returns how far it came. */
  scan(after: Index, upTo: Index, limit: number): { readonly rows: readonly Index[]; readonly upTo: Index };
  /** What is left of the rows with these indexes. */
  inventory(indexes: readonly Index[], upTo: Index): Inventory;
  /** The steps of all splits, committed or not. Throws `StorageError` if one is missing or has changed. */
  steps(): readonly MetadataEntry[];
  /**
   * The incarnations that entries in (after, upTo] created, appended to, changed or deleted. For a created
   * log, the result also has the previous incarnation of its name, which may have expired without an entry.
   */
  touched(after: Index, upTo: Index): readonly LogId[];
  /** The names that entries in (after, upTo] gave to a new log, or to an alias. */
  claimed(after: Index, upTo: Index): readonly string[];
  /** Like `touched`, but only the incarnations that ended, or had records trimmed or archived. */
  freed(after: Index, upTo: Index): readonly LogId[];
  /** The incarnations with an entry in (after, upTo] that have had at least `bytesMin` bytes appended. */
  largeLogs(after: Index, upTo: Index, bytesMin: number): readonly LogId[];
  /** The logs that can expire or have a retention, by the time of their next sweep. */
  sweeps(): SweepIndex;
}

/** Everything that a node needs to resume after a restart. */
export interface Boot {
  readonly identity: Identity;
  readonly phase: Phase;
  readonly hardState: HardState;
  /** Null for a node that is awake. */
  readonly sleepState: SleepState | null;
  /** The hints that were written with the sleep state. */
  readonly hints?: string;
  /**
   * The damage that the node has found in its storage. If this is set, the node must stay out of the Raft
   * group, and the other fields may be wrong.
   */
  readonly damage?: string;
  readonly lastIndex: Index;
  readonly lastTerm: Term;
  readonly snapshot: SnapshotMetadata;
}

/** The writes that consensus asks for, and the hints that the node keeps with a sleep state. */
export interface Write extends Persist {
  readonly hints?: string;
}

/** Batches of one log. Only their records at or after `from` count towards `recordsMax`. */
export interface BatchRange extends PageLimits {
  readonly log: LogId;
  /** The first batch is the one that holds this record. */
  readonly from: Seq;
  /** Batches that begin at or after this record are left out. */
  readonly until: Seq;
  /** Entries after this index are ignored. */
  readonly upTo: Index;
}

/** Rows in (after, upTo]. */
export interface ChangeRange {
  readonly after: Index;
  readonly upTo: Index;
  readonly limit: number;
}

export interface LogChange {
  readonly index: Index;
  readonly log: LogId;
  /** Null unless the row has the log's state. */
  readonly name: string | null;
  /** Null unless the row sets or removes a metadata entry. */
  readonly key: string | null;
  /** The records that the row appends. */
  readonly start: Seq;
  readonly count: number;
  readonly timestamp: number;
}

/** A metadata entry in the index by due time. */
export interface DueEntry {
  /** `SetMetadataEntry.due`, a space, and a unique suffix. */
  readonly due: string;
  readonly log: LogId;
  readonly key: string;
}

export interface Inventory {
  /** The rows that still hold a state or metadata, in order. */
  readonly rows: readonly Index[];
  /** The tombstones among them, except for that of a key in the last row of its log. */
  readonly tombstones: readonly Tombstone[];
}

/** A row that deletes a log, or removes a metadata entry. */
export type Tombstone = { readonly index: Index; readonly incarnation: Incarnation } | KeyTombstone;

export interface KeyTombstone {
  readonly index: Index;
  readonly log: LogId;
  readonly key: string;
  readonly timestamp: number;
}

export interface NameRange {
  readonly prefix: string;
  /** The range starts after this name, or at the first name if this is null. */
  readonly after: string | null;
  readonly limit: number;
  readonly upTo: Index;
}

/** An incarnation of a name, and its tail. */
export interface LogHead {
  readonly incarnation: Incarnation;
  readonly tail: Tail;
}

/** The newest incarnation of a name, with its metadata entries and forks, which take space too. */
export interface LogUsage extends LogHead {
  /** Whether handlers may have state or results in this log. */
  readonly hasAppKeys: boolean;
  /** How many other metadata keys have rows, even if they are removed. It is 0 for a system log. */
  readonly metadataKeys: number;
  /** The size of the entry that holds the application's snapshot of this log, or 0 if there is none. */
  readonly appSnapshotBytes: number;
  /** The sum of `producerBytes` over the batches that are only kept to recognize a producer's retry. */
  readonly producerBytes: number;
  /** Whether `LogView.forksOf` finds any. */
  readonly hasForks: boolean;
}

export interface KeySize {
  readonly key: string;
  readonly bytes: number;
}

/** A range of the keys of one log's metadata entries. */
export interface MetadataRange extends NameRange {
  readonly log: LogId;
  /** Called for each removed metadata entry whose row had to be read. */
  readonly onRemoved?: () => void;
}

/**
 * - `damaged`: a checksum is wrong, or the Raft log has a gap. The node takes no further part.
 * - `unreadable`: a query did not find the rows that it needs. No checksum shows that the fault is this
 *   node's, so only the query fails.
 * - `newer-schema`: a later version wrote the rows.
 * - `misuse`: the caller asked for something impossible, and nothing was written.
 */
export type StorageFault = "damaged" | "unreadable" | "newer-schema" | "misuse";

/** Thrown when the stored data is invalid, or when the caller asks for something impossible. */
export class StorageError extends Error {
  readonly fault: StorageFault;
  /** The index of the entry at fault, if there is one. */
  readonly index: Index | null;

  constructor(fault: StorageFault, message: string, index: Index | null = null, options?: ErrorOptions) {
    super(message, options);
    this.name = "StorageError";
    this.fault = fault;
    this.index = index;
  }
}

export const damagedRow = (index: Index): StorageError =>
  new StorageError("damaged", `entry ${index} is damaged`, index);

export const isFault = (error: unknown, fault: StorageFault): error is StorageError =>
  error instanceof StorageError && error.fault === fault;

/**
 * The limits of a page. Unless `mayBeEmpty` is set, the first item is included whatever its size, so a reader
 * always makes progress.
 */
export interface PageLimits {
  /** Stop once this many records are covered. */
  readonly recordsMax: number;
  /** Stop before the item that exceeds this many encoded bytes. */
  readonly bytesMax: number;
  /** Set when the caller continues a page that already has items. */
  readonly mayBeEmpty?: boolean;
}

/** Returns the first items that fit the limits. It consumes no more of `items` than it has to. */
export function takeWithin<T>(
  items: Iterable<T>,
  { recordsMax, bytesMax, mayBeEmpty = false }: PageLimits,
  extentOf: (item: T) => { readonly records: number; readonly bytes: number },
): T[] {
  const taken: T[] = [];
  let recordsSum = 0;
  let bytesSum = 0;
  for (const item of items) {
    const { records, bytes } = extentOf(item);
    bytesSum += bytes;
    if ((mayBeEmpty || taken.length > 0) && bytesSum > bytesMax) break;
    taken.push(item);
    recordsSum += records;
    if (recordsSum >= recordsMax) break;
  }
  return taken;
}

/** How many records of a batch are at or after `from`. */
export function recordsFrom(from: number, batch: { readonly start: number; readonly count: number }): number {
  return batch.start + batch.count - Math.max(batch.start, from);
}
