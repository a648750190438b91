import { encodeLogState } from "../log/state-codec.ts";
import { isIntact } from "../raft/messages.ts";
import { type Entry, type Index, type Term, toIndex } from "../raft/types.ts";
import { StorageError } from "./contract.ts";
import type { Sql, SqlValue } from "./database.ts";
import { isSwept, type LogRow, traitsOf } from "./row.ts";

const insert = `INSERT INTO entries
  (idx, term, kind, log, name, key, start, count, bytes, timestamp, producer, producer_epoch, producer_seq,
   source, swept, removes, checksum, state, data, frees)
  VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`;

/** The columns of an `EntryRow`, in its order. */
export const entryColumns = "idx, term, kind, checksum, data";

export type EntryRow = [idx: number, term: number, kind: string, checksum: number, data: ArrayBuffer];

/** `row` is what `toLogRow` gives for the entry. */
export function insertEntry(sql: Sql, entry: Entry, row: LogRow | null): void {
  const { index, term, kind, checksum, data } = entry;
  const frees = row !== null && isFreeing(sql, row) ? 1 : null;
  sql.exec(insert, index, term, row?.kind ?? kind, ...columnsOf(row), checksum, stateOf(row), data, frees);
}

/** Whether a new row may make records dead. Creating a log may too, if its name was used before: that ends an expired life. */
function isFreeing(sql: Sql, { kind, name }: LogRow): boolean {
  const traits = traitsOf(kind);
  if (traits?.life !== "begins") return traits?.frees === true;
  return sql.exec("SELECT 1 FROM entries WHERE name = ? LIMIT 1", name).toArray().length > 0;
}

/** The columns from `log` to `removes`. */
function columnsOf(row: LogRow | null): readonly SqlValue[] {
  if (row === null) return Array.from({ length: 13 }, () => null);
  const { log, name, key, start, count, bytes, timestamp, producer, state } = row;
  return [
    ...[log, name, key, start, count, bytes, timestamp],
    ...[producer?.id ?? null, producer?.epoch ?? null, producer?.seq ?? null],
    ...[state?.fork?.source ?? null, isSwept(row) ? 1 : null, row.removes ? 1 : null],
  ];
}

const stateOf = (row: LogRow | null): Uint8Array | null =>
  row === null || row.state === null ? null : encodeLogState(row.state);

/** The last index of the Raft log. A snapshot leaves out dead rows, so the snapshot's index may be beyond the last row. */
export function readLastIndex(sql: Sql): number {
  return sql
    .exec<{ last: number }>(
      `SELECT max(coalesce((SELECT max(idx) FROM entries), 0),
                  coalesce((SELECT snapshot_index FROM node), 0)) AS last`,
    )
    .one().last;
}

/** As `LogReader.term`. */
export function readTerm(sql: Sql, index: Index): Term | null {
  if (index === 0) return 0;
  const [row] = sql.exec<{ term: number }>("SELECT term FROM entries WHERE idx = ?", index).toArray();
  return row?.term ?? null;
}

/** As `LogReader.configuration`. Throws `StorageError` for a damaged row. */
export function readConfiguration(sql: Sql, upTo: Index): Entry | null {
  const [row] = sql
    .exec(
      `SELECT ${entryColumns} FROM entries WHERE kind = 'configuration' AND idx <= ? ORDER BY idx DESC LIMIT 1`,
      upTo,
    )
    .raw<EntryRow>();
  return row === undefined ? null : toEntry(row);
}

/** As `LogReader.rows`. Throws `StorageError` for a damaged row. */
export function readRows(
  sql: Sql,
  from: Index,
  to: Index,
  bytesMax: number,
  countMax: number,
): readonly Entry[] {
  const last = from === to ? to : lastWithin(sql, from, to, bytesMax, countMax);
  return Array.from(readRaw(sql, from, last), toEntry);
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
export function lastWithin(sql: Sql, from: Index, to: Index, bytesMax: number, countMax: number): number {
  const [beyond] = sql
    .exec<{ idx: number }>(
      `SELECT idx FROM (
         SELECT idx, sum(length(data)) OVER before AS bytes, count(*) OVER before AS place
         FROM entries WHERE idx BETWEEN ?1 AND ?2
         WINDOW before AS (ORDER BY idx ROWS UNBOUNDED PRECEDING)
       ) WHERE (bytes > ?3 OR place > ?4) AND place > 1 LIMIT 1`,
      from,
      to,
      bytesMax,
      countMax,
    )
    .toArray();
  return beyond === undefined ? to : beyond.idx - 1;
}

/** Throws `StorageError` unless the row is as its author wrote it. */
export function toEntry(row: EntryRow): Entry {
  const entry = intactEntry(row);
  if (entry !== null) return entry;
  const [idx] = row;
  throw new StorageError("damaged-entry", `entry ${idx} is damaged`, toIndex(idx));
}

/** Null unless the row is as its author wrote it. */
export function intactEntry([idx, term, kind, checksum, data]: EntryRow): Entry | null {
  const traits = traitsOf(kind);
  if (traits === null) return null;
  const entry = { index: toIndex(idx), term, kind: traits.entry, data: new Uint8Array(data), checksum };
  return isIntact(entry) ? entry : null;
}
