import { decodeLogState } from "../log/state-codec.ts";
import { type LogId, toSeq, type Volume } from "../log/types.ts";
import type { Life } from "../log/view.ts";
import { type Entry, type Index, toIndex } from "../raft/types.ts";
import {
  type BatchRange,
  type Holding,
  type LogHead,
  type NameRange,
  recordsFrom,
  takeWithin,
} from "./contract.ts";
import type { Sql, SqlCursor, SqlValue } from "./database.ts";
import { kindIn, toVolumeOf, traitsOf } from "./row.ts";
import { documentRows, isNoDocument, lastRowOf } from "./schema.ts";
import { type EntryRow, entryColumns, toEntry } from "./sqlite-entries.ts";

/** With a bare `LIMIT ?`, SQLite's plan depends on the value. So it prepares the statement at each use, at twice the cost. */
export const limitTo = (parameter: number) => `LIMIT CAST(?${parameter} AS INTEGER)`;

const isBeginning = kindIn(({ life }) => life === "begins");
const isEnd = kindIn(({ life }) => life === "ends");
const isTouch = kindIn(({ touches }) => touches);
/** After such a row, records of its own log may be dead. */
export const isFreeing = `frees = 1 AND ${kindIn(({ frees }) => frees)}`;

type SizeRow = [start: number, count: number, bytes: number];

/** As `Storage.batchEntries`. Throws `StorageError` for a damaged row. */
export function readBatchEntries(sql: Sql, range: BatchRange): readonly Entry[] {
  const page = takeWithin(readSizes(sql, range), range, ([start, count, bytes]) => ({
    records: recordsFrom(range.from, { start, count }),
    bytes,
  }));
  const first = page[0];
  const last = page.at(-1);
  if (first === undefined || last === undefined) return [];
  const rows = sql
    .exec(
      `SELECT ${entryColumns} FROM entries
       WHERE log = ? AND ${isNoDocument} AND start BETWEEN ? AND ? AND idx <= ? AND count > 0
       ORDER BY start`,
      range.log,
      first[0],
      last[0],
      range.upTo,
    )
    .raw<EntryRow>();
  return Array.from(rows, toEntry);
}

/**
 * Sizes are read first, for the reason given at `lastWithin`. The first query reads only a few sizes, because a few large
 * batches can fill a page. Each further query reads more.
 */
function* readSizes(sql: Sql, range: BatchRange): Iterable<SizeRow> {
  let { from } = range;
  for (let limit = Math.max(1, Math.min(8, range.recordsMax)); ; limit *= 8) {
    const sizes = readSomeSizes(sql, { ...range, from }, limit);
    yield* sizes;
    const last = sizes.at(-1);
    if (last === undefined || sizes.length < limit) return;
    from = toSeq(last[0] + last[1]);
  }
}

function readSomeSizes(sql: Sql, { log, from, until, upTo }: BatchRange, limit: number): readonly SizeRow[] {
  const rows = sql
    .exec(
      `SELECT start, count, length(data) FROM entries
       WHERE log = ?1 AND ${isNoDocument} AND idx <= ?2 AND count > 0 AND start < ?4 AND start + count > ?3
         AND start >= coalesce((
           SELECT start FROM entries WHERE log = ?1 AND ${isNoDocument} AND start <= ?3 ORDER BY start DESC LIMIT 1), 0)
       ORDER BY start ${limitTo(5)}`,
      log,
      upTo,
      from,
      until,
      limit,
    )
    .raw<SizeRow>();
  return [...rows];
}

/** As `Storage.names`. UTF-8 has no byte FF, so all names with `prefix` sort before `prefix` followed by that byte. */
export function readNames(sql: Sql, { prefix, after, limit, upTo }: NameRange): readonly string[] {
  const rows = sql
    .exec(
      `SELECT name FROM entries AS made INDEXED BY entries_by_living_name
       WHERE name >= max(?1, ?2) AND name < ?1 || CAST(x'FF' AS TEXT) AND name <> ?2
         AND idx <= ?4 AND kind <> 'delete'
         AND NOT EXISTS (
           SELECT 1 FROM entries WHERE name = made.name AND idx > made.idx AND idx <= ?4)
       ORDER BY name ${limitTo(3)}`,
      prefix,
      after ?? "",
      limit,
      upTo,
    )
    .raw<[name: string]>();
  return [...rows].map(([name]) => name);
}

