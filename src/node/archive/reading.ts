// Reads a log's batches from the node's map and from archived segments alike. A page ends at the same record
// wherever its batches are stored, so archiving doesn't change what a reader gets.
//
// Reads are synchronous. One that needs a block that isn't cached throws `BlocksMissing`, and its caller
// fetches the blocks and tries again.

import { segmentObjectName } from "../../log/archive.ts";
import { type BatchRange, batchBytes, pageOfBatches } from "../../log/state-machine/ranges.ts";
import type { MapReads } from "../../log/state-machine/reads.ts";
import { type Span, seek } from "../../log/sweep.ts";
import type { LoggedBatch } from "../../log/types.ts";
import { type LogId, type Segment, type Seq, type StoredBatch, toSeq } from "../../log/types.ts";
import type { LogView } from "../../log/view.ts";
import { StorageError } from "../../store/errors.ts";
import type { BlockCache, BlockLocation } from "./block-cache.ts";

/** Thrown by a read that can't continue until these blocks have been fetched. */
export class BlocksMissing extends Error {
  readonly kind = "blocks-missing";
  readonly locations: readonly BlockLocation[];

  constructor(locations: readonly BlockLocation[]) {
    super("blocks of segments must be fetched");
    this.name = "BlocksMissing";
    this.locations = locations;
  }
}

/** The maximum number of segments that are looked up at once. */
const SEGMENTS_MAX = 16;

/** Reads the batches of a view. Its methods may throw `StorageError` or `BlocksMissing`. */
export class BatchLookup {
  readonly #cache: BlockCache;
  readonly view: MapReads;

  constructor(view: MapReads, cache: BlockCache) {
    this.#cache = cache;
    this.view = view;
  }

  /** Like `MapReads.batches`, but reads the records before the sequence number `archived` from segments. */
  batches(range: BatchRange, archived: number): readonly LoggedBatch[] {
    const { from, until, recordsMax, bytesMax } = range;
    if (from >= archived) return this.view.batches(range);
    const old = pageOfBatches(this.#archived(range, Math.min(archived, until)), range);
    const end = endOfBatches(old) ?? from;
    const left = recordsMax - (end - from);
    if (end < archived || end >= until || left <= 0) return old;
    const bytesLeft = bytesMax - old.reduce((sum, batch) => sum + batchBytes(batch), 0);
    const rest = { ...range, from: toSeq(end), recordsMax: left, bytesMax: bytesLeft, mayBeEmpty: true };
    return [...old, ...this.view.batches(rest)];
  }

  /**
   * Finds the first record in a span that was appended at or after `timestamp`, or else the end of the span.
   * The records before `archived` are in segments.
   */
  seekTime(span: Span, timestamp: number, archived: number): Seq {
    const found = seek(span, this.view, (batch) => batch.timestamp < timestamp);
    if (found >= archived || found >= span.until) return found;
    // For archived records, `seek` only finds the segment. Narrow that down to a block, and then to a batch.
    for (const location of blocksFrom(this.view, span.log, found)) {
      if (location.block.timestamp < timestamp) continue;
      const batches = this.#cache.batches(location);
      if (batches === null) throw new BlocksMissing([location]);
      const batch = batches.find((it) => it.timestamp >= timestamp);
      return toSeq(Math.min(span.until, Math.max(found, batch?.start ?? found)));
    }
    throw missingRecordError(span.log, found);
  }

  /** The archived batches, starting at `range.from`. The last one begins before `until`. */
  *#archived(range: BatchRange, until: number): Iterable<LoggedBatch> {
    const { log, from } = range;
    const blocks = blocksFrom(this.view, log, from);
    const used: BlockLocation[] = [];
    for (let next: number = from; next < until; ) {
      const location = blocks.next();
      if (location.done === true) throw missingRecordError(log, next);
      used.push(location.value);
      const batches = this.#cache.batches(location.value);
      // Ask for all of the page's blocks, even the cached ones. Otherwise fetching one could evict another.
      if (batches === null) throw new BlocksMissing([...used, ...upcoming(blocks, location.value, range)]);
      for (const batch of batchesFrom(batches, from)) {
        if (batch.start >= until) return;
        yield batch;
      }
      next = location.value.block.until;
    }
  }
}

/** The position after the last record, or null if there are no batches. */
export function endOfBatches(batches: readonly StoredBatch[]): number | null {
  const last = batches.at(-1);
  return last === undefined ? null : last.start + last.count;
}

/** The batches, starting with the batch that holds record `from`. */
function batchesFrom(batches: readonly LoggedBatch[], from: number): readonly LoggedBatch[] {
  let low = 0;
  let high = batches.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    const { start, count } = batches[middle] as LoggedBatch;
    if (start + count > from) high = middle;
    else low = middle + 1;
  }
  return batches.slice(low);
}

/** The blocks of a log's segments, starting with the block that holds record `from`. */
function* blocksFrom(view: LogView, log: LogId, from: number): Generator<BlockLocation, void> {
  let next = from;
  for (let segments = view.segments(log, next, SEGMENTS_MAX); segments.length > 0; ) {
    for (const segment of segments) {
      if (segment.from > next) throw missingRecordError(log, next);
      yield* blocksOf(log, segment, next);
      next = segment.until;
    }
    segments = segments.length < SEGMENTS_MAX ? [] : view.segments(log, next, SEGMENTS_MAX);
  }
}

function* blocksOf(log: LogId, segment: Segment, from: number): Generator<BlockLocation, void> {
  const name = segmentObjectName(log, segment);
  let offset = 0;
  for (const block of segment.blocks) {
    if (block.until > from) yield { name, offset, block };
    offset += block.length;
  }
}

/** The blocks after `last` that the same page may also need. */
function* upcoming(
  blocks: Iterator<BlockLocation, void>,
  last: BlockLocation,
  { from, until, recordsMax, bytesMax }: BatchRange,
): Iterable<BlockLocation> {
  const end = Math.min(until, from + recordsMax);
  let bytes = 0;
  for (let next = last; next.block.until < end && bytes < bytesMax; bytes += next.block.length) {
    const location = blocks.next();
    if (location.done === true) return;
    next = location.value;
    yield next;
  }
}

/** The error for a record that this node lacks. */
export const missingRecordError = (log: LogId, seq: number): StorageError =>
  new StorageError("unreadable", `record ${seq} of log ${log} is neither in the map nor in a segment`);
