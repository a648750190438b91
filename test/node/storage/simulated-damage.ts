import { column, type Sql, type SqlValue } from "../../../src/node/storage/database.ts";
import { withWrongBit } from "../../simulation/world/damage.ts";
import type { Random } from "../../simulation/world/random.ts";

/**
 * The columns that damage strikes. An `UPDATE` of any other one would change an index too, and so hide the
 * row from searches. Damage on a disk strikes only one of the two copies.
 */
const entryColumns = [
  "data",
  "data",
  "term",
  "term",
  "checksum",
  "header_checksum",
  "bytes",
  "timestamp",
  "state",
];
const nodeColumns = ["current_term", "voted_for", "readable_index", "step_sum"];

/**
 * Flips a bit in a row of a database, committed or not. It is often a new row or a step of a split. Returns
 * where, or null if nothing was damaged.
 */
export function damageRow(sql: Sql, random: Random): string | null {
  const isOfNode = random.chance(0.1);
  const [table, name] = isOfNode
    ? ["node", random.pick(nodeColumns)]
    : ["entries", random.pick(entryColumns)];
  const among = isOfNode ? "" : random.pick(["", "AND key LIKE 'g#%'", "ORDER BY idx DESC LIMIT 3"]);
  const rows = column<number>(sql, `SELECT rowid FROM ${table} WHERE length(${name}) > 0 ${among}`);
  if (rows.length === 0) return null;
  const row = random.pick(rows);
  const [value] = column<SqlValue>(sql, `SELECT ${name} FROM ${table} WHERE rowid = ?`, row);
  const wrong =
    typeof value === "number"
      ? Number(BigInt(value) ^ (1n << BigInt(random.below(4))))
      : withWrongBit(new Uint8Array(value as ArrayBuffer), random);
  sql.exec(`UPDATE ${table} SET ${name} = ? WHERE rowid = ?`, wrong, row);
  return `${name} of row ${row} of ${table}`;
}
