import { encodeLogEntry } from "../../core/log/entry-codec.ts";
import { producerBytes } from "../../core/log/metadata.ts";
import type { LogId } from "../../core/log/types.ts";
import type { LogView } from "../../core/log/view.ts";
import { createEntry } from "../../core/raft/messages.ts";
import type { Entry, Index } from "../../core/raft/types.ts";
import { column, firstValue, limitTo, type Sql, type SqlValue } from "./database.ts";
import { IS_FREEING, PLAIN, type RowKind, SEGMENT, toLogEntry } from "./row.ts";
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
  rowsOf,
  toHeader,
  updateRow,
} from "./sqlite-header.ts";

/** A row with which an incarnation begins, changes or ends. */
export interface StateChange {
  readonly kind: Exclude<RowKind, typeof PLAIN | "noop" | "configuration" | "metadata">;
  readonly index: Index;
  readonly log: LogId;
  readonly name: string;
  readonly timestamp: number;
}

/** A compacted row, with what garbage collection needs to know about it. */
export type VisitedRow =
  | StateChange
  | { readonly kind: typeof PLAIN | "noop" | "configuration"; readonly index: Index }
  | { readonly kind: "metadata"; readonly index: Index; readonly log: LogId; readonly key: string };

/** Batches of one incarnation that can't be read any more, or are read from segments. */
interface ObsoleteRange {
  readonly log: LogId;
  /** The batches that end at or before this record; infinite: all. */
  readonly until: number;
  /** The row of the incarnation's state. It is kept, even if it is also the row of a segment. */
  readonly stateIndex: Index;
  /**
   * A producer's last batch is kept without its records, unless it was appended before this time. Infinite:
   * none is kept.
   */
  readonly producersBefore: number;
}

/** Batches that end at or before the record ?3, up to the entry ?4. */
const IS_OBSOLETE = "anchor.start < ?3 AND it.start < ?3 AND it.start + it.count <= ?3 AND +it.idx <= ?4";

/** How many plain appends one search passes over. */
const SKIPPED_ROWS_MAX = 256;

/** SQLite has no infinite integer. */
const bounded = (value: number): number => Math.min(value, Number.MAX_SAFE_INTEGER);

/**
 * A replaced state stays in its row if the row is at least this many times as large as the state. Rewriting a
 * large batch costs more than it saves.
 */
const DATA_PER_STATE = 16;

/**
 * The compacted rows of a node, up to `upTo`, with the operations that `removeObsoleteRows` needs. A method
 * that takes `rowsMax` removes at most that many rows, and returns how many. Each row is checked before it is
 * changed or removed: otherwise a damaged column could make a live row look obsolete, and the damage would
 * vanish with it.
 */
export class CompactedRows {
  readonly #sql: Sql;
  readonly #upTo: Index;
  /**
   * How the current `removeBatches` has changed the `producer_bytes` of its log. It is written once, because
   * each write is billed.
   */
  #producerGrowth = 0;

  constructor(sql: Sql, upTo: Index) {
    this.#sql = sql;
    this.#upTo = upTo;
  }

