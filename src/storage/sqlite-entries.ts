import { batchOf } from "../log/entry-codec.ts";
import { encodeLogState } from "../log/state-codec.ts";
import type { LogEntry, LogState } from "../log/types.ts";
import { isIntact } from "../raft/messages.ts";
import type { Entry, Index } from "../raft/types.ts";
import { StorageError } from "./contract.ts";
import { type Binding, firstValue, type Sql } from "./database.ts";
import { type RowKind, traitsOf } from "./row.ts";

/** The columns of an `EntryRow`, in its order. */
export const entryColumns = "idx, term, kind, checksum, data";

export type EntryRow = [idx: Index, term: number, kind: string, checksum: number, data: ArrayBuffer];

const insert = `INSERT INTO entries
  (idx, term, checksum, data, kind, log, start, count, bytes, timestamp, name, state, source, swept, frees,
   producer, producer_epoch, producer_seq, key, removes)
  VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`;

/** The columns after `kind` of a row that belongs to no log. */
const noLog: readonly null[] = Array(15).fill(null);

/** `logged` is what `toLogEntry` gives for the entry. */
export function insertEntry(sql: Sql, entry: Entry, logged: LogEntry | null): void {
  const { index, term, kind, checksum, data } = entry;
  const columns = logged === null ? [kind, ...noLog] : columnsOf(sql, logged, index);
  sql.exec(insert, index, term, checksum, data, ...columns);
}

/** The columns from `kind` on. They repeat values of the entry's data, so that logs can be found by them. */
function columnsOf(sql: Sql, logged: LogEntry, index: Index): readonly Binding[] {
  const kind = logged.kind === "alter" && logged.trims ? "trim" : logged.kind;
  const log = logged.kind === "create" ? index : logged.log;
  const batch = batchOf(logged);
  const bytes = logged.bytes + (batch?.records.length ?? 0);
  const { name = null, state = null } = logged.kind === "append" || logged.kind === "document" ? {} : logged;
  const isSwept = state !== null && traitsOf(kind)?.life !== "ends" && needsSweeps(state);
  const producer = logged.kind === "append" || logged.kind === "alter" ? logged.producer : null;
  const document = logged.kind === "document" ? logged : null;
  return [
    ...[kind, log, logged.start, batch?.count ?? 0, bytes, logged.timestamp],
    ...[name, state && encodeLogState(state), state?.fork?.source ?? null],
    ...[isSwept ? 1 : null, mayFree(sql, kind, name) ? 1 : null],
    ...[producer?.id ?? null, producer?.epoch ?? null, producer?.seq ?? null],
    ...[document?.key ?? null, document?.value === null ? 1 : null],
  ];
}

/** Whether sweeps must check a log now and then, because it may expire or has a retention. */
function needsSweeps({ ttlSeconds, expiresAt, retention: { ageMs, bytes, records } }: LogState): boolean {
  return [ttlSeconds, expiresAt, ageMs, bytes, records].some((bound) => bound !== null);
}

/** Whether a new row may make records dead. Creating a log may too, if its name was used before: that ends an expired life. */
function mayFree(sql: Sql, kind: RowKind, name: string | null): boolean {
  const traits = traitsOf(kind);
  if (traits?.life !== "begins") return traits?.frees === true;
  return firstValue(sql, "SELECT 1 FROM entries WHERE name = ? LIMIT 1", name) !== null;
}

/** The last index of the Raft log. A snapshot leaves out dead rows, so the snapshot's index may be beyond the last row. */
export function readLastIndex(sql: Sql): number {
  const query = `SELECT max(coalesce((SELECT max(idx) FROM entries), 0),
                            coalesce((SELECT snapshot_index FROM node), 0)) AS last`;
  return sql.exec<{ last: number }>(query).one().last;
}

/** The rows from `from` to `to`, unchecked. */
export const readRaw = (sql: Sql, from: number, to: number): Iterable<EntryRow> =>
  sql
    .exec(`SELECT ${entryColumns} FROM entries WHERE idx BETWEEN ? AND ? ORDER BY idx`, from, to)
    .raw<EntryRow>();

/**
 * Finds the last index that fits `bytesMax` and `countMax`, so that a second query can read the data. One query is not enough:
 * a half-read cursor keeps the table locked, and reading it to its end could need too much memory. The window function yields
 * rows in order as it goes, so SQLite stops at the first row that does not fit.
 */
export function lastWithin(sql: Sql, from: Index, to: Index, bytesMax: number, countMax: number): Index {
  const query = `
    SELECT idx - 1 FROM (
      SELECT idx, sum(length(data)) OVER before AS bytes, count(*) OVER before AS place
      FROM entries WHERE idx BETWEEN ?1 AND ?2
      WINDOW before AS (ORDER BY idx ROWS UNBOUNDED PRECEDING)
    ) WHERE (bytes > ?3 OR place > ?4) AND place > 1 LIMIT 1`;
  return firstValue<Index>(sql, query, from, to, bytesMax, countMax) ?? to;
}

/** Throws `StorageError` unless the row is as its author wrote it. */
export function toEntry(row: EntryRow): Entry {
  const entry = intactEntry(row);
  if (entry !== null) return entry;
  const [idx] = row;
  throw new StorageError("damaged-entry", `entry ${idx} is damaged`, idx);
}

/** Null unless the row is as its author wrote it. */
export function intactEntry([idx, term, kind, checksum, data]: EntryRow): Entry | null {
  const traits = traitsOf(kind);
  if (traits === null) return null;
  const entry = { index: idx, term, kind: traits.entry, data: new Uint8Array(data), checksum };
  return isIntact(entry) ? entry : null;
}
