import { queryFirstValue, type Sql } from "../../../../src/store/database.ts";
import { withWrongBit } from "../../../simulation/world/damage.ts";
import type { Random } from "../../../simulation/world/random.ts";
import { containing, isPage, storedRows, type Which } from "./stored.ts";

/** One stored value. */
export interface Cell {
  readonly table: string;
  readonly rowid: number;
  readonly column: string;
}

/** The tables with a single row, which a node reads when it starts. */
const singleRows = ["node", "wal_directory", "checkpoint", "raft_metadata"];

const isNew: Which = (_, at, all) => at >= all.length - 3;

/**
 * Flips a bit in a row of a database, committed or not, or loses the row. It is often a new row or a step of
 * a split. Returns where, or null if nothing was damaged.
 */
export function damageRow(sql: Sql, random: Random): string | null {
  const isSingle = random.chance(0.1);
  const cell = isSingle
    ? { table: random.pick(singleRows), rowid: 1, column: "data" }
    : pickCell(sql, random, random.pick([() => true, isPage, isNew, containing("g#")]));
  if (cell === null) return null;
  const where = `row ${cell.rowid} of ${cell.table}`;
  if (isSingle || random.chance(0.9)) return flipBit(sql, cell, random) && `${cell.column} of ${where}`;
  sql.exec(`DELETE FROM ${cell.table} WHERE rowid = ?`, cell.rowid);
  return `all of ${where}`;
}

/** A value in one of the chosen rows, or null if there is none. */
export function pickCell(sql: Sql, random: Random, which?: Which): Cell | null {
  const rows = storedRows({ sql }, which);
  if (rows.length === 0) return null;
  const { table, rowid } = random.pick(rows);
  return { table, rowid, column: table === "wal" && random.chance(0.25) ? "header" : "data" };
}

/** Returns the wrong value, or null if there is no such row. */
export function flipBit(sql: Sql, { table, rowid, column }: Cell, random: Random): Uint8Array | null {
  const value = queryFirstValue<ArrayBuffer>(sql, `SELECT ${column} FROM ${table} WHERE rowid = ?`, rowid);
  if (value === null) return null;
  const wrong = withWrongBit(new Uint8Array(value), random);
  sql.exec(`UPDATE ${table} SET ${column} = ? WHERE rowid = ?`, wrong, rowid);
  return wrong;
}
