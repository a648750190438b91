/**
 * Reads a page of one log's batches. Suppose that 30 logs take turns. A scan of the sparse index's runs would
 * then pass over 29 rows for each row that it needs. So each batch names the one before it, and a page
 * follows those links back from its last batch.
 */

import type { Entry, Index } from "../../core/raft/types.ts";
import { type BatchRange, recordsFrom, takeWithin } from "./contract.ts";
import { firstValue, type Sql } from "./database.ts";
import { checkRunsFrom, isBatchAnchor, lastBatchOf } from "./sparse-index.ts";
import { toEntry } from "./sqlite-entries.ts";
import { headerColumnsOf, rowsOf } from "./sqlite-header.ts";

/** Implements `Storage.batchEntries`. It reads the sizes before the data: `lastWithin` explains why. */
export function readPage(sql: Sql, range: BatchRange): readonly Entry[] {
  const page = takeWithin(readSizes(sql, range), range, ([, start, count, bytes]) => ({
    records: recordsFrom(range.from, { start, count }),
    bytes,
  }));
  if (page.length === 0) return [];
  return rowsOf(sql, ENTRIES_BY_INDEX, JSON.stringify(page.map(([index]) => index))).map(toEntry);
}

type Size = [index: Index, start: number, count: number, bytes: number];

/** One query finds a whole page, unless some of its records are no longer in rows. */
function* readSizes(sql: Sql, range: BatchRange): Iterable<Size> {
  const { log, from, until, upTo, recordsMax, bytesMax } = range;
  let next: number = from;
  // Look only as far as `recordsMax` records can reach. If the caller still wants more, go on to `until`.
  for (const end of [Math.min(until, from + recordsMax), until]) {
    while (next < end) {
      const json = firstValue<string>(sql, SIZES_OF_BATCHES, log, upTo, next, end, bytesMax);
      const sizes = withRecordsFrom(sql, JSON.parse(json ?? "[]"), next);
      const newest = sizes.at(-1);
      if (newest === undefined) break;
      const [, start, count] = newest;
      next = start + count;
      yield* sizes;
    }
  }
}

/**
 * The batches with records at or after `from`, oldest first. Any other row is verified before it is dropped,
 * because a damaged `start` or `count` could be why it seems to have none.
 */
function withRecordsFrom(sql: Sql, sizes: readonly Size[], from: number): Size[] {
  const kept: Size[] = [];
  for (const size of sizes) {
    const [index, start, count] = size;
    if (count > 0 && start + count > from) kept.push(size);
    else checkRunsFrom(sql, index);
  }
  return kept.sort(([a], [b]) => a - b);
}

const LATER_ANCHORS = `
  FROM entries AS anchor WHERE ${isBatchAnchor("?1")} AND start > ?3 AND start < ?4 AND +idx <= ?2`;

/**
 * A few large batches can fill a page. So the walk starts at the first anchor beyond ?5 bytes, if there is
 * one.
 */
const ANCHOR_BEYOND_BYTES = `
  SELECT idx ${LATER_ANCHORS} AND bytes > ?5 + (SELECT bytes ${LATER_ANCHORS} ORDER BY start LIMIT 1)
  ORDER BY start LIMIT 1`;

/** The previous batch. If garbage collection has removed it, this is null and the walk uses the index. */
const LINKED_BATCH = "SELECT idx FROM entries WHERE idx = page.previous AND log = ?1";

/**
 * The batches of the log ?1 as of the entry ?2, from before the record ?4 back to the record ?3. They are
 * returned as one JSON string, which is faster than returning many rows.
 */
const SIZES_OF_BATCHES = `
  WITH RECURSIVE page (idx, start, count, size, previous) AS (
    SELECT idx, start, count, length(data), previous FROM entries
    WHERE idx = coalesce((${ANCHOR_BEYOND_BYTES}), ${lastBatchOf("?1", "?2", "start < ?4")})
    UNION ALL
    SELECT it.idx, it.start, it.count, length(it.data), it.previous FROM page CROSS JOIN entries AS it
    WHERE page.start > ?3 AND +it.idx < page.idx
      AND it.idx = coalesce((${LINKED_BATCH}), ${lastBatchOf("?1", "?2", "start < page.start")}))
  SELECT json_group_array(json_array(idx, start, count, size)) FROM page`;

const ENTRIES_BY_INDEX = `
  SELECT ${headerColumnsOf("it")}, it.data
  FROM json_each(?) AS asked CROSS JOIN entries AS it ON it.idx = asked.value`;
