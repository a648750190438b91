import type { Index, Term } from "../raft/types.ts";
import type { ArchiveRule, Settings } from "./settings.ts";

declare const seqBrand: unique symbol;

/** The sequence number of a record in its log: dense, from 0. Never a Raft index. */
export type Seq = number & { readonly [seqBrand]: true };

/** Names `value` as a sequence number. */
export const toSeq = (value: number): Seq => value as Seq;

/** One incarnation of a named log: the Raft index of the entry that created it. */
export type LogId = Index;

/** Exactly-once appends: `seq` counts a producer's batches from 0 within an epoch. */
export interface ProducerTuple {
  readonly id: string;
  readonly epoch: number;
  readonly seq: number;
}

/**
 * The state of an incarnation of a log, without its records. An entry that changes the state contains the
 * whole state.
 */
export interface LogState extends Settings {
  /**
   * The first sequence number of this incarnation. For a fork: the number of the first record that it does
   * not inherit.
   */
  readonly start: Seq;
  /** No earlier incarnation of the name had a record at or beyond this number. */
  readonly beyond: Seq;
  /** When it was created, ms since the epoch. */
  readonly createdAt: number;
  /** Records before this one are trimmed. */
  readonly earliest: Seq;
  /** Bytes of the batches of this incarnation that are wholly trimmed. */
  readonly trimmedBytes: number;
  /** Its records before this one are in segments, unless they were trimmed. */
  readonly archived: Seq;
  /** The log is closed permanently. */
  readonly closed: boolean;
  /** The producer's batch that closed it; null if none did. */
  readonly closedBy: ProducerTuple | null;
  /** An append with another token is refused. */
  readonly fencingToken: string | null;
  /** The last sequence that a writer gave. The next must be greater. */
  readonly writerSeq: string | null;
  readonly fork: Fork | null;
  /** Null for a log that was not restored. */
  readonly restored: Restored | null;
  readonly changedAt: ChangeTimes;
  /** The slot of a log that is no fork, and was made in another shard than that of its name. */
  readonly slot?: number;
  /** Absent if no fence has changed the token since the log was created or restored. */
  readonly fencedAt?: FencedAt;
  /** An append has created this incarnation, so its name had no earlier one. */
  readonly isAutoCreated?: true;
  /** Absent unless this incarnation, or an earlier one of its name, has expired with records. */
  readonly expired?: Expired;
}

/** The last records of a name that expired. Their rows are gone, but a handler must know what it missed. */
export interface Expired {
  /** The incarnation that had the last of them. */
  readonly log: LogId;
  readonly from: Seq;
  readonly until: Seq;
  /** The time of that incarnation's last entry, ms since the epoch. */
  readonly lastUsedAt: number;
}

/** The log at the moment when its fencing token took effect. A repeated fence answers with this. */
export interface FencedAt {
  readonly tail: Seq;
  readonly earliest: Seq;
  readonly closed: boolean;
}

/**
 * When parts of the state last changed, to detect late commands: ms since the epoch, on the clock of the
 * leader at that time.
 */
export interface ChangeTimes {
  /** When this incarnation of the log began or ended. */
  readonly incarnation: number;
  readonly fencingToken: number;
  readonly settings: number;
}

/** Where a restored log came from. */
export interface Restored {
  /** The name of the file. Only the same file can continue an incomplete log. */
  readonly from: string;
  /** While the log is incomplete: the position after the last gap in its records. Null once it is whole. */
  readonly denseFrom: Seq | null;
  /** Once the log is whole: the records before this one came from the file. */
  readonly until: Seq | null;
}

/** Where a fork's inherited records are. */
export interface Fork {
  readonly source: LogId;
  readonly sourceName: string;
  /**
   * As in the request: `anchor` is a record of the source, and the fork branches off `subOffset` beyond it.
   */
  readonly anchor: Seq;
  readonly subOffset: number;
  /**
   * The fork's ancestors, from the oldest to its direct source. Each holds the records from the previous
   * ancestor's `until` on.
   */
  readonly lineage: readonly Ancestor[];
  /** The slot of the oldest ancestor, so that a log and all its forks stay together. */
  readonly slot: number;
}

