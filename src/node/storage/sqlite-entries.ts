/**
 * Converts Raft entries to rows and back. A row holds the entry's data, and repeats parts of it in columns
 * that queries can search. Both checksums are verified before a row is returned as an entry.
 */

import { keys, sortable } from "../../core/handlers/state.ts";
import { batchOf } from "../../core/log/entry-codec.ts";
import { isManifestKey } from "../../core/log/manifest.ts";
import { encodeLogState } from "../../core/log/state-codec.ts";
import { sweepTime } from "../../core/log/sweep.ts";
import { type LogEntry, type LogState, toSeq } from "../../core/log/types.ts";
import type { LogView } from "../../core/log/view.ts";
import { isIntact } from "../../core/raft/messages.ts";
import type { Entry, Index } from "../../core/raft/types.ts";
import { damagedRow } from "./contract.ts";
import { type Binding, firstValue, type Sql, type SqlValue } from "./database.ts";
import { ROW_BYTES, type RowKind, traitsOf } from "./row.ts";
import { chooseProducerRun, chooseRun, lastBatchOf, lastRowOfKey, RUN_GAP_MAX } from "./sparse-index.ts";
import {
  type Columns,
  HEADER_COLUMNS,
  HEADER_LENGTH,
  type Header,
  hasIntactHeader,
  insertRow,
  readHeaders,
  rowsOf,
} from "./sqlite-header.ts";

/** The columns that `toEntry` needs, in its order. */
export const ENTRY_COLUMNS = `${HEADER_COLUMNS}, data`;

/** Inserts entries. A row depends on the rows just before it, so their headers stay in memory. */
export class EntryWriter {
  readonly #sql: Sql;
  readonly #view: (upTo: Index) => LogView;
  /** The last rows, oldest first. Null until the next insert reads them. */
  #recent: Header[] | null = null;

  constructor(sql: Sql, view: (upTo: Index) => LogView) {
    this.#view = view;
    this.#sql = sql;
  }

