import { type Database, firstValue } from "../../../src/node/store/database.ts";

/** Whether a map has at least this many pages. It reads none of their data, so it suits a large one. */
export const hasPages = ({ sql }: Database, count: number): boolean =>
  firstValue(sql, "SELECT 1 FROM pages LIMIT 1 OFFSET ?", count - 1) !== null;

/** Whether a statement makes the write-ahead log one row longer. */
export const addsLogRow = (query: string): boolean => query.startsWith("INSERT INTO wal ");