export interface Ancestor {
  readonly log: LogId;
  readonly until: Seq;
}

/** A caller's request, before the leader has decided anything. */
export type Command =
  | CreateCommand
  | AppendCommand
  | TrimCommand
  | CloseCommand
  | FenceCommand
  | RenewCommand
  | DeleteCommand
  | ConsumerCommand
  | MetadataCommand
  | AppSnapshotCommand
  | RestoreCommand;

export interface CreateCommand {
  readonly kind: "create";
  readonly name: string;
  readonly settings: Settings;
  /** Closed as soon as it holds `batch`. */
  readonly closed: boolean;
  /** Its first records; null: none. */
  readonly batch: Batch | null;
  readonly fork: ForkRequest | null;
  /**
   * What happens if the log exists already. `keep`: nothing. `set`: it gets the settings that `sets` names.
   * `match`: the command is refused unless the log has the requested settings.
   */
  readonly existing: "keep" | "set" | "match";
  readonly sets: readonly (keyof Settings)[];
  /** The command is decided and answered as usual, but nothing is written. */
  readonly isDryRun?: true;
}

/** Where a fork branches off from its source. */
export interface ForkRequest {
  readonly sourceName: string;
  /** Null: the source's tail. */
  readonly anchor: number | null;
  readonly subOffset: number;
  /** Where the fork's own records begin; null: at the anchor. */
  readonly at: number | null;
}

export interface Batch {
  /** How many records `records` holds; at least 1. */
  readonly count: number;
  /** As `encodeRecords` gives it. */
  readonly records: Uint8Array;
}

/**
 * Adds a batch to a log. A new option goes here, and then into these places:
 *
 * 1. its default in `plainAppend` (`state.ts`), and its rule in `decide-append.ts`;
 * 2. HTTP in `worker/api/logs/append.ts`, and sessions in `protocol/sessions/input.ts` and
 *    `node/sessions/appends.ts`;
 * 3. the client in `client/appending.ts`, and the command line in `tools/cli/commands/append.ts`;
 * 4. if they need it: the producer (`client/backlog.ts`), the dashboard (`dashboard/logs/append-form.tsx`)
 *    and Durable Streams (`worker/streams/append-to-stream.ts`). The service binding takes the client's
 *    options by itself;
 * 5. a row in `docs/reference/interfaces.md`. `npm run reference` writes the rest of the docs.
 */
export interface AppendCommand extends Batch {
  readonly kind: "append";
  readonly name: string;
  /** Append only if this is the log's next sequence number. */
  readonly expectedSeq: number | null;
  readonly producer: ProducerTuple | null;
  /** Append only if this is the log's fencing token. */
  readonly fencingToken: string | null;
  /** Append only to a log of this media type. */
  readonly contentType: string | null;
  /** Append only if this is greater than the log's last `writerSeq`, compared byte by byte. */
  readonly writerSeq: string | null;
  /** Close the log with this batch. */
  readonly closes: boolean;
  /**
   * Create the log if its name was never used, unless the append expects earlier records. `typed`: the log
   * gets `contentType`. Sessions must not set this (see `askedFor`).
   */
  readonly creates?: "typed" | "untyped";
  /**
   * A session has sent this batch right behind its producer's batch 0, so the two are of one numbering. No
   * client can set it.
   */
  readonly followsFirstBatch?: true;
}

/** Drops the records before `before`. */
export interface TrimCommand {
  readonly kind: "trim";
  readonly name: string;
  readonly before: number;
}

/** Closes a log permanently. */
export interface CloseCommand {
  readonly kind: "close";
  readonly name: string;
  readonly producer: ProducerTuple | null;
}

/** Sets the fencing token; null removes it. */
export interface FenceCommand {
  readonly kind: "fence";
  readonly name: string;
  readonly token: string | null;
  /** Only if this is the token in force (null: there is none); undefined: any. */
  readonly expected?: string | null;
}

