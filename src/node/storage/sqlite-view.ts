/**
 * Looks up the state of a log as of one Raft index, by ignoring all later rows. That lets the same table
 * serve the leader, which decides commands as of its last entry, and readers, who only see committed entries.
 */

import { compareUtf8 } from "../../core/log/bytes.ts";
import { FORGOTTEN_LOG } from "../../core/log/limits.ts";
import { decodeManifestPage, MANIFEST_PREFIX, manifestKey, unlistedIn } from "../../core/log/manifest.ts";
import { decodeLogState } from "../../core/log/state-codec.ts";
import { type LogId, type Segment, toSeq } from "../../core/log/types.ts";
import type {
  BatchPosition,
  Incarnation,
  LogView,
  MetadataEntry,
  ProducerBatch,
  Tail,
} from "../../core/log/view.ts";
import type { Index } from "../../core/raft/types.ts";
import { damagedRow, type MetadataRange, StorageError } from "./contract.ts";
import { limitTo, type Sql, type SqlValue } from "./database.ts";
import { toMetadataValue, toSegmentOf, traitsOf } from "./row.ts";
import { EMPTIED } from "./schema.ts";
import {
  batchesFrom,
  checkRunsFrom,
  isKeyAnchor,
  lastBatchOf,
  lastRowOf,
  lastRowOfKey,
  type ProducerRange,
  readHighestBatch,
} from "./sparse-index.ts";
import { ENTRY_COLUMNS, readEntries, toEntry } from "./sqlite-entries.ts";
import {
  HEADER_COLUMNS,
  type Header,
  hasIntactHeader,
  readHeader,
  rowsOf,
  toHeader,
  tupleOf,
} from "./sqlite-header.ts";

const LAST_OF_LOG = `WHERE idx = ${lastRowOf("?1", "?2")}`;

const LAST_OF_KEY = `WHERE idx = ${lastRowOfKey("?1", "?2", "?3")}`;

const LAST_STARTING_BY = `WHERE idx = ${lastBatchOf("?1", "?3", "start <= ?2")}`;

const OLDEST_BATCH = `
  WHERE idx = (SELECT it.idx ${batchesFrom("?1", "0", "it.count > 0 AND +it.idx <= ?2")} LIMIT 1)`;

export class SqliteView implements LogView {
  readonly #sql: Sql;
  readonly #upTo: Index;

  constructor(sql: Sql, upTo: Index) {
    this.#sql = sql;
    this.#upTo = upTo;
  }

  incarnation(name: string): Incarnation | null {
    const newest = this.#newest("name = ?", name);
    return newest?.deleted && this.#isDropped(newest.index) ? null : newest;
  }