/** As `Storage.forkNames`. */
export function readForkNames(sql: Sql, source: LogId, limit: number, upTo: Index): readonly string[] {
  const rows = sql
    .exec(
      `SELECT name FROM entries AS made
       WHERE log IN (
           SELECT DISTINCT log FROM entries WHERE source = ?1 AND idx <= ?3 ORDER BY log DESC ${limitTo(2)})
         AND name IS NOT NULL AND idx <= ?3 AND NOT ${isEnd}
         AND NOT EXISTS (
           SELECT 1 FROM entries WHERE name = made.name AND idx > made.idx AND idx <= ?3)`,
      source,
      limit,
      upTo,
    )
    .raw<[name: string]>();
  // There are at most `limit` names, so they are sorted here.
  return Array.from(rows, ([name]) => name).sort();
}

type HeadRow = [...life: LifeRow, seq: number, bytes: number, timestamp: number];

/**
 * As `Storage.heads`. It is one statement, because starting a statement costs more than reading a row. The names are bound as
 * JSON, which does not limit their number.
 */
export function readHeads(sql: Sql, names: readonly string[], upTo: Index): readonly LogHead[] {
  const rows = sql
    .exec(
      `SELECT ${lifeColumns.replace(/\w+/g, "made.$&")}, last.start + last.count, last.bytes, last.timestamp
       FROM json_each(?1) AS asked
       CROSS JOIN entries AS made ON made.idx = (
         SELECT idx FROM entries WHERE name = asked.value AND idx <= ?2 ORDER BY idx DESC LIMIT 1)
       CROSS JOIN entries AS last ON last.idx = ${lastRowOf("made.log", "?2")}`,
      JSON.stringify(names),
      upTo,
    )
    .raw<HeadRow>();
  return Array.from(rows, ([idx, kind, log, name, state, seq, bytes, timestamp]) => ({
    life: toLife([idx, kind, log, name, state]),
    tail: { seq: toSeq(seq), bytes, timestamp },
  }));
}

/** An expression for the first key of the log `made.log` up to `?4`. Removed documents count too; null if there is none. */
function firstKey(isAfter: string): string {
  // A blob sorts after all texts.
  const first = (isOfSort: string): string =>
    `coalesce((SELECT min(key) FROM entries WHERE log = made.log AND ${isOfSort} AND ${isAfter} AND idx <= ?4), x'')`;
  return `nullif(min(${first(documentRows.setting)}, ${first(documentRows.removing)}), x'')`;
}

/** As `Storage.holdings`. It steps from key to key, past their older versions. */
export function readHoldings(sql: Sql, { prefix, after, limit, upTo }: NameRange): readonly Holding[] {
  const rows = sql
    .exec<{ name: string; documents: number; forks: number }>(
      `SELECT name,
         (WITH RECURSIVE keys (found) AS (
            SELECT ${firstKey("key >= ''")}
            UNION ALL
            SELECT ${firstKey("key > found")}
            FROM keys WHERE found IS NOT NULL)
          SELECT count(found) FROM keys) AS documents,
         EXISTS (SELECT 1 FROM entries WHERE source = made.log AND idx <= ?4) AS forks
       FROM entries AS made
       WHERE name >= max(?1, ?2) AND name < ?1 || CAST(x'FF' AS TEXT) AND name <> ?2 AND idx <= ?4
         AND NOT EXISTS (SELECT 1 FROM entries WHERE name = made.name AND idx > made.idx AND idx <= ?4)
       ORDER BY name ${limitTo(3)}`,
      prefix,
      after ?? "",
      limit,
      upTo,
    )
    .toArray();
  const names = rows.map(({ name }) => name);
  return readHeads(sql, names, upTo).map((head, at) => ({
    ...head,
    documents: rows[at]?.documents ?? 0,
    hasForks: rows[at]?.forks === 1,
  }));
}

