/**
 * The SQL behind garbage collection. `garbage.ts` decides what is obsolete, and this file removes it.
 *
 * Invariants:
 * - No row is changed or removed without verifying its header. Otherwise a damaged column could make a live
 *   row look obsolete, and the evidence would vanish with the row.
 * - When the anchor of a run is removed, the next row of the run takes its place (see `sparse-index.ts`).
 * - A producer's last batch stays for a while as a tombstone, which is the row without its records. Suppose
 *   that a producer misses an acknowledgement, the batch is trimmed, and the producer retries. Without the
 *   tombstone, the log could not recognize the duplicate.
 */

import { encodeLogEntry } from "../../core/log/entry-codec.ts";
import { decodeManifestPage } from "../../core/log/manifest.ts";
import { producerBytes } from "../../core/log/metadata.ts";
import type { LogId } from "../../core/log/types.ts";
import type { LogView } from "../../core/log/view.ts";
import { createEntry } from "../../core/raft/messages.ts";
import type { Entry, Index } from "../../core/raft/types.ts";
import { column, firstValue, limitTo, type Sql, type SqlValue } from "./database.ts";
import { IS_FREEING, PLAIN, type RowKind, SEGMENT, toLogEntry, toMetadataValue } from "./row.ts";
import { EMPTIED } from "./schema.ts";
import {
  batchesFrom,
  compareTuples,
  isKeyAnchor,
  isMetadataAnchor,
  isProducerAnchor,
  lastRowOfKey,
  type Promotion,
  promotionsAfter,
  readHighestBatch,
  runRows,
} from "./sparse-index.ts";
import { readEntries } from "./sqlite-entries.ts";
import {
  type Columns,
  HEADER_COLUMNS,
  type Header,
  headerColumnsOf,
  readHeader,
  readHeaders,
  readHeadersAt,
  rowsOf,
  toHeader,
  tupleOf,
  updateRow,
} from "./sqlite-header.ts";

/** A row that creates, changes or ends an incarnation. */
export interface StateChange {
  readonly kind: Exclude<RowKind, typeof PLAIN | "noop" | "configuration" | "metadata">;
  readonly index: Index;
  readonly log: LogId;
  readonly name: string;
  readonly timestamp: number;
}

/** A compacted row, with what garbage collection needs to know about it. */
export type ScannedRow =
  | StateChange
  | { readonly kind: typeof PLAIN | "noop" | "configuration"; readonly index: Index }
  | { readonly kind: "metadata"; readonly index: Index; readonly log: LogId; readonly key: string };

/** Batches of one incarnation that can't be read any more, or are read from segments. */
interface ObsoleteRange {
  readonly log: LogId;
  /** The range covers the batches that end at or before this position. Infinity covers all of them. */
  readonly until: number;
  /** The row of the incarnation's state. It is kept, even if it is also the row of a segment. */
  readonly stateIndex: Index;
  /** Batches that were appended before this time leave no tombstone. With Infinity, no batch leaves one. */
  readonly producersBefore: number;
}

/** Batches that end at or before the record ?3, up to the entry ?4. */
const IS_OBSOLETE = "anchor.start < ?3 AND it.start < ?3 AND it.start + it.count <= ?3 AND +it.idx <= ?4";

/** The most plain appends that one call of `next` skips. */
const SKIPPED_ROWS_MAX = 256;

/** SQLite has no infinite integer. */
const bounded = (value: number): number => Math.min(value, Number.MAX_SAFE_INTEGER);

/**
 * A replaced state stays in its row if the row is at least this many times as large as the state. Rewriting a
 * large batch costs more than it saves.
 */
const DATA_PER_STATE = 16;

/**
 * The rows up to the snapshot index `upTo`, with the operations that `removeObsoleteRows` needs. A method
 * with a parameter `rowsMax` removes at most that many rows, and returns how many it removed.
 */
export class CompactedRows {
  readonly #sql: Sql;
  readonly #upTo: Index;
  /**
   * How much the current call of `removeBatches` has changed its log's `producer_bytes`. The change is summed
   * up here and written once, because each write is billed.
   */
  #producerGrowth = 0;

  constructor(sql: Sql, upTo: Index) {
    this.#sql = sql;
    this.#upTo = upTo;
  }

