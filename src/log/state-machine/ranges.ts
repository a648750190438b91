/** The arguments and results of the reads in `reads.ts`, and the limits of a page. */

import type { LoggedBatch, LogId, Seq } from "../types.ts";
import type { Incarnation, Tail } from "../view.ts";

/** Batches of one log. Only their records at or after `from` count towards `recordsMax`. */
export interface BatchRange extends PageLimits {
  readonly log: LogId;
  /** The first batch is the one that holds this record. */
  readonly from: Seq;
  /** Batches that begin at or after this record are left out. */
  readonly until: Seq;
}

/** A metadata entry in the index by due time. */
export interface DueEntry {
  /** `SetMetadataEntry.due`, a space, and a unique suffix. */
  readonly due: string;
  readonly log: LogId;
  readonly key: string;
}

/** A page of names or keys, in code point order. */
export interface NameRange {
  readonly prefix: string;
  /** The range starts after this name, or at the first name if this is null. */
  readonly after: string | null;
  readonly limit: number;
}

/** An incarnation of a name, and its tail. */
export interface LogHead {
  readonly incarnation: Incarnation;
  readonly tail: Tail;
}

/** A range of the keys of one log's metadata entries. */
export interface MetadataRange extends NameRange {
  readonly log: LogId;
}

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
function takeWithin<T>(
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
function recordsFrom(from: number, batch: { readonly start: number; readonly count: number }): number {
  return batch.start + batch.count - Math.max(batch.start, from);
}

/** About what a batch takes besides its records. Without it, a page of tiny batches would be very long. */
const BATCH_OVERHEAD_BYTES = 32;

/** What a batch counts towards `bytesMax`. */
export const batchBytes = ({ records }: LoggedBatch): number => records.length + BATCH_OVERHEAD_BYTES;

/** The first batches that fit the limits of a range. */
export const pageOfBatches = (batches: Iterable<LoggedBatch>, range: BatchRange): readonly LoggedBatch[] =>
  takeWithin(batches, range, (batch) => ({
    records: recordsFrom(range.from, batch),
    bytes: batchBytes(batch),
  }));
