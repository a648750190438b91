import type { LogId, Seq } from "../log/types.ts";
import { crc32c } from "../raft/crc32c.ts";
import type { Index, Term } from "../raft/types.ts";
import { damagedRow } from "./contract.ts";
import { type Binding, firstValue, type Sql, type SqlValue } from "./database.ts";
import type { RowKind } from "./row.ts";

/**
 * All columns of a row of `entries` but its data; `schema.ts` explains them. A header has a checksum of its own, so a node can
 * trust a term or the end of a log without reading a large batch. In a no-op or a configuration, the columns of logs are null.
 */
export interface Header {
  readonly idx: Index;
  readonly term: Term;
  readonly kind: RowKind;
  /** The checksum of the entry, which covers the data. */
  readonly checksum: number;
  readonly log: LogId;
  readonly start: Seq;
  readonly count: number;
  readonly bytes: number;
  readonly timestamp: number;
  readonly name: string | null;
  readonly key: string | null;
  readonly producer: string | null;
  readonly producer_epoch: number;
  readonly producer_seq: number;
  readonly source: LogId | null;
  readonly until: Seq | null;
  readonly swept: number | null;
  readonly frees: 1 | null;
  readonly removes: 1 | null;
  readonly state: ArrayBuffer | Uint8Array | null;
}

/** Values for some columns of a header. */
export type Columns = { readonly [Name in keyof Header]?: Header[Name] | null };

/** The columns of a `Header` but `state`, which is a blob. */
const scalars = [
  ...["idx", "term", "kind", "checksum", "log", "start", "count", "bytes", "timestamp", "name", "key"],
  ...["producer", "producer_epoch", "producer_seq", "source", "until", "swept", "frees", "removes"],
] as readonly Exclude<keyof Header, "state">[];

/** The columns that `toHeader` needs, in its order. */
export const headerColumns = [...scalars, "state", "header_checksum"].join(", ");

/** How many these are. */
export const headerLength = scalars.length + 2;

const encoder = new TextEncoder();

/** CRC-32C over numbers, texts and nulls. `before` is as for `crc32c`. */
export const checksumOfValues = (values: readonly unknown[], before = 0): number =>
  crc32c(encoder.encode(JSON.stringify(values)), before);

function checksumOf(values: readonly unknown[], state: Header["state"]): number {
  return checksumOfValues(values, state === null ? 0 : crc32c(new Uint8Array(state)));
}

/** Whether a row that begins with `headerColumns` has the header that was written. */
export function hasIntactHeader(row: readonly SqlValue[]): boolean {
  const { length } = scalars;
  return checksumOf(row.slice(0, length), row[length] as Header["state"]) === row[length + 1];
}

/** The header of a row that begins with `headerColumns`. Throws `StorageError` if it is damaged. */
export function toHeader(row: readonly SqlValue[]): Header {
  if (!hasIntactHeader(row)) throw damagedRow(row[0] as Index);
  const header: Record<string, SqlValue | undefined> = { state: row[scalars.length] };
  for (const [at, name] of scalars.entries()) header[name] = row[at];
  return header as unknown as Header;
}

/** All rows of a statement. They are read to their end before any is checked, because a half-read cursor keeps its table locked. */
export const rowsOf = (sql: Sql, query: string, ...bindings: readonly Binding[]): SqlValue[][] =>
  Array.from(sql.exec(query, ...bindings).raw());

/** The headers of `SELECT … FROM entries ${clauses}`. Throws `StorageError` for a damaged one. */
export function readHeaders(sql: Sql, clauses: string, ...bindings: readonly Binding[]): Header[] {
  return rowsOf(sql, `SELECT ${headerColumns} FROM entries ${clauses}`, ...bindings).map(toHeader);
}

/** As `readHeaders`, for at most one row. */
export const readHeader = (sql: Sql, clauses: string, ...bindings: readonly Binding[]): Header | null =>
  readHeaders(sql, clauses, ...bindings)[0] ?? null;

const insert = `INSERT INTO entries (${headerColumns}, data) VALUES (${"?, ".repeat(headerLength)}?)`;

/** Writes a new row. The columns that are left out are null. */
export function insertRow(sql: Sql, columns: Columns, data: Uint8Array): void {
  const values = scalars.map((name) => columns[name] ?? null);
  const { state = null } = columns;
  const stored = values.map((value) => (typeof value === "string" ? asStored(sql, value) : value));
  sql.exec(insert, ...values, state, checksumOf(stored, state), data);
}

/**
 * A text as SQLite gives it back. A NUL or half of a surrogate pair may change on the way. Every member would then take the row for
 * damaged, so one odd name could stop a group.
 */
const asStored = (sql: Sql, text: string): SqlValue =>
  /^[ -~]*$/.test(text) ? text : firstValue(sql, "SELECT ?", text);

/** Changes a row whose header was checked, so that the new checksum hides no damage. */
export function updateRow(sql: Sql, header: Header, changes: Columns, data?: Uint8Array): void {
  const changed = { ...header, ...changes };
  const values = scalars.map((name) => changed[name]);
  const written = { ...changes, ...(data && { data }), header_checksum: checksumOf(values, changed.state) };
  const assignments = Object.keys(written).map((name) => `${name} = ?`);
  sql.exec(`UPDATE entries SET ${assignments} WHERE idx = ?`, ...Object.values(written), header.idx);
}