  /** `logged` must be `toLogEntry(entry)`, which the caller has already decoded. */
  insert(entry: Entry, logged: LogEntry | null): void {
    const sql = this.#sql;
    const { index: idx, term, kind, checksum, data } = entry;
    this.#recent ??= readHeaders(sql, `ORDER BY idx DESC LIMIT ${RUN_GAP_MAX}`).reverse();
    const recent = this.#recent;
    const columns = logged === null ? { kind } : columnsOf(sql, logged, idx);
    const row = Object.assign(columns, { idx, term, checksum }) as Header;
    if (row.frees !== 1) Object.assign(row, countObsolete(sql, row, recent.at(-1)?.obsolete ?? 0));
    while (recent[0] !== undefined && recent[0].idx < idx - RUN_GAP_MAX) recent.shift();
    if (logged !== null)
      Object.assign(row, { run: chooseRun(row, recent), producer_run: chooseProducerRun(sql, row, recent) });
    if (row.count > 0) Object.assign(row, { previous: previousBatch(sql, row, recent) });
    if (row.swept === 1 && logged !== null && "state" in logged)
      Object.assign(row, { sweep_at: firstSweepAt(row, logged.state, this.#view(idx)) });
    insertRow(sql, row, data);
    recent.push(row);
  }

  /** Call this when rows were removed or rolled back. A new row could otherwise join a run that is gone. */
  forget(): void {
    this.#recent = null;
  }
}

/** The `sweep_at` of a new state. `view` does not have its row yet. */
function firstSweepAt({ log, start, count, bytes, timestamp }: Header, state: LogState, view: LogView) {
  const tail = { seq: toSeq(start + count), bytes, timestamp };
  const at = sweepTime({ incarnation: { id: log, state }, tail, view }, () => false);
  return Number.isFinite(at) ? at : null;
}

const LAST_BATCH = `SELECT ${lastBatchOf("?1", "?2")}`;

function previousBatch(sql: Sql, row: Header, recent: readonly Header[]): Index | null {
  const previous = recent.findLast(({ log, count }) => log === row.log && count > 0);
  return previous?.idx ?? firstValue<Index>(sql, LAST_BATCH, row.log, row.idx);
}

/**
 * Replaced states and metadata trigger a compaction once they add up to this size. Compacting after each one
 * would cost writes, and would drop the trailing entries that slow followers need.
 */
const OBSOLETE_BYTES_MAX = 262_144;

/**
 * Continues the running total `obsolete` in a new row. This verifies no checksums, because a wrong total only
 * makes the next compaction come earlier or later.
 */
function countObsolete(sql: Sql, row: Columns, total: number): Columns {
  const obsolete = total + replacedBytes(sql, row);
  return obsolete < OBSOLETE_BYTES_MAX ? { obsolete } : { frees: 1 };
}

const BYTES_OF_KEY = `
  SELECT ${ROW_BYTES} + 2 * length(key) + length(data) FROM entries
  WHERE idx = ${lastRowOfKey("?1", "?2", "?3")}`;

/**
 * Estimates how many bytes a new row makes obsolete. Names, keys and states count several times, because they
 * are stored in the data, in a column, and in any index on that column.
 */
function replacedBytes(sql: Sql, { idx = null, kind, log = null, name, key = null, state }: Columns): number {
  // States are small, so the size of the new one is a good enough estimate for the old one.
  if (kind === "alter") return ROW_BYTES + 4 * (name?.length ?? 0) + 2 * (state?.byteLength ?? 0);
  if (key === null) return 0;
  return firstValue<number>(sql, BYTES_OF_KEY, log, key, idx) ?? 0;
}

/** The columns that repeat values of the entry's data, so that logs can be found by them. */
function columnsOf(sql: Sql, logged: LogEntry, index: Index): Columns {
  const kind = logged.kind === "alter" && logged.trims ? "trim" : logged.kind;
  const batch = batchOf(logged);
  const { name = null, state = null } = logged.kind === "append" || logged.kind === "metadata" ? {} : logged;
  const producer = "producer" in logged ? logged.producer : null;
  const metadata = logged.kind === "metadata" ? logged : null;
  return {
    kind,
    log: logged.kind === "create" ? index : logged.log,
    start: logged.start,
    count: batch?.count ?? 0,
    bytes: logged.bytes + (batch?.records.length ?? 0),
    timestamp: logged.timestamp,
    name,
    key: metadata?.key ?? null,
    due: metadata?.due === undefined ? null : `${metadata.due} ${sortable(index)}`,
    producer: producer?.id ?? null,
    producer_epoch: producer?.epoch ?? null,
    producer_seq: producer?.seq ?? null,
    fingerprint: producer?.fingerprint ?? null,
    nonce: producer?.nonce ?? null,
    source: state?.fork?.source ?? null,
    until: logged.kind === "archive" ? logged.segment.until : null,
    swept: state !== null && traitsOf(kind).effect !== "ends" && needsSweeps(state) ? 1 : null,
    frees: mayFree(sql, kind, name) || (metadata !== null && isFreeingKey(metadata.key)) ? 1 : null,
    removes: metadata?.value === null ? 1 : null,
    state: state && encodeLogState(state),
  };
}

/** Whether sweeps must check a log now and then, because it may expire or has a retention. */
function needsSweeps({ ttlS, expiresAt, retention: { ageMs, bytes, records } }: LogState): boolean {
  return [ttlS, expiresAt, ageMs, bytes, records].some((bound) => bound !== null);
}

const isFreeingKey = (key: string): boolean => key === keys.erased || isManifestKey(key);

/**
 * Whether a new row may make records obsolete. That includes creating a log under a name that was used
 * before: the previous incarnation may have expired without an entry that deleted it.
 */
function mayFree(sql: Sql, kind: RowKind, name: string | null): boolean {
  const traits = traitsOf(kind);
  if (traits.effect !== "begins") return traits.frees;
  return firstValue(sql, "SELECT 1 FROM entries WHERE name = ? LIMIT 1", name) !== null;
}

/**
 * The last index of the Raft log. A snapshot leaves out obsolete rows, so the snapshot's index may be beyond
 * the last row.
 */
export function readLastIndex(sql: Sql): number {
  const query = `SELECT max(coalesce((SELECT max(idx) FROM entries), 0),
                            coalesce((SELECT snapshot_index FROM node), 0)) AS last`;
  return sql.exec<{ last: number }>(query).one().last;
}

/** The entries of `SELECT … FROM entries ${clauses}`. Throws `StorageError` for a damaged row. */
export function readEntries(sql: Sql, clauses: string, ...bindings: readonly Binding[]): Entry[] {
  return rowsOf(sql, `SELECT ${ENTRY_COLUMNS} FROM entries ${clauses}`, ...bindings).map(toEntry);
}

/**
 * Finds the last index that fits `bytesMax` and `countMax`, so that a second query can read the data. One
 * query is not enough: a half-read cursor keeps the table locked, and reading it to its end could need too
 * much memory. The window function yields rows in order as it goes, so SQLite stops at the first row that
 * does not fit. The first row always counts as fitting, so that the caller makes progress.
 */
export function lastWithin(sql: Sql, from: Index, to: Index, bytesMax: number, countMax: number): Index {
  const query = `
    SELECT idx - 1 FROM (
      SELECT idx, sum(length(data)) OVER before AS bytes, count(*) OVER before AS position
      FROM entries WHERE idx BETWEEN ?1 AND ?2
      WINDOW before AS (ORDER BY idx ROWS UNBOUNDED PRECEDING)
    ) WHERE (bytes > ?3 OR position > ?4) AND position > 1 LIMIT 1`;
  return firstValue<Index>(sql, query, from, to, bytesMax, countMax) ?? to;
}

/** The entry of a row with `ENTRY_COLUMNS`. Throws `StorageError` unless the row is as it was written. */
export function toEntry(row: readonly SqlValue[]): Entry {
  const [index, term, kind, checksum] = row as [Index, number, RowKind, number];
  if (!hasIntactHeader(row)) throw damagedRow(index);
  const data = new Uint8Array(row[HEADER_LENGTH] as ArrayBuffer);
  const entry = { index, term, kind: traitsOf(kind).entry, data, checksum };
  if (!isIntact(entry)) throw damagedRow(index);
  return entry;
}
