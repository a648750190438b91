import { encodeLogEntry } from "../../core/log/entry-codec.ts";
import { producerBytes } from "../../core/log/metadata.ts";
import type { LogId } from "../../core/log/types.ts";
import type { LogView } from "../../core/log/view.ts";
import { createEntry } from "../../core/raft/messages.ts";
import type { Entry, Index } from "../../core/raft/types.ts";
import { column, firstValue, limitTo, type Sql, type SqlValue } from "./database.ts";
import { isFreeing, PLAIN, type RowKind, SEGMENT, toLogEntry } from "./row.ts";
import { EMPTIED, isNotMetadata, lastRowOfKey } from "./schema.ts";
import { readEntries } from "./sqlite-entries.ts";
import {
  type Header,
  headerColumns,
  headerLength,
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

/** A compacted row that is not a plain append. */
export type ControlRow =
  | StateChange
  | { readonly kind: "noop" | "configuration"; readonly index: Index }
  | { readonly kind: "metadata"; readonly index: Index; readonly log: LogId; readonly key: string };

/** Batches of one incarnation that can't be read any more, or are read from segments. */
interface ObsoleteRange {
  readonly log: LogId;
  /** The batches that end at or before this record; infinite: all. */
  readonly until: number;
  /** The row of the incarnation's state. It is kept, even if it is also the row of a segment. */
  readonly stateIndex: Index;
  /** A producer's last batch is kept without its records, unless it was appended before this time. Infinite: none is kept. */
  readonly producersBefore: number;
}

/** Batches of the log ?2 that end at ?3 or before, up to the entry ?4. */
const isObsolete = `log = ?2 AND start < ?3 AND start + count <= ?3 AND ${isNotMetadata} AND idx <= ?4`;

/** SQLite has no infinite integer. */
const bounded = (value: number): number => Math.min(value, Number.MAX_SAFE_INTEGER);

/**
 * A replaced state stays in its row if the row is at least this many times as large as the state. Rewriting a large batch costs
 * more than it saves.
 */
const dataPerState = 16;

/**
 * The compacted rows of a node, up to `upTo`, with the operations that `removeObsoleteRows` needs. A method that takes `rowsMax`
 * removes at most that many rows, and returns how many. Each row is checked before it is changed or removed: otherwise a damaged
 * column could make a live row look obsolete, and the damage would vanish with it.
 */
export class CompactedRows {
  readonly #sql: Sql;
  readonly #upTo: Index;
  /** How the current `removeBatches` has changed the `producer_bytes` of its log. It is written once, because each write is billed. */
  #producerGrowth = 0;

  constructor(sql: Sql, upTo: Index) {
    this.#sql = sql;
    this.#upTo = upTo;
  }

  /** The first control row in (after, upTo]. */
  next(after: Index, upTo: Index): ControlRow | null {
    const first = `WHERE kind <> '${PLAIN}' AND idx > ? AND idx <= ? ORDER BY idx LIMIT 1`;
    const header = readHeader(this.#sql, first, after, upTo);
    return header && ({ ...header, index: header.idx } as ControlRow);
  }

  configurationBefore(index: Index): Index | null {
    return this.#newest("kind = 'configuration' AND idx < ?", index);
  }

  /** The newest row before `index` with a state of this incarnation. */
  stateBefore(log: LogId, index: Index): Index | null {
    return this.#newest("log = ? AND name IS NOT NULL AND idx < ?", log, index);
  }

  metadataBefore(log: LogId, key: string, index: Index): Index | null {
    return this.#newest(`idx = ${lastRowOfKey("?1", "?2", "?3 - 1")}`, log, key, index);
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

  /** At most `max` incarnations that have rows, but no row with a state. The query uses an index, and reads one row for each incarnation. */
  orphans(max: number): readonly LogId[] {
    const query = `
      WITH RECURSIVE incarnations (log) AS (
        SELECT min(log) FROM entries WHERE log IS NOT NULL
        UNION ALL
        SELECT (SELECT min(log) FROM entries WHERE log > incarnations.log) FROM incarnations WHERE log IS NOT NULL)
      SELECT log FROM incarnations WHERE log IS NOT NULL
        AND NOT EXISTS (SELECT 1 FROM entries WHERE entries.log = incarnations.log AND name IS NOT NULL)
      ${limitTo(1)}`;
    return column<LogId>(this.#sql, query, max);
  }

  remove(index: Index): void {
    this.#deleteWhere("idx = ?", index);
  }

  /** Reduces a row with a state to its batch or its producer's tuple. Removes a row that has neither. */
  retire(index: Index): void {
    const header = readHeader(this.#sql, "WHERE idx = ?", index);
    if (header === null) return;
    const bare = { name: null, source: null, swept: null, state: null, frees: null };
    // The row of a segment keeps its kind. Without a start, it is not among the batches.
    if (header.kind === SEGMENT) updateRow(this.#sql, header, { ...bare, start: null });
    else if (header.count === 0 && header.producer === null) this.remove(index);
    else {
      const { checksum, data } = this.#withoutState(index) ?? { checksum: header.checksum };
      updateRow(this.#sql, header, { ...bare, kind: PLAIN, checksum }, data);
    }
  }

  /**
   * An append with a writer's sequence, as a plain append. It carries a state of up to 4 KB, which does not count towards a tenant's
   * limits. Null: the row is of another kind, or is not worth the work.
   */
  #withoutState(index: Index): Entry | null {
    const isWorthIt = `kind = 'alter' AND count > 0 AND length(data) < ${dataPerState} * length(state)`;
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

  /** Removes the rows of an incarnation. The rows with its name go last, because the incarnation is found by them. */
  removeIncarnation(log: LogId, rowsMax: number): number {
    this.#sql.exec("DELETE FROM emptied WHERE log = ?", log);
    // In two steps, because an `ORDER BY` over all rows would make each call read all rows of the incarnation.
    const removed = this.#delete("log = ?2 AND name IS NULL", rowsMax, log);
    if (removed === rowsMax) return removed;
    return removed + this.#delete("log = ?2 ORDER BY idx", rowsMax - removed, log);
  }

  removeMetadata(log: LogId, rowsMax: number): number {
    return this.#delete("log = ?2 AND key IS NOT NULL AND idx <= ?3", rowsMax, log, this.#upTo);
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
    const where = `timestamp < ?5 AND idx IN (
         SELECT idx FROM entries WHERE ${isObsolete} AND name IS NULL ORDER BY start ${limitTo(1)})`;
    return this.#delete(where, rowsMax, log, bounded(until), this.#upTo, bounded(producersBefore));
  }

  /**
   * Removes the next batches that have records. A producer's last batch stays without them, so that a retry is recognized.
   * It continues where the last call ended, because there may be millions of earlier rows without records.
   */
  #reduceNext({ log, until }: ObsoleteRange, rowsMax: number): number {
    const query = `
      SELECT ${headerColumns}, EXISTS (
        SELECT 1 FROM entries AS later
        WHERE later.log = it.log AND later.producer = it.producer AND +later.idx > it.idx AND later.idx <= ?4
          AND (later.producer_epoch, later.producer_seq) > (it.producer_epoch, it.producer_seq))
      FROM entries AS it WHERE ${isObsolete} AND start >= ?5 AND count > 0 ORDER BY start ${limitTo(1)}`;
    const found = rowsOf(
      this.#sql,
      query,
      rowsMax,
      log,
      bounded(until),
      this.#upTo,
      readEmptied(this.#sql, log),
    );
    const next = found.map(toHeader);
    // A row with a state is handled only after a newer state has replaced that state.
    const state = next.findIndex(({ name }) => name !== null);
    const rows = state === -1 ? next : next.slice(0, state);
    for (const [at, row] of rows.entries()) {
      const isReplaced = found[at]?.[headerLength] === 1;
      if (row.producer === null || isReplaced) this.remove(row.idx);
      else this.#keepProducer(row, row.producer);
    }
    const last = rows.at(-1);
    if (last !== undefined) {
      const write = `INSERT INTO emptied (log, until) VALUES (?, ?)
                     ON CONFLICT (log) DO UPDATE SET until = excluded.until`;
      this.#sql.exec(write, log, last.start + last.count);
    }
    return rows.length;
  }

  /** Rewrites a producer's batch without its records. Only the newest of a producer's rows without records is needed. */
  #keepProducer(header: Header, id: string): void {
    const { idx, term, log, start, count, bytes, timestamp } = header;
    const producer = { id, epoch: header.producer_epoch, seq: header.producer_seq };
    const isOlder = `log = ? AND producer = ? AND (producer_epoch, producer_seq) < (?, ?) AND swept = ${EMPTIED}`;
    this.#deleteWhere(isOlder, log, id, producer.epoch, producer.seq);
    const records = new Uint8Array(0);
    const left = encodeLogEntry({ kind: PLAIN, log, start, count, bytes, timestamp, producer, records });
    const { data, checksum } = createEntry(idx, term, "command", left);
    updateRow(this.#sql, header, { checksum, swept: EMPTIED }, data);
    this.#producerGrowth += producerBytes(id);
  }

  removeSegments({ log, until, stateIndex }: ObsoleteRange, rowsMax: number): number {
    const where = "log = ?2 AND until <= ?3 AND +idx <= ?4 AND idx <> ?5 ORDER BY until";
    return this.#delete(where, rowsMax, log, bounded(until), this.#upTo, stateIndex);
  }

  #delete(where: string, rowsMax: number, ...bindings: readonly SqlValue[]): number {
    const isAmongFirst = `idx IN (SELECT idx FROM entries AS it WHERE ${where} ${limitTo(1)})`;
    return this.#deleteWhere(isAmongFirst, rowsMax, ...bindings);
  }

  /** Returns how many rows it has removed. If one was damaged, the caller's transaction brings all of them back. */
  #deleteWhere(where: string, ...bindings: readonly SqlValue[]): number {
    const query = `DELETE FROM entries WHERE ${where} RETURNING ${headerColumns}`;
    const removed = rowsOf(this.#sql, query, ...bindings).map(toHeader);
    for (const { swept, producer } of removed)
      if (swept === EMPTIED && producer !== null) this.#producerGrowth -= producerBytes(producer);
    return removed.length;
  }
}

/** Up to which record the batches of a log have lost their records, or are gone. */
const readEmptied = (sql: Sql, log: LogId): number =>
  firstValue<number>(sql, "SELECT until FROM emptied WHERE log = ?", log) ?? 0;

/** The most logs that are counted. Counting takes time, and it is rare that more logs change at once. */
const logsMax = 1_000;

/** As `Storage.obsoleteBytes`. `view` is as of `upTo`; the rows up to `collectedIndex` have no obsolete records left. */
export function readObsoleteBytes(sql: Sql, view: LogView, collectedIndex: Index, upTo: Index): number {
  const query = `SELECT DISTINCT log FROM entries WHERE ${isFreeing} AND idx > ? AND idx <= ? LIMIT ${logsMax}`;
  return column<LogId>(sql, query, collectedIndex, upTo).reduce(
    (sum, log) => sum + obsoleteBytesOf(sql, view, log),
    0,
  );
}

/** Counts from the first batch that still has records to the last one that is trimmed. `bytes` of a row is a running total. */
function obsoleteBytesOf(sql: Sql, view: LogView, log: LogId): number {
  const incarnation = view.incarnationOf(log);
  if (incarnation === null) return 0;
  const query = `
    SELECT bytes - length(data) FROM entries WHERE log = ? AND ${isNotMetadata} AND start >= ? AND count > 0
    ORDER BY start LIMIT 1`;
  const before = firstValue<number>(sql, query, log, readEmptied(sql, log));
  const end = incarnation.deleted ? view.tail(log).bytes : incarnation.state.trimmedBytes;
  return before === null ? 0 : Math.max(0, end - Math.max(0, before));
}