/** As `Storage.touched`. */
export const readTouched = (sql: Sql, after: Index, upTo: Index): readonly LogId[] =>
  readChanged(sql, after, upTo, isTouch);

/** As `Storage.freed`. */
export const readFreed = (sql: Sql, after: Index, upTo: Index): readonly LogId[] =>
  readChanged(sql, after, upTo, isFreeing);

/** The lives that have a row matching `isOfKind`. For each life that began, also the previous life of its name. */
function readChanged(sql: Sql, after: Index, upTo: Index, isOfKind: string): readonly LogId[] {
  const rows = sql
    .exec(
      `SELECT log FROM entries WHERE idx > ?1 AND idx <= ?2 AND ${isOfKind}
       UNION
       SELECT (SELECT log FROM entries WHERE name = made.name AND idx < made.idx ORDER BY idx DESC LIMIT 1)
       FROM entries AS made WHERE idx > ?1 AND idx <= ?2 AND ${isBeginning}`,
      after,
      upTo,
    )
    .raw<[log: number | null]>();
  return [...rows].flatMap(([log]) => (log === null ? [] : toIndex(log)));
}

/** As `Storage.lastFreeing`. */
export function readLastFreeing(sql: Sql, after: Index, upTo: Index): Index | null {
  const [row] = sql
    .exec<{ idx: number }>(
      "SELECT idx FROM entries WHERE frees = 1 AND idx > ? AND idx <= ? ORDER BY idx DESC LIMIT 1",
      after,
      upTo,
    )
    .toArray();
  return row === undefined ? null : toIndex(row.idx);
}

/** As `Storage.swept`. */
export function readSwept(sql: Sql, after: Index, limit: number, upTo: Index): readonly Life[] {
  const rows = sql.exec(
    `SELECT ${lifeColumns} FROM entries AS it
     WHERE swept = 1 AND idx > ?1 AND idx <= ?3
       AND NOT EXISTS (SELECT 1 FROM entries WHERE name = it.name AND idx > it.idx AND idx <= ?3)
     ORDER BY idx ${limitTo(2)}`,
    after,
    limit,
    upTo,
  );
  return toLives(rows);
}

type LifeRow = [idx: number, kind: string, log: number, name: string, state: ArrayBuffer];

/** The columns that `toLives` reads. */
export const lifeColumns = "idx, kind, log, name, state";

/** The lives whose states are in these rows. */
export function toLives(rows: SqlCursor<Record<string, SqlValue>>): Life[] {
  return Array.from(rows.raw<LifeRow>(), toLife);
}

function toLife([idx, kind, log, name, bytes]: LifeRow): Life {
  const state = decodeLogState(new Uint8Array(bytes));
  return { id: toIndex(log), name, deleted: traitsOf(kind)?.life === "ends", state, index: toIndex(idx) };
}

export function insertVolume(sql: Sql, index: Index, log: LogId, { until }: Volume): void {
  sql.exec("INSERT INTO volumes (idx, log, until) VALUES (?, ?, ?)", index, log, until);
}

/** As `LogView.volumes`. Each volume of a log begins where the one before ends, or later. */
export function readVolumes(
  sql: Sql,
  log: LogId,
  from: number,
  limit: number,
  upTo: Index,
): readonly Volume[] {
  const rows = sql
    .exec(
      `SELECT ${entryColumns} FROM entries WHERE idx IN (
         SELECT idx FROM volumes WHERE log = ?1 AND until > ?2 AND idx <= ?3 ORDER BY until ${limitTo(4)})
       ORDER BY idx`,
      log,
      from,
      upTo,
      limit,
    )
    .raw<EntryRow>();
  return Array.from(rows, (row) => toVolumeOf(toEntry(row)));
}

/** As `Storage.hasVolumes`. */
export const hasVolumes = (sql: Sql): boolean =>
  sql.exec("SELECT 1 FROM volumes LIMIT 1").toArray().length > 0;