  /**
   * The next row in (after, upTo] that may make others obsolete. Millions of plain appends could come first,
   * and scanning them all would block the node. So after `SKIPPED_ROWS_MAX` of them, it returns a plain
   * append.
   */
  next(after: Index, upTo: Index): ScannedRow | null {
    const first = `
      WHERE idx > ?1 AND idx <= ?2 AND (kind <> '${PLAIN}' OR +idx > ?1 + ${SKIPPED_ROWS_MAX})
      ORDER BY idx LIMIT 1`;
    const header = readHeader(this.#sql, first, after, upTo);
    return header && ({ ...header, index: header.idx } as ScannedRow);
  }

  configurationBefore(index: Index): Index | null {
    return this.#newest("kind = 'configuration' AND idx < ?", index);
  }

  /** The newest row before `index` with a state of this incarnation. */
  stateBefore(log: LogId, index: Index): Index | null {
    return this.#newest("log = ? AND name IS NOT NULL AND idx < ?", log, index);
  }

  #newest(where: string, ...bindings: readonly SqlValue[]): Index | null {
    const query = `SELECT idx FROM entries WHERE ${where} ORDER BY idx DESC LIMIT 1`;
    return firstValue<Index>(this.#sql, query, ...bindings);
  }

  /** The newest incarnation of a name that has a row before `index`. */
  incarnationBefore(name: string, index: Index): LogId | null {
    const newest = "WHERE name = ? AND idx < ? ORDER BY idx DESC LIMIT 1";
    return readHeader(this.#sql, newest, name, index)?.log ?? null;
  }

  /** At most `max` incarnations that have left anything behind, but have no row with a state. */
  orphans(max: number): readonly LogId[] {
    const indexed = ["run >= 0 AND key IS NULL", "run >= 0 AND key IS NOT NULL", "until IS NOT NULL"];
    const found = indexed.flatMap((isInIndex) => this.#orphansIn(isInIndex, max));
    const emptied = `
      SELECT log FROM emptied
      WHERE NOT EXISTS (SELECT 1 FROM entries WHERE entries.log = emptied.log AND name IS NOT NULL)
      ${limitTo(1)}`;
    return [...new Set([...found, ...column<LogId>(this.#sql, emptied, max)])].slice(0, max);
  }

  /** Steps through one index from log to log, so it reads one row for each incarnation. */
  #orphansIn(isInIndex: string, max: number): readonly LogId[] {
    const query = `
      WITH RECURSIVE incarnations (log) AS (
        SELECT min(log) FROM entries WHERE ${isInIndex}
        UNION ALL
        SELECT (SELECT min(log) FROM entries WHERE ${isInIndex} AND log > incarnations.log)
        FROM incarnations WHERE log IS NOT NULL)
      SELECT log FROM incarnations WHERE log IS NOT NULL
        AND NOT EXISTS (SELECT 1 FROM entries WHERE entries.log = incarnations.log AND name IS NOT NULL)
      ${limitTo(1)}`;
    return column<LogId>(this.#sql, query, max);
  }

  remove(index: Index): void {
    this.#remove([index]);
  }

  /** The previous row with the same key or name. */
  versionBefore({ idx, log, name, key }: Header): Index | null {
    if (key === null) return this.#newest("name = ? AND idx < ?", name, idx);
    return (
      firstValue<Index>(this.#sql, `SELECT ${lastRowOfKey("?1", "?2", "?3")}`, log, key, idx - 1) || null
    );
  }

  /** The tombstones that a row of the manifest drops. */
  droppedBy(index: Index): readonly Index[] {
    const [value = null] = readEntries(this.#sql, "WHERE idx = ?", index).map(toMetadataValue);
    return value === null ? [] : decodeManifestPage(value).dropped;
  }

  headersAt(indexes: readonly Index[]): readonly Header[] {
    return readHeadersAt(this.#sql, indexes);
  }

  /** Removes the states and the metadata in these rows. */
  discard(headers: readonly Header[]): void {
    this.#remove(headers.flatMap(({ idx, key }) => (key === null ? [] : idx)));
    for (const { idx, name } of headers) if (name !== null) this.retire(idx);
  }

  /** Removes a replaced state. Its row stays if it also holds a batch, a producer's numbers or a segment. */
  retire(index: Index): void {
    const header = readHeader(this.#sql, "WHERE idx = ?", index);
    if (header === null) return;
    const bare = { name: null, source: null, swept: null, sweep_at: null, state: null, frees: null };
    // The row of a segment keeps its kind.
    if (header.kind === SEGMENT) updateRow(this.#sql, header, bare);
    else if (header.count === 0 && header.producer === null) this.remove(index);
    else {
      const { checksum, data } = this.#withoutState(index) ?? { checksum: header.checksum };
      updateRow(this.#sql, header, { ...bare, kind: PLAIN, checksum }, data);
    }
  }

  /**
   * Re-encodes an append that carries a state as a plain append. Each append with a writer's sequence carries
   * a state of up to 4 KB, which would otherwise use space without counting towards the tenant's limits.
   * Returns null for other rows, and if the saving is too small.
   */
  #withoutState(index: Index): Entry | null {
    const isWorthIt = `kind = 'alter' AND count > 0 AND length(data) < ${DATA_PER_STATE} * length(state)`;
    const [entry] = readEntries(this.#sql, `WHERE idx = ? AND ${isWorthIt}`, index);
    const logged = entry && toLogEntry(entry);
    if (entry === undefined || logged?.kind !== "alter" || logged.batch === null) return null;
    const { log, start, bytes, timestamp, producer, batch } = logged;
    const plain = encodeLogEntry({ kind: PLAIN, log, start, bytes, timestamp, producer, ...batch });
    return createEntry(index, entry.term, "command", plain);
  }

  /** Removes a fork from the index of its source's forks. The fork's state still names the source. */
  detach(fork: LogId): void {
    const states = readHeaders(this.#sql, "WHERE log = ? AND name IS NOT NULL AND +source IS NOT NULL", fork);
    for (const header of states) updateRow(this.#sql, header, { source: null });
  }

  /**
   * Removes the rows of an incarnation. The rows with its name go last: if the budget runs out first, the
   * next call needs them to find the incarnation again.
   */
  removeIncarnation(log: LogId, rowsMax: number): number {
    this.#sql.exec("DELETE FROM emptied WHERE log = ?", log);
    const parts = [
      batchesFrom("?2", "0", "it.name IS NULL"),
      `FROM ${runRows("run")} WHERE ${isMetadataAnchor("?2")}`,
      "FROM entries AS it WHERE log = ?2 AND until IS NOT NULL AND +name IS NULL",
      "FROM entries AS it WHERE log = ?2 AND name IS NOT NULL ORDER BY idx",
    ];
    return this.#removeFirst(parts, rowsMax, log);
  }

  removeMetadata(log: LogId, rowsMax: number): number {
    const all = `FROM ${runRows("run")} WHERE ${isMetadataAnchor("?2")} AND +it.idx <= ?3`;
    return this.#removeFirst([all], rowsMax, log, this.#upTo);
  }

  /**
   * Removes all versions of a metadata key but the last. If each version removed only the one before it,
   * every row of a run would be promoted to its anchor in turn, and each promotion is billed.
   */
  removeOldVersions(log: LogId, key: string, rowsMax: number, upTo = this.#upTo): number {
    const last = readHeader(this.#sql, `WHERE idx = ${lastRowOfKey("?1", "?2", "?3")}`, log, key, upTo);
    if (last === null) return 0;
    const parts = (["sets", "removes"] as const).map(
      (change) => `
        FROM ${runRows("run")}
        WHERE ${isKeyAnchor("?2", change)} AND anchor.key = ?3 AND anchor.idx < ?4 AND +it.idx < ?4`,
    );
    return this.#removeFirst(parts, rowsMax, log, key, last.idx);
  }

  /** Removes batches, oldest first. A producer's last batch becomes a tombstone. */
  removeBatches(range: ObsoleteRange, rowsMax: number): number {
    this.#producerGrowth = 0;
    let removed = this.#deleteOld(range, rowsMax);
    if (removed < rowsMax) removed += this.#reduceNext(range, rowsMax - removed);
    const grow = "UPDATE emptied SET producer_bytes = producer_bytes + ? WHERE log = ?";
    if (this.#producerGrowth !== 0) this.#sql.exec(grow, this.#producerGrowth, range.log);
    return removed;
  }

  /**
   * Deletes the batches that are too old to need a tombstone, and tombstones of that age. It only has to look
   * at the first rows of the log, because timestamps never decrease.
   */
  #deleteOld({ log, until, producersBefore }: ObsoleteRange, rowsMax: number): number {
    const obsolete = batchesFrom("?2", "0", `${IS_OBSOLETE} AND it.name IS NULL`);
    const old = `FROM (SELECT it.idx, it.timestamp ${obsolete} ${limitTo(1)}) AS it WHERE timestamp < ?5`;
    return this.#removeFirst([old], rowsMax, log, bounded(until), this.#upTo, bounded(producersBefore));
  }

  /**
   * Removes the next batches that still have records, or turns them into tombstones. It resumes where the
   * last call ended, because millions of tombstones may come before that point.
   */
  #reduceNext({ log, until }: ObsoleteRange, rowsMax: number): number {
    const query = `
      SELECT ${headerColumnsOf("it")}
      ${batchesFrom("?2", "?5", `${IS_OBSOLETE} AND it.start >= ?5 AND it.count > 0`)} ${limitTo(1)}`;
    const from = readEmptied(this.#sql, log);
    const next = rowsOf(this.#sql, query, rowsMax, log, bounded(until), this.#upTo, from).map(toHeader);
    // Stop at a row that also holds a state. Its turn comes once a newer state has replaced that one.
    const state = next.findIndex(({ name }) => name !== null);
    const rows = state === -1 ? next : next.slice(0, state);
    this.#reduce(rows);
    const last = rows.at(-1);
    if (last !== undefined) {
      const write = `INSERT INTO emptied (log, until) VALUES (?, ?)
                     ON CONFLICT (log) DO UPDATE SET until = excluded.until`;
      this.#sql.exec(write, log, last.start + last.count);
    }
    return rows.length;
  }

  #reduce(rows: readonly Header[]): void {
    const kept = this.#lastOfProducers(rows);
    const obsolete = rows.flatMap((row) => (kept.has(row) ? this.#olderTombstones(row) : [row.idx]));
    const promotions = this.#delete(obsolete);
    for (const [row, producer] of kept) {
      // A row that is rewritten anyway is promoted in the same write.
      this.#keepProducer(row, producer, promotions.get(row.idx)?.changes);
      promotions.delete(row.idx);
    }
    this.#promote(promotions);
  }

  /** Finds the rows that are the last batch of their producer, and maps each to the producer's id. */
  #lastOfProducers(rows: readonly Header[]): Map<Header, string> {
    const last = new Map<Header, string>();
    const highest = new Map<string, Header | null>();
    for (const row of rows) {
      const { log, producer, idx } = row;
      if (producer === null) continue;
      // Reuse the result of the last lookup for this producer, until the loop reaches that batch.
      if ((highest.get(producer)?.idx ?? 0) <= idx)
        highest.set(producer, readHighestBatch(this.#sql, { log, producer, after: idx, upTo: this.#upTo }));
      const later = highest.get(producer);
      if (!later || compareTuples(later, row) <= 0) last.set(row, producer);
    }
    return last;
  }

  /** The tombstones that a new one replaces. A producer needs only its newest. */
  #olderTombstones({ log, producer, producer_epoch, producer_seq }: Header): Index[] {
    const isOlder = (row: string): string => `(${row}.producer_epoch, ${row}.producer_seq) < (?3, ?4)`;
    const older = (hasRun: boolean): string => `
      SELECT it.idx FROM ${runRows("producer_run")}
      WHERE ${isProducerAnchor("?1", "?2", hasRun)} AND ${isOlder("anchor")}
        AND ${isOlder("it")} AND it.swept = ${EMPTIED}`;
    const query = `${older(true)} UNION ALL ${older(false)}`;
    return column<Index>(this.#sql, query, log, producer, producer_epoch, producer_seq);
  }

  /** Turns a producer's batch into a tombstone. */
  #keepProducer(header: Header, id: string, promotion: Columns | undefined): void {
    const { idx, term, log, start, count, bytes, timestamp } = header;
    const producer = { id, ...tupleOf(header) };
    const records = new Uint8Array(0);
    const left = encodeLogEntry({ kind: PLAIN, log, start, count, bytes, timestamp, producer, records });
    const { data, checksum } = createEntry(idx, term, "command", left);
    updateRow(this.#sql, header, { ...promotion, checksum, swept: EMPTIED }, data);
    this.#producerGrowth += producerBytes(id);
  }

  removeSegments({ log, until, stateIndex }: ObsoleteRange, rowsMax: number): number {
    const segments = `
      FROM entries AS it WHERE log = ?2 AND until <= ?3 AND +idx <= ?4 AND idx <> ?5 ORDER BY until`;
    return this.#removeFirst([segments], rowsMax, log, bounded(until), this.#upTo, stateIndex);
  }

  /** Removes the first rows `it` that the `FROM` clauses in `parts` find. Their parameters start at ?2. */
  #removeFirst(parts: readonly string[], rowsMax: number, ...bindings: readonly SqlValue[]): number {
    let found: Index[] = [];
    for (const part of parts) {
      const query = `SELECT it.idx ${part} ${limitTo(1)}`;
      found = found.concat(column<Index>(this.#sql, query, rowsMax - found.length, ...bindings));
    }
    this.#remove(found);
    return found.length;
  }

  #remove(indexes: readonly Index[]): void {
    this.#promote(this.#delete(indexes));
  }

  #promote(promotions: ReadonlyMap<Index, Promotion>): void {
    for (const { header, changes } of promotions.values()) updateRow(this.#sql, header, changes);
  }

  /**
   * Deletes rows, and returns the promotions that the caller must write before the next lookup. If a row was
   * damaged, this throws, and the caller's transaction brings all of them back.
   */
  #delete(indexes: readonly Index[]): Map<Index, Promotion> {
    if (indexes.length === 0) return new Map();
    const query = `
      DELETE FROM entries WHERE idx IN (SELECT value FROM json_each(?)) RETURNING ${HEADER_COLUMNS}`;
    const removed = rowsOf(this.#sql, query, JSON.stringify(indexes)).map(toHeader);
    for (const { swept, producer } of removed)
      if (swept === EMPTIED && producer !== null) this.#producerGrowth -= producerBytes(producer);
    return promotionsAfter(this.#sql, removed);
  }
}

/** The position before which all batches of a log are gone or are tombstones. */
const readEmptied = (sql: Sql, log: LogId): number =>
  firstValue<number>(sql, "SELECT until FROM emptied WHERE log = ?", log) ?? 0;

/**
 * The most logs that one estimate covers. Each costs queries, and it is rare for more logs to change
 * together.
 */
const LOGS_MAX = 1_000;

/**
 * Implements `Storage.obsoleteBytes`. `view` must be as of `upTo`. It skips the trims and deletions up to
 * `collectedIndex`, whose records are already removed.
 */
export function readObsoleteBytes(sql: Sql, view: LogView, collectedIndex: Index, upTo: Index): number {
  const query = `
    SELECT DISTINCT log FROM entries WHERE ${IS_FREEING} AND idx > ? AND idx <= ? LIMIT ${LOGS_MAX}`;
  return column<LogId>(sql, query, collectedIndex, upTo).reduce(
    (sum, log) => sum + obsoleteBytesOf(sql, view, log),
    0,
  );
}

/**
 * The size of a log from its first batch that still has records to its last trimmed batch. The column `bytes`
 * is a running total, so a subtraction is enough.
 */
function obsoleteBytesOf(sql: Sql, view: LogView, log: LogId): number {
  const incarnation = view.incarnationOf(log);
  if (incarnation === null) return 0;
  const query = `
    SELECT it.bytes - length(it.data) ${batchesFrom("?1", "?2", "it.start >= ?2 AND it.count > 0")} LIMIT 1`;
  const before = firstValue<number>(sql, query, log, readEmptied(sql, log));
  const end = incarnation.deleted ? view.tail(log).bytes : incarnation.state.trimmedBytes;
  return before === null ? 0 : Math.max(0, end - Math.max(0, before));
}
