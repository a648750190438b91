import type { LogId, Seq } from "../../core/log/types.ts";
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

/**
 * The durable state of one node. It is synchronous: the next read sees a write at once, and the write reaches
 * the disk later. Writes reach the disk in order. The writes of one `transaction` arrive together or not at
 * all.
 *
 * Each read checks the rows that it returns, and throws `StorageError` for a damaged one. Only `touched`,
 * `freed`, `lastFreeing` and `obsoleteBytes` don't, because they only say where to look, and the two that
 * list keys.
 */
export interface Storage extends LogReader {
  /**
   * Null for a node that was never bootstrapped. Writes nothing. It checks the node's own row and the last
   * entries, unless the storage is marked as damaged.
   */
  load(): Boot | null;
  /**
   * Throws if the runtime knows that another instance of this object has superseded this one. Behind a
   * partition the runtime may not know. Then only a write shows that this instance is old (decision 21).
   */
  assertCurrent(): void;
  /** Bytes in use. What was removed does not count. */
  size(): number;
  /** Creates the schema and writes the identity, as `prepared`. Only on a node that `load`s as null. */
  prepare(identity: Identity): void;
  /** From `prepared` to `started`. */
  start(): void;
  /** Stores `Boot.damage`, for good. */
  markDamaged(reason: string): void;
  /**
   * Runs `body` as one transaction. If it throws, none of its writes has happened. Transactions don't nest.
   */
  transaction<T>(body: () => T): T;
  /** Writes the hard state, the sleep state, the truncation, the snapshot and the entries, in that order. */
  write(persist: Write): void;
  /**
   * Removes obsolete rows up to the snapshot index: `rowsMax` of them or a few more. False: there may be
   * more. Reads as of the snapshot index or later give the same results as before.
   */
  collectGarbage(rowsMax: number): boolean;
  /**
   * Checks the rows after `after`, in order: at most `countMax` rows, and at most about `bytesMax` bytes of
   * data. Returns the index up to which they are checked.
   */
  check(after: Index, upTo: Index, bytesMax: number, countMax: number): Index;
  /** The name of a row's log, even if the row is damaged. Null: it belongs to no log, or is gone. */
  logNameOf(index: Index): string | null;
  /**
   * The last entry in (after, upTo] that calls for compaction; null: there is none. It trimmed, archived or
   * ended a log, or with it enough states and metadata are replaced.
   */
  lastFreeing(after: Index, upTo: Index): Index | null;
  /** About how many bytes of records are trimmed or deleted as of `upTo`, and not removed yet. */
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
  /**
   * The newest incarnations of these names, deleted or not, with their ends. Names that no log ever had are
   * left out.
   */
  heads(names: readonly string[], upTo: Index): readonly LogHead[];
  /** The newest incarnations of all names in a range, deleted or not, in code point order. */
  usages(range: NameRange): readonly LogUsage[];
  /** Metadata entries of one log, in code point order of their keys. */
  listMetadata(range: MetadataRange): readonly MetadataEntry[];
  /** Like `listMetadata`, but only the keys, and also those of removed metadata entries. */
  keys(range: MetadataRange): readonly string[];
  /** Like `listMetadata`, but only the keys. */
  presentKeys(range: MetadataRange): readonly string[];
  /** The next rows that belong to any log, in order. */
  changes(range: ChangeRange): readonly LogChange[];
  /**
   * The steps of all splits, committed or not. Throws `StorageError` if they are not those that were written.
   */
  steps(): readonly MetadataEntry[];
  /**
   * The incarnations that entries in (after, upTo] created, appended to, changed or deleted. For a created
   * log, the result also has the previous incarnation of its name, which may have expired without an entry.
   */
  touched(after: Index, upTo: Index): readonly LogId[];
  /** The names that entries in (after, upTo] gave to a new log, or to an alias. */
  claimed(after: Index, upTo: Index): readonly string[];
  /**
   * Like `touched`, but only incarnations that have ended, or whose records were trimmed, deleted or
   * archived.
   */
  freed(after: Index, upTo: Index): readonly LogId[];
  /**
   * Logs that may expire or have a retention, in the order of their last change of state, after index
   * `after`.
   */
  swept(after: Index, limit: number, upTo: Index): readonly Incarnation[];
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
   * What the node has found wrong with its storage. It must take no part, and the other fields may be wrong
   * too.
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
  /** Only entries up to here. */
  readonly upTo: Index;
}

/** Rows in (after, upTo]. */
export interface ChangeRange {
  readonly after: Index;
  readonly upTo: Index;
  readonly limit: number;
  /**
   * If set, the result has only the rows with a log's state, and the metadata of one log. Indexes find those.
   * Each key appears with its first row in the range, and its later rows may be left out.
   */
  readonly rescan: { readonly metadataOf: LogId | null } | null;
}

export interface LogChange {
  readonly index: Index;
  readonly log: LogId;
  /** Null unless the row sets or removes a metadata entry. */
  readonly key: string | null;
}

export interface NameRange {
  readonly prefix: string;
  /** Only names after this one; null for all. */
  readonly after: string | null;
  readonly limit: number;
  readonly upTo: Index;
}

/** An incarnation of a name, and its end. */
export interface LogHead {
  readonly incarnation: Incarnation;
  readonly tail: Tail;
}

/** The newest incarnation of a name, with its metadata entries and forks, which take space too. */
export interface LogUsage extends LogHead {
  /** How many metadata keys have rows. A removed metadata entry keeps a row. */
  readonly metadataKeys: number;
  /** The size of the entry that holds the log's snapshot, bytes; 0: it has none. */
  readonly appSnapshotBytes: number;
  /** The sum of `producerBytes` over the batches that this node keeps only for their producers. */
  readonly producerBytes: number;
  /** Whether `LogView.forksOf` finds any. */
  readonly hasForks: boolean;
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

/** A storage holds something impossible, or was asked for something impossible. */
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

/** The limits of an answer. An answer holds at least one item, unless `mayBeEmpty` is set. */
export interface PageLimits {
  /** Stop once this many records are covered. */
  readonly recordsMax: number;
  /** Stop before the item that exceeds this many encoded bytes. */
  readonly bytesMax: number;
  /** The answer has items already, so nothing needs to be added. */
  readonly mayBeEmpty?: boolean;
}

/**
 * The items of an answer, up to `recordsMax` records and `bytesMax` bytes. Takes no more of `items` than
 * needed.
 */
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