/** Deletes the log if its time is over. */
export interface RenewCommand {
  readonly kind: "renew";
  readonly name: string;
  /** The log was read: its time to live begins again. */
  readonly touch: boolean;
}

export interface DeleteCommand {
  readonly kind: "delete";
  readonly name: string;
}

/** Reads, moves, leases or releases a durable position. */
export interface ConsumerCommand {
  readonly kind: "consumer";
  readonly name: string;
  readonly consumer: string;
  /** The next record that the consumer wants; null: unchanged. */
  readonly position: number | null;
  /** Only if this is the consumer's version; 0: only if the consumer does not exist yet; null: any. */
  readonly expectedVersion: number | null;
  /** The caller. It must be the holder while there is a lease. */
  readonly holder: string | null;
  /** Begins or extends the lease of `holder`, ms; 0 ends it; null: unchanged. */
  readonly leaseMs: number | null;
}

/** Sets a metadata entry, a value of a log that is not a record. Null removes it. */
export interface MetadataCommand {
  readonly kind: "metadata";
  readonly name: string;
  readonly key: string;
  readonly value: Uint8Array | null;
  /** Only if this is the metadata entry's version; 0: only if it does not exist; null: any. */
  readonly expectedVersion: number | null;
}

/**
 * An application's snapshot of a log: the state that the records before `before` result in. It is not a
 * snapshot of Raft.
 */
export interface AppSnapshot {
  readonly before: Seq;
  /** The state, as a batch of one record. */
  readonly value: Uint8Array;
}

/** Stores a snapshot, unless the log has one that reaches as far. */
export interface AppSnapshotCommand extends AppSnapshot {
  readonly kind: "snapshot";
  readonly name: string;
}

/**
 * A step of restoring a log. The records keep their positions, times and producers. Until the last step, only
 * restore commands can change the log, but it can be deleted. A step that was done already changes nothing.
 */
export interface RestoreCommand {
  readonly kind: "restore";
  readonly name: string;
  /** As in `Restored`. */
  readonly from: string;
  readonly step: RestoreStep;
}

/** The steps, in the order in which a log needs them. */
export type RestoreStep =
  | BeginStep
  | BatchStep
  | SkipStep
  | ConsumerStep
  | AppSnapshotStep
  | HandlerStep
  | FinishStep;

/** Creates the log, unless the same file has created it. */
export interface BeginStep extends Pick<LogState, "start" | "beyond" | "createdAt" | "contentType"> {
  readonly kind: "begin";
  /** The fork's source must come from the same file, and have the records before `start`. */
  readonly fork: Omit<Fork, "source" | "lineage" | "slot"> | null;
  /** Lets old records be archived while newer ones still come. Undefined: the cluster's rule. */
  readonly archive?: ArchiveRule | undefined;
}

/**
 * Appends a batch. If its records were trimmed, `records` is empty, and only the producer's position is
 * known.
 */
export interface BatchStep extends StoredBatch {
  readonly kind: "batch";
  readonly producer: ProducerTuple | null;
}

/** There are no records up to `to`, because they were trimmed. */
export interface SkipStep {
  readonly kind: "skip";
  readonly to: Seq;
}

export interface ConsumerStep {
  readonly kind: "consumer";
  readonly consumer: string;
  readonly position: Seq;
}

export interface AppSnapshotStep extends AppSnapshot {
  readonly kind: "snapshot";
}

/** The state of a handler in the log: first its letters, then its cursor. */
export type HandlerStep = LetterStep | CursorStep;

interface LetterStep {
  readonly kind: "letter";
  readonly handler: string;
  /** An encoded `Letter`. */
  readonly value: Uint8Array;
}

interface CursorStep {
  readonly kind: "cursor";
  readonly handler: string;
  /** An encoded `Cursor`. */
  readonly value: Uint8Array;
  /** Whether the cursor is for the incarnation that is being restored. */
  readonly isCurrent: boolean;
  /** Whether the outbox's targets come from the same backup, and so still know its producer. */
  readonly hasTargets: boolean;
}