  /**
   * The next row in (after, upTo] that may make others obsolete. If millions of plain appends come first, it
   * returns one of those, so that no single call blocks the node.
   */
  next(after: Index, upTo: Index): VisitedRow | null {
    const first = `
      WHERE idx > ?1 AND idx <= ?2 AND (kind <> '${PLAIN}' OR +idx > ?1 + ${SKIPPED_ROWS_MAX})
      ORDER BY idx LIMIT 1`;
    const header = readHeader(this.#sql, first, after, upTo);
    return header && ({ ...header, index: header.idx } as VisitedRow);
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

  /** At most `max` incarnations that have batches, metadata or segments, but no row with a state. */
  orphans(max: number): readonly LogId[] {
    const indexed = ["run >= 0 AND key IS NULL", "run >= 0 AND key IS NOT NULL", "until IS NOT NULL"];
    const found = indexed.flatMap((isInIndex) => this.#orphansIn(isInIndex, max));
    return [...new Set(found)].slice(0, max);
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

  /** Reduces a row with a state to its batch or its producer's tuple. Removes a row that has neither. */
  retire(index: Index): void {
    const header = readHeader(this.#sql, "WHERE idx = ?", index);
    if (header === null) return;
    const bare = { name: null, source: null, swept: null, state: null, frees: null };
    // The row of a segment keeps its kind.
    if (header.kind === SEGMENT) updateRow(this.#sql, header, bare);
    else if (header.count === 0 && header.producer === null) this.remove(index);
    else {
      const { checksum, data } = this.#withoutState(index) ?? { checksum: header.checksum };
      updateRow(this.#sql, header, { ...bare, kind: PLAIN, checksum }, data);
    }
  }

  /**
   * An append with a writer's sequence, as a plain append. It carries a state of up to 4 KB, which does not
   * count towards a tenant's limits. Null: the row is of another kind, or is not worth the work.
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

  /** Takes a fork out of the forks of its source. Its state still names the source. */
  detach(fork: LogId): void {
    const states = readHeaders(this.#sql, "WHERE log = ? AND name IS NOT NULL AND +source IS NOT NULL", fork);
    for (const header of states) updateRow(this.#sql, header, { source: null });
  }

  /**
   * Removes the rows of an incarnation. The rows with its name go last, because the incarnation is found by
   * them.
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
  removeOldVersions(log: LogId, key: string, rowsMax: number): number {
    const last = readHeader(this.#sql, `WHERE idx = ${lastRowOfKey("?1", "?2", "?3")}`, log, key, this.#upTo);
    if (last === null) return 0;
    const parts = (["sets", "removes"] as const).map(
      (change) => `
        FROM ${runRows("run")}
        WHERE ${isKeyAnchor("?2", change)} AND anchor.key = ?3 AND anchor.idx < ?4 AND +it.idx < ?4`,
    );
    return this.#removeFirst(parts, rowsMax, log, key, last.idx);
  }

  /** Removes batches, oldest first. A producer's last batch loses only its records. */
  removeBatches(range: ObsoleteRange, rowsMax: number): number {
    this.#producerGrowth = 0;
    let removed = this.#deleteOld(range, rowsMax);
    if (removed < rowsMax) removed += this.#reduceNext(range, rowsMax - removed);
    const grow = "UPDATE emptied SET producer_bytes = producer_bytes + ? WHERE log = ?";
    if (this.#producerGrowth !== 0) this.#sql.exec(grow, this.#producerGrowth, range.log);
    return removed;
  }

  /** The oldest batches come first, because the times of a log never go back. */
  #deleteOld({ log, until, producersBefore }: ObsoleteRange, rowsMax: number): number {
    const obsolete = batchesFrom("?2", "0", `${IS_OBSOLETE} AND it.name IS NULL`);
    const old = `FROM (SELECT it.idx, it.timestamp ${obsolete} ${limitTo(1)}) AS it WHERE timestamp < ?5`;
    return this.#removeFirst([old], rowsMax, log, bounded(until), this.#upTo, bounded(producersBefore));
  }

  /**
   * Removes the next batches that have records. A producer's last batch stays without them, so that a retry
   * is recognized. It continues where the last call ended, because there may be millions of earlier rows
   * without records.
   */
  #reduceNext({ log, until }: ObsoleteRange, rowsMax: number): number {
    const query = `
      SELECT ${headerColumnsOf("it")}
      ${batchesFrom("?2", "?5", `${IS_OBSOLETE} AND it.start >= ?5 AND it.count > 0`)} ${limitTo(1)}`;
    const from = readEmptied(this.#sql, log);
    const next = rowsOf(this.#sql, query, rowsMax, log, bounded(until), this.#upTo, from).map(toHeader);
    // A row with a state is handled only after a newer state has replaced that state.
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

  /** Those of `rows` that no later batch of their producer replaces, each with the producer's id. */
  #lastOfProducers(rows: readonly Header[]): Map<Header, string> {
    const last = new Map<Header, string>();
    const highest = new Map<string, Header | null>();
    for (const row of rows) {
      const { log, producer, idx } = row;
      if (producer === null) continue;
      // The highest batch after one row is also the highest after the next rows, until they reach it.
      if ((highest.get(producer)?.idx ?? 0) <= idx)
        highest.set(producer, readHighestBatch(this.#sql, { log, producer, after: idx, upTo: this.#upTo }));
      const later = highest.get(producer);
      if (!later || compareTuples(later, row) <= 0) last.set(row, producer);
    }
    return last;
  }

  /** Only the newest of a producer's rows without records is needed. */
  #olderTombstones({ log, producer, producer_epoch, producer_seq }: Header): Index[] {
    const isOlder = (row: string): string => `(${row}.producer_epoch, ${row}.producer_seq) < (?3, ?4)`;
    const older = (hasRun: boolean): string => `
      SELECT it.idx FROM ${runRows("producer_run")}
      WHERE ${isProducerAnchor("?1", "?2", hasRun)} AND ${isOlder("anchor")}
        AND ${isOlder("it")} AND it.swept = ${EMPTIED}`;
    const query = `${older(true)} UNION ALL ${older(false)}`;
    return column<Index>(this.#sql, query, log, producer, producer_epoch, producer_seq);
  }

  /** Rewrites a producer's batch without its records. */
  #keepProducer(header: Header, id: string, promotion: Columns | undefined): void {
    const { idx, term, log, start, count, bytes, timestamp } = header;
    const producer = { id, epoch: header.producer_epoch, seq: header.producer_seq };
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

/** Up to which record the batches of a log have lost their records, or are gone. */
const readEmptied = (sql: Sql, log: LogId): number =>
  firstValue<number>(sql, "SELECT until FROM emptied WHERE log = ?", log) ?? 0;

/** The most logs that are counted. Counting takes time, and it is rare that more logs change at once. */
const LOGS_MAX = 1_000;

/**
 * As `Storage.obsoleteBytes`. `view` is as of `upTo`; the rows up to `collectedIndex` have no obsolete
 * records left.
 */
export function readObsoleteBytes(sql: Sql, view: LogView, collectedIndex: Index, upTo: Index): number {
  const query = `SELECT DISTINCT log FROM entries WHERE ${IS_FREEING} AND idx > ? AND idx <= ? LIMIT ${LOGS_MAX}`;
  return column<LogId>(sql, query, collectedIndex, upTo).reduce(
    (sum, log) => sum + obsoleteBytesOf(sql, view, log),
    0,
  );
}

/**
 * Counts from the first batch that still has records to the last one that is trimmed. `bytes` of a row is a
 * running total.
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
