import { type Entry, type Index, toIndex } from "../raft/types.ts";
import type { Checked, RowPlace } from "./contract.ts";
import type { Sql } from "./database.ts";
import { hasLostRecords, toLogRow } from "./row.ts";
import { PLAIN } from "./row-kinds.ts";
import { emptyAgain, withoutState } from "./sqlite-dead.ts";
import { intactEntry, lastWithin, readRaw } from "./sqlite-entries.ts";

/** As `Storage.check`. */
export function checkRows(sql: Sql, after: Index, upTo: Index, bytesMax: number, countMax: number): Checked {
  const from = toIndex(after + 1);
  const last = toIndex(lastWithin(sql, from, upTo, bytesMax, countMax));
  const damaged = Array.from(readRaw(sql, from, last))
    .filter((row) => intactEntry(row) === null)
    .map(([idx]) => toIndex(idx));
  return { upTo: last, damaged: damaged.filter((index) => !emptyAgain(sql, index)) };
}

/**
 * As `Storage.mend`. If the data is damaged, its checksum shows that the copy is of the same entry, and the other way round. A member
 * that is further may have removed the records of a batch that can still be read here.
 */
export function mendRow(sql: Sql, copy: Entry): boolean {
  const { index, term, checksum, data } = copy;
  const update = "UPDATE entries SET term = ?2, checksum = ?3, data = ?4 WHERE idx = ?1";
  sql.exec(`${update} AND (checksum = ?3 OR data = ?4)`, index, term, checksum, data);
  const isIntact = (): boolean =>
    Array.from(readRaw(sql, index, index)).every((row) => intactEntry(row) !== null);
  if (isIntact()) return true;
  // The columns can show that it is the same batch, also if only one of the two members has dropped a replaced state from the row.
  const plain = withoutState(copy);
  const row = toLogRow(plain);
  if (row?.kind !== PLAIN || hasLostRecords(plain)) return false;
  sql.exec(
    `${update} AND kind = '${PLAIN}' AND (log, start, count, bytes) = (?5, ?6, ?7, ?8)`,
    ...[index, term, plain.checksum, plain.data, row.log, row.start, row.count, row.bytes],
  );
  return isIntact();
}

/** As `Storage.placeOf`. Decodes nothing, because that may be damaged too. */
export function readPlace(sql: Sql, index: Index): RowPlace | null {
  const [row] = sql
    .exec<{ name: string | null; end: number | null }>(
      `SELECT (SELECT name FROM entries WHERE log = it.log AND name IS NOT NULL ORDER BY idx DESC LIMIT 1) AS name,
              coalesce((SELECT until FROM volumes WHERE idx = it.idx), iif(count > 0, start + count, NULL)) AS end
       FROM entries AS it WHERE idx = ?`,
      index,
    )
    .toArray();
  return row === undefined || row.name === null ? null : { name: row.name, end: row.end };
}