  /**
   * Whether the manifest has dropped a tombstone that garbage collection has yet to remove. Suppose that it
   * is a fork's, and the shard splits. If it still counted, it would send the name's next log to the other
   * shard, and nothing would lead there once the row is gone.
   */
  #isDropped(index: Index): boolean {
    const log = this.#newest("name = ?", FORGOTTEN_LOG)?.id;
    if (log === undefined) return false;
    const range = { log, prefix: MANIFEST_PREFIX, after: manifestKey(index - 1), limit: 1, upTo: this.#upTo };
    const [page] = readMetadata(this.#sql, range);
    return page !== undefined && unlistedIn(decodeManifestPage(page.value), [index]).length > 0;
  }

  incarnationOf(log: LogId): Incarnation | null {
    return this.#newest("log = ? AND name IS NOT NULL", log);
  }

  #newest(where: string, binding: string | LogId): Incarnation | null {
    const newest = `WHERE ${where} AND idx <= ? ORDER BY idx DESC LIMIT 1`;
    const header = readHeader(this.#sql, newest, binding, this.#upTo);
    return header && toIncarnation(header);
  }

  forksOf(log: LogId): readonly LogId[] {
    const query = `SELECT ${HEADER_COLUMNS} FROM entries WHERE source = ? AND idx <= ?`;
    const forks = new Set<LogId>();
    let damaged: SqlValue[] | undefined;
    // A log can have any number of forks, so don't hold all their rows in memory. Throw only after the loop,
    // because an unfinished cursor would keep the table locked.
    for (const row of this.#sql.exec(query, log, this.#upTo).raw()) {
      if (hasIntactHeader(row)) forks.add(toHeader(row).log);
      else damaged = row;
    }
    if (damaged !== undefined) throw damagedRow(damaged[0] as Index);
    return [...forks];
  }

  tail(log: LogId): Tail {
    const last = readHeader(this.#sql, LAST_OF_LOG, log, this.#upTo);
    if (last === null) throw new StorageError("misuse", `log ${log} does not exist`);
    return toTail(last);
  }

  batchAt(log: LogId, seq: number): BatchPosition | null {
    const batch = readHeader(this.#sql, LAST_STARTING_BY, log, seq, this.#upTo);
    if (batch === null || seq >= batch.start + batch.count) {
      if (batch !== null) checkRunsFrom(this.#sql, batch.idx);
      return this.#segmentAt(log, seq);
    }
    const { start, count, timestamp, bytes } = batch;
    return { start, count, timestamp, bytes };
  }

  #segmentAt(log: LogId, seq: number): BatchPosition | null {
    const [segment] = this.segments(log, seq, 1);
    if (segment === undefined || segment.from > seq) return null;
    const { from, until, timestamp, bytes } = segment;
    return { start: from, count: until - from, timestamp, bytes };
  }

  /** The segments of a log never overlap, so ordering them by their ends also orders their starts. */
  segments(log: LogId, from: number, limit: number): readonly Segment[] {
    const next = `WHERE log = ?1 AND until > ?2 AND +idx <= ?3 ORDER BY until ${limitTo(4)}`;
    return readEntries(this.#sql, next, log, from, this.#upTo, limit).map(toSegmentOf);
  }

  lastBatch(log: LogId, producer: string, after = 0): ProducerBatch | null {
    const header = readHighestBatch(this.#sql, this.#rangeOf(log, producer, after));
    return header && toProducerBatch(header);
  }

  batchStoredBy(log: LogId, producer: string, time: number, after = 0): ProducerBatch | null {
    const header = readHighestBatch(this.#sql, this.#rangeOf(log, producer, after), "timestamp <= ?5", time);
    return header && toProducerBatch(header);
  }

  batch(log: LogId, producer: string, epoch: number, seq: number): ProducerBatch | null {
    const isNotHigher = "(producer_epoch, producer_seq) <= (?5, ?6)";
    const header = readHighestBatch(this.#sql, this.#rangeOf(log, producer, 0), isNotHigher, epoch, seq);
    return header?.producer_epoch === epoch && header.producer_seq === seq ? toProducerBatch(header) : null;
  }

  #rangeOf(log: LogId, producer: string, after: number): ProducerRange {
    return { log, producer, after, upTo: this.#upTo };
  }

  oldestTombstone(log: LogId): ProducerBatch | null {
    const header = readHeader(this.#sql, OLDEST_BATCH, log, this.#upTo);
    return header?.swept === EMPTIED ? toProducerBatch(header) : null;
  }

  metadata(log: LogId, key: string): MetadataEntry | null {
    const query = `SELECT ${ENTRY_COLUMNS} FROM entries ${LAST_OF_KEY}`;
    const [row] = rowsOf(this.#sql, query, log, key, this.#upTo);
    return row === undefined ? null : toMetadataEntry(row);
  }

  metadataChangedAt(log: LogId, key: string): number {
    return readHeader(this.#sql, LAST_OF_KEY, log, key, this.#upTo)?.timestamp ?? 0;
  }
}

/** The incarnation whose state is in this row. */
export function toIncarnation({ idx: index, kind, log: id, name, state }: Header): Incarnation {
  if (name === null || state === null)
    throw new StorageError("misuse", `entry ${index} holds no state`, index);
  return {
    id,
    name,
    deleted: traitsOf(kind).effect === "ends",
    state: decodeLogState(new Uint8Array(state)),
    index,
  };
}

/** The tail of a log, given its last row. */
export const toTail = ({ start, count, bytes, timestamp }: Header): Tail => ({
  seq: toSeq(start + count),
  bytes,
  timestamp,
});

function toProducerBatch(header: Header): ProducerBatch {
  const { idx: index, term, start, count, timestamp } = header;
  return { index, term, start, count, timestamp, ...tupleOf(header) };
}

/** The metadata entry of a row with `ENTRY_COLUMNS`. Null if the row removes it. */
function toMetadataEntry(row: readonly SqlValue[]): MetadataEntry | null {
  const { idx: version, key, timestamp } = toHeader(row);
  const value = toMetadataValue(toEntry(row));
  return value === null || key === null ? null : { key, value, version, timestamp };
}

/** Implements `Storage.listMetadata`. */
export function readMetadata(sql: Sql, range: MetadataRange): readonly MetadataEntry[] {
  const entries: MetadataEntry[] = [];
  let after = range.after;
  // Some rows are removals, so a page of rows may hold fewer entries.
  while (entries.length < range.limit) {
    const limit = range.limit - entries.length;
    const rows = readNewest(sql, { ...range, after, limit });
    for (const metadata of rows.map(toMetadataEntry)) {
      if (metadata === null) range.onRemoved?.();
      else entries.push(metadata);
    }
    const last = rows.at(-1);
    if (last === undefined || rows.length < limit) break;
    after = toHeader(last).key;
  }
  return entries;
}

/** The next key with the prefix ?2. The byte FF never occurs in UTF-8, so it bounds that prefix. */
const firstKey = (isAfter: string): string =>
  `(SELECT min(key) FROM entries AS anchor WHERE ${isKeyAnchor("?1", "sets")} AND ${isAfter}
      AND key < ?2 || CAST(x'FF' AS TEXT) AND +idx <= ?5)`;

/**
 * Reads the newest row of each key, and skips its older versions. That row can be a removal, but only until
 * garbage collection has dropped the key's last value.
 */
function readNewest(sql: Sql, { log, prefix, after, limit, upTo }: MetadataRange): SqlValue[][] {
  const query = `
    WITH RECURSIVE keys (found) AS (
      SELECT ${firstKey(compareUtf8(after ?? "", prefix) >= 0 ? "key > ?3" : "key >= ?2")}
      UNION ALL
      SELECT ${firstKey("key > found")} FROM keys WHERE found IS NOT NULL ${limitTo(4)})
    SELECT ${ENTRY_COLUMNS} FROM keys CROSS JOIN entries ON idx = ${lastRowOfKey("?1", "found", "?5")}`;
  return rowsOf(sql, query, log, prefix, after ?? "", limit, upTo);
}
