/**
 * Tells a misreading from damage (decision 56). Suppose that a build computes a checksum wrongly. All nodes
 * mark themselves as damaged, although no byte is. After the rollback, the same row passes.
 *
 * Only a wrong checksum gets this second look. Suppose that the last row of the log has gone back to an
 * earlier version. The running node notices, because it remembers that row. A new instance would find a valid
 * log that is one row shorter, and could vote twice. So a row that is missing or stale is final.
 */

import { Blobs } from "./blobs.ts";
import { checkedBody } from "./checksums.ts";
import { queryFirstValue, type Sql } from "./database.ts";
import { nullIfDamaged, type SuspectRow } from "./errors.ts";
import { StoreMemory } from "./memory.ts";
import { verifyLogRow } from "./row-header.ts";

export const passesRecheck = (sql: Sql, row: SuspectRow): boolean =>
  nullIfDamaged(() => verify(sql, row)) !== null;

function verify(sql: Sql, { table, rowid }: SuspectRow): object {
  if (table === "wal") return verifyLogRow(sql, rowid, "the row");
  if (table === "blobs") return new Blobs(sql, new StoreMemory()).read(rowid);
  return checkedBody(queryFirstValue(sql, `SELECT data FROM ${table} WHERE rowid = ?`, rowid), "the row");
}
