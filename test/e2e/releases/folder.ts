/** Looks into the data folder of a local cluster, without decoding a row. So it reads that of any release. */

import { createHash } from "node:crypto";
import { globSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync, type SQLOutputValue } from "node:sqlite";

export interface Table {
  readonly name: string;
  /** The statement that has created it. */
  readonly sql: string;
  readonly rows: readonly (readonly SQLOutputValue[])[];
}

/** The tables of each object of the nodes' class, without those of the runtime. */
export function databasesIn(data: string): Table[][] {
  const files = globSync(join(data, "do/timberline-TimberlineNode/*.sqlite")).sort();
  return files.filter((file) => !file.endsWith("metadata.sqlite")).map(tablesIn);
}

function tablesIn(file: string): Table[] {
  using database = new DatabaseSync(file, { timeout: 10_000, readOnly: true });
  // All reads must see the same moment, although the node may go on writing.
  database.exec("BEGIN");
  const query =
    "SELECT name, sql FROM sqlite_master WHERE type = 'table' AND name NOT GLOB '_*' ORDER BY name";
  const tables = database.prepare(query).all() as { name: string; sql: string }[];
  return tables.map(({ name, sql }) => {
    const rows = database.prepare(`SELECT * FROM ${name}`).all();
    return { name, sql, rows: rows.map(Object.values) };
  });
}

/** How many nodes have this text in their checkpointed pages. */
export const nodesWithPage = (data: string, text: string): number =>
  databasesIn(data).filter((tables) =>
    tables
      .find(({ name }) => name === "pages")
      ?.rows.flat()
      .some((value) => value instanceof Uint8Array && Buffer.from(value).includes(text)),
  ).length;

const literalOf = (value: SQLOutputValue): string => {
  if (value instanceof Uint8Array) return `x'${Buffer.from(value).toString("hex")}'`;
  return typeof value === "string" ? `'${value.replaceAll("'", "''")}'` : String(value);
};

/** The statements that create these tables again. */
export const dumpOf = (tables: readonly Table[]): string =>
  tables
    .flatMap(({ name, sql, rows }) => [
      sql,
      ...rows.map((row) => `INSERT INTO ${name} VALUES (${row.map(literalOf)})`),
    ])
    .map((statement) => `${statement};\n`)
    .join("");

/** A hash of the rows of each node. */
export const hashesOf = (data: string): string[] =>
  databasesIn(data)
    .filter((tables) => tables.length > 0)
    .map((tables) => createHash("sha256").update(dumpOf(tables)).digest("hex"));