/** The log is whole, and gets the rest of its state. */
export interface FinishStep {
  readonly kind: "finish";
  /** Where its records must end. */
  readonly tail: Seq;
  readonly state: FinalState;
  /** The time of the log's last entry. A time to live begins again. */
  readonly timestamp: number;
  /** The batch without records that closed the log; null if none did. */
  readonly producer: ProducerTuple | null;
  /**
   * The log was deleted. Only its name and its end are left, so that the next incarnation continues at that
   * end.
   */
  readonly deleted: boolean;
}

/**
 * The part of the state that is set last, because it could refuse or trim the records of the earlier steps.
 */
type FinalState = Partial<Settings> &
  Pick<LogState, "earliest" | "closed" | "closedBy" | "fencingToken" | "writerSeq" | "expired">;

/** A replicated entry: a command after the leader has decided everything that could differ between nodes. */
export type LogEntry = CreateEntry | AppendEntry | AlterEntry | DeleteEntry | SetMetadataEntry | ArchiveEntry;

interface EntryBase {
  /** The leader's clock, ms since the epoch. Never decreases within a log. */
  readonly timestamp: number;
  /** The log's tail before this entry. */
  readonly start: Seq;
  /** Bytes of all batches of this incarnation before this entry. */
  readonly bytes: number;
}

/**
 * Begins an incarnation, whose id is this entry's Raft index. `start` continues where the previous one ended.
 */
export interface CreateEntry extends EntryBase {
  readonly kind: "create";
  readonly name: string;
  readonly state: LogState;
  readonly batch: Batch | null;
  /** The producer of `batch`. */
  readonly producer: ProducerTuple | null;
}

export interface AppendEntry extends EntryBase, Batch {
  readonly kind: "append";
  readonly log: LogId;
  readonly producer: ProducerTuple | null;
}

/** Changes the state of a log, maybe together with an append. */
export interface AlterEntry extends EntryBase {
  readonly kind: "alter";
  /** Whether `earliest` moved, or the rows of forgotten producers are to be removed. */
  readonly trims: boolean;
  readonly name: string;
  readonly log: LogId;
  readonly state: LogState;
  readonly batch: Batch | null;
  readonly producer: ProducerTuple | null;
}

export interface DeleteEntry extends EntryBase {
  readonly kind: "delete";
  readonly name: string;
  readonly log: LogId;
  /** The last state. */
  readonly state: LogState;
}

/** The Raft entry that sets or removes one `MetadataEntry`. */
export interface SetMetadataEntry extends EntryBase {
  readonly kind: "metadata";
  readonly log: LogId;
  readonly key: string;
  /** Null: it is removed. */
  readonly value: Uint8Array | null;
}

/** From this entry on, some records of a log are in a segment. */
export interface ArchiveEntry extends EntryBase {
  readonly kind: "archive";
  readonly name: string;
  readonly log: LogId;
  readonly state: LogState;
  readonly segment: Segment;
}

/** Whole batches of a log, in order and without a gap, as one object of the archive. */
export interface Segment {
  /** The slot of its log. */
  readonly slot: number;
  /** The term of the leader that wrote the segment and proposed its entry. */
  readonly term: Term;
  readonly from: Seq;
  readonly until: Seq;
  /** Bytes of this incarnation's batches up to the segment's end. */
  readonly bytes: number;
  /** The timestamp of its last batch. */
  readonly timestamp: number;
  /** In their order in the object. */
  readonly blocks: readonly Block[];
}

/** Batches that are read together. */
export interface Block {
  readonly until: Seq;
  /** The timestamp of its last batch. */
  readonly timestamp: number;
  /** Its size in the object, bytes. */
  readonly length: number;
  /** CRC-32C over these bytes. */
  readonly checksum: number;
}

/** One appended batch, as it is in the log. */
export interface StoredBatch {
  readonly start: Seq;
  readonly count: number;
  readonly timestamp: number;
  /** As `encodeRecords` gave it. */
  readonly records: Uint8Array;
}
