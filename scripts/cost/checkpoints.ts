/** The part of the cost model that counts the pages which checkpoints rewrite. */

import { defaultStoreOptions } from "../../src/base/store-options.ts";
import { KEPT_BYTES_MAX } from "../../src/store/log-rows.ts";
import { BUFFER_SHARE } from "../../src/store/map/memtable.ts";
import { defaultMemoryLimits } from "../../src/store/memory.ts";
import { cycleRatesOf, type Workload } from "../../src/tools/cli/cost.ts";

/** What a load stores. Its logs are old, so they share no pages. */
export interface Records {
  readonly bytes: number;
  /** Null if there is no retention, and the month begins with empty logs. */
  readonly keptDays: number | null;
  /** Whether each append has a random id of the application's own. */
  readonly hasRandomIds?: boolean | undefined;
  /** Each log's share of the appends, if they come at random. By default, the logs take turns. */
  readonly shares?: readonly number[];
}

/** A high estimate of what a batch stores besides its records: its key, its producer and unused space. */
export const OVERHEAD_BYTES = 200;

/** The memory that an entry's changes take besides its records. This and the next are fitted. */
const ENTRY_MEMORY_BYTES = 490;

/** A new page has an index entry, and is not full. */
const ROWS_OF_NEW_PAGE = 2.7;

/** A checkpoint notes its beginning and its end, and rewrites a few pages of the whole shard. */
const ROWS_OF_CHECKPOINT = 6;

/** The rows per second that all nodes write in checkpoints. */
export function checkpointRowsOf(load: Workload, records: Records): number {
  const { appendsPerS, nodes, logs = 1, handlers = 0, emitting = 0, areCalls = false } = load;
  const { bytes, keptDays, shares, hasRandomIds } = records;
  const { replayMax, replayAsleepMax, pageBytes, blobBytesMin } = defaultStoreOptions;
  const { writes, background, sleeps } = cycleRatesOf(load);
  const batches = 1 + emitting + (load.setsTimers ? handlers : 0);
  const entries = batches + handlers + 5 * Number(areCalls);
  const memoryBytes = batches * bytes * (1 + BUFFER_SHARE) + entries * ENTRY_MEMORY_BYTES;
  // Falling asleep takes a row of the log too.
  const byRowsS = sleeps
    ? replayAsleepMax.rows / (2 * writes + background)
    : replayMax.rows / (writes + background);
  const appends = Math.min(byRowsS * appendsPerS, defaultMemoryLimits.changeBytes / memoryBytes);
  const changedLogs =
    shares?.reduce((sum, share) => sum + 1 - Math.exp(-share * appends), 0) ?? Math.min(logs, appends);
  // A trim changes a log's first page, unless that is also its last. So does a result that expires.
  const keptBytes = ((keptDays ?? 0) * 86_400 * appendsPerS * (bytes + OVERHEAD_BYTES)) / logs;
  const pagesOfLog = batches + Math.min(1, keptBytes / pageBytes) + Number(areCalls);
  const isBlob = bytes >= blobBytesMin;
  const newPages = (appends * batches * ((isBlob ? 0 : bytes) + OVERHEAD_BYTES)) / pageBytes;
  const rows = changedLogs * pagesOfLog + newPages * ROWS_OF_NEW_PAGE + (hasRandomIds ? appends : 0);
  // A blob is inserted, and retention deletes it.
  const blobs = isBlob ? appends * batches * (keptDays === null ? 1 : 2) : 0;
  const cleared = !isBlob && batches * bytes > KEPT_BYTES_MAX ? appends : 0;
  return (nodes * appendsPerS * (rows + blobs + cleared + ROWS_OF_CHECKPOINT)) / appends;
}
