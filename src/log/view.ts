/**
 * `LogView`, through which the rules of logs read storage, and the rules for which records forks still need.
 *
 * A fork shares its source's records instead of copying them, so they must outlive a trim or deletion of the
 * source. There are no reference counts: what is still needed is computed from the forks that exist (decision
 * 8).
 */
import type { Index, Term } from "../raft/types.ts";
import {
  type Ancestor,
  type LogId,
  type LogState,
  type ProducerTuple,
  type Segment,
  type Seq,
  toSeq,
} from "./types.ts";

/** One log under a name, from its creation to its deletion. Using the name again begins a new incarnation. */
export interface Incarnation {
  readonly id: LogId;
  readonly name: string;
  /** Whether it has been deleted since. */
  readonly deleted: boolean;
  readonly state: LogState;
  /** The entry that set this state. */
  readonly index: Index;
}

/**
 * The end of a log: its next sequence number, the bytes of all batches that it ever had, and its last
 * timestamp.
 */
export interface Tail {
  readonly seq: Seq;
  readonly bytes: number;
  readonly timestamp: number;
}

/**
 * A batch that a producer has appended. If it has no records, it is the producer's command that closed the
 * log.
 */
export interface ProducerBatch extends Omit<ProducerTuple, "id"> {
  readonly index: Index;
  readonly term: Term;
  readonly start: Seq;
  readonly count: number;
  readonly timestamp: number;
}

/** The position of a batch. An archived segment counts as one large batch. */
export interface BatchPosition {
  readonly start: Seq;
  readonly count: number;
  readonly timestamp: number;
  /** The total size of this incarnation's batches, up to and including this one. */
  readonly bytes: number;
}

/**
 * One key of a log's metadata, with its value: a consumer, for example. A `SetMetadataEntry` in the Raft log
 * changes it.
 */
export interface MetadataEntry {
  readonly key: string;
  readonly value: Uint8Array;
  /** The Raft index of the entry that set it. */
  readonly version: Index;
  readonly timestamp: number;
}

/** The state of all logs after a prefix of the Raft log. */
export interface LogView {
  /**
   * The newest incarnation of `name`, deleted or not. Null for a new or forgotten name: see `wasNameUsed`.
   */
  incarnation(name: string): Incarnation | null;
  /** The incarnation with this id, or null if no keys of it are left. */
  incarnationOf(log: LogId): Incarnation | null;
  /** The incarnations that were forked from this one. Deleted ones that no fork needs may be missing. */
  forksOf(log: LogId): Iterable<LogId>;
  /** The end of a log, deleted or not. */
  tail(log: LogId): Tail;
  /** The batch of this incarnation that holds a record, or null if there is none. */
  batchAt(log: LogId, seq: number): BatchPosition | null;
  /** Up to `limit` segments of this incarnation in order, starting with the first that ends after `from`. */
  segments(log: LogId, from: number, limit: number): readonly Segment[];
  /** The last batch of a producer. */
  lastBatch(log: LogId, producer: string): ProducerBatch | null;
  /** The newest batch of a producer with a timestamp of at most `time`. */
  batchStoredBy(log: LogId, producer: string, time: number): ProducerBatch | null;
  /**
   * The newest batch of a producer with this epoch and seq. A producer that was forgotten uses its numbers
   * again.
   */
  batch(log: LogId, producer: string, epoch: number, seq: number): ProducerBatch | null;
  metadata(log: LogId, key: string): MetadataEntry | null;
  /** When a key was last set or removed, in ms since the epoch, or 0 if that is not known. */
  metadataChangedAt(log: LogId, key: string): number;
}

/** Whether a live fork, direct or indirect, still depends on this log. `known` caches the results. */
export function isNeededByFork(log: LogId, view: LogView, known = new Map<LogId, boolean>()): boolean {
  const holds = (fork: LogId): boolean =>
    liveIncarnation(fork, view) !== null || isNeededByFork(fork, view, known);
  const held = known.get(log) ?? hasFork(log, view, holds);
  known.set(log, held);
  return held;
}

/** Whether any fork of a log matches. It stops at the first, because a log may have very many. */
export function hasFork(log: LogId, view: LogView, matches: (fork: LogId) => boolean): boolean {
  for (const fork of view.forksOf(log)) if (matches(fork)) return true;
  return false;
}

/** The incarnation with this id, or null if it has been deleted or replaced by a newer one. */
export function liveIncarnation(log: LogId, view: LogView): Incarnation | null {
  const found = view.incarnationOf(log);
  return found !== null && !found.deleted && view.incarnation(found.name)?.id === log ? found : null;
}

/** The first record that a log's own readers get. During a restore, the log begins after its last gap. */
export const firstReadableSeq = ({ earliest, restored }: LogState): Seq =>
  toSeq(Math.max(earliest, restored?.denseFrom ?? 0));

/**
 * The first record that this log or any of its forks can still read, or infinity if there is none.
 *
 * `known` caches the results for one view. Share it between calls, or the same forks are examined again for
 * each source in a chain.
 */
export function firstNeededSeq(log: LogId, view: LogView, known = new Map<LogId, number>()): number {
  const first = known.get(log) ?? findNeeded(log, view, known);
  known.set(log, first);
  return first;
}

function findNeeded(log: LogId, view: LogView, known: Map<LogId, number>): number {
  const incarnation = liveIncarnation(log, view);
  const own = incarnation === null ? Number.POSITIVE_INFINITY : firstReadableSeq(incarnation.state);
  if (own === 0) return own;
  const forks = Array.from(view.forksOf(log), (fork) => {
    const first = firstNeededSeq(fork, view, known);
    // A fork does not read its own records from its source.
    return first < (view.incarnationOf(fork)?.state.start ?? 0) ? first : Number.POSITIVE_INFINITY;
  });
  return forks.reduce((first, needed) => Math.min(first, needed), own);
}

/**
 * The logs that hold the records before `at`, for a fork of `source` that begins there. It lists all
 * ancestors, even if they hold no such records, so that its length is the depth of the fork.
 */
export function lineageOf({ id, state }: Incarnation, at: Seq): readonly Ancestor[] {
  const inherited = state.fork?.lineage ?? [];
  const clipped = inherited.map(({ log, until }) => ({ log, until: toSeq(Math.min(until, at)) }));
  return [...clipped, { log: id, until: at }];
}
