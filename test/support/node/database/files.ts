/** Looks into the database files that workerd writes. */

import type { DatabaseSync, SQLInputValue } from "node:sqlite";
import { hasSchema } from "../../../../src/node/database/node-row.ts";
import type { Sql, SqlValue } from "../../../../src/store/database.ts";
import { Rows } from "./node-database.ts";
import { type Disk, rowsContaining } from "./stored.ts";

/** A file, for the functions of `stored.ts`. */
export function diskOf(file: DatabaseSync): Disk {
  const exec = (query: string, ...bindings: SQLInputValue[]): Rows => {
    const statement = file.prepare(query);
    statement.setReturnArrays(true);
    const columns = statement.columns().map(({ name }) => name);
    return new Rows(columns, statement.all(...bindings) as unknown as SqlValue[][]);
  };
  return { sql: { exec: exec as unknown as Sql["exec"], databaseSize: Number.NaN } };
}

/** Whether the file is that of a node, and not of another object. */
export const holdsEntries = (file: DatabaseSync): boolean => hasSchema(diskOf(file).sql);

/** How many rows contain the text. */
export const copiesOf = (file: DatabaseSync, text: string): number => rowsContaining(diskOf(file), text);
