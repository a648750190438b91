import { type Database, queryFirstValue } from "../../../../src/store/database.ts";

/** Whether a map has at least this many pages. It reads none of their data, so it suits a large one. */
export const hasPages = ({ sql }: Database, count: number): boolean =>
  queryFirstValue(sql, "SELECT 1 FROM pages LIMIT 1 OFFSET ?", count - 1) !== null;

/** Whether a statement makes the write-ahead log one row longer. */
export const addsLogRow = (query: string): boolean => query.startsWith("INSERT INTO wal ");

/** The rows of the write-ahead log, used or not. */
export const logRowCount = ({ sql }: Database): number =>
  Number(queryFirstValue(sql, "SELECT count(*) FROM wal"));

export const directoryBytes = ({ sql }: Database): number =>
  Number(queryFirstValue(sql, "SELECT length(data) FROM wal_directory"));

export const rowsWithText = ({ sql }: Database, table: "pages" | "wal", text: string): number =>
  Number(queryFirstValue(sql, `SELECT count(*) FROM ${table} WHERE instr(data, CAST(? AS BLOB))`, text));
