/**
 * Reads and writes the headers of rows. A header is all columns of `entries` except the data. It has its own
 * checksum, so a node can trust a term or the tail of a log without reading a large batch.
 *
 * A row is only updated after its old header was verified. Otherwise the new checksum would hide any damage.
 */

import table from "crc-32/crc32c.js";
import type { LogId, ProducerTuple, Seq } from "../../core/log/types.ts";
import { crc32c } from "../../core/raft/crc32c.ts";
import type { Index, Term } from "../../core/raft/types.ts";
import { damagedRow } from "./contract.ts";
import { type Binding, firstValue, type Sql, type SqlValue } from "./database.ts";
import type { RowKind } from "./row.ts";

/** `schema.ts` explains the columns. Those about logs are null in a no-op or a configuration. */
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
  readonly due: string | null;
  readonly producer: string | null;
  readonly producer_epoch: number;
  readonly producer_seq: number;
  readonly fingerprint: string | null;
  readonly nonce: number | null;
  readonly source: LogId | null;
  readonly until: Seq | null;
  readonly swept: number | null;
  readonly sweep_at: number | null;
  readonly frees: 1 | null;
  readonly obsolete: number | null;
  readonly removes: 1 | null;
  readonly previous: Index | null;
  readonly run: number | null;
  readonly producer_run: number | null;
  readonly state: ArrayBuffer | Uint8Array | null;
}

/** Values for some columns of a header. */
export type Columns = { readonly [Name in keyof Header]?: Header[Name] | null };

/** The columns that `toHeader` needs, in its order. */
export const HEADER_COLUMNS =
  "idx, term, kind, checksum, log, start, count, bytes, timestamp, name, key, producer, producer_epoch, " +
  "producer_seq, fingerprint, nonce, source, until, swept, frees, obsolete, removes, previous, run, " +
  "producer_run, due, sweep_at, state, header_checksum";

/** `HEADER_COLUMNS` of one table in a join. */
export const headerColumnsOf = (table: string): string => HEADER_COLUMNS.replace(/\w+/g, `${table}.$&`);

/** The columns of a `Header`, except for the blob `state`. */
const scalars = HEADER_COLUMNS.split(", ").slice(0, -2) as readonly Exclude<keyof Header, "state">[];

export const HEADER_LENGTH = scalars.length + 2;

/** All checksums share this buffer, because allocating one takes longer than computing the checksum. */
const words = new Float64Array(32);
const wordBytes = new Uint8Array(words.buffer);

/**
 * The CRC-32C of the first `length` values, which are at most 32 integers, strings or nulls. Pass an earlier
 * checksum as `before` to continue it.
 */
export function checksumOfValues(values: readonly unknown[], length = values.length, before = 0): number {
  for (let at = 0; at < length; at += 1) words[at] = wordOf(values[at]);
  return crc32c(wordBytes.subarray(0, length * words.BYTES_PER_ELEMENT), before);
}

/**
 * Maps a value to a number. Strings and null become fractions, so they can't collide with an integer. Adding
 * 0 turns −0 into 0, which is how SQLite would return it.
 */
function wordOf(value: unknown): number {
  if (typeof value === "number") return value + 0;
  return typeof value === "string" ? table.str(value) + 0.5 : 0.25;
}

function checksumOf(values: readonly unknown[], state: Header["state"]): number {
  return checksumOfValues(values, scalars.length, state === null ? 0 : crc32c(new Uint8Array(state)));
}

/** Whether a row that begins with `HEADER_COLUMNS` has the header that was written. */
export function hasIntactHeader(row: readonly SqlValue[]): boolean {
  const { length } = scalars;
  return checksumOf(row, row[length] as Header["state"]) === row[length + 1];
}

/** Headers start as copies of this. Adding so many fields one by one would make each a slow hash table. */
const blankHeader = Object.fromEntries([...scalars, "state"].map((name) => [name, null]));

/** The header of a row that begins with `HEADER_COLUMNS`. Throws `StorageError` if it is damaged. */
export function toHeader(row: readonly SqlValue[]): Header {
  if (!hasIntactHeader(row)) throw damagedRow(row[0] as Index);
  const header: Record<string, SqlValue | undefined> = { ...blankHeader };
  for (const [at, name] of scalars.entries()) header[name] = row[at];
  header.state = row[scalars.length];
  return header as unknown as Header;
}

/** What identifies a row's batch among those of its producer. */
export const tupleOf = (header: Header): Omit<ProducerTuple, "id"> => ({
  epoch: header.producer_epoch,
  seq: header.producer_seq,
  ...(header.fingerprint !== null && { fingerprint: header.fingerprint }),
  ...(header.nonce !== null && { nonce: header.nonce }),
});

/**
 * Reads all rows of a statement before the caller verifies any. If a check threw halfway through, the
 * unfinished cursor would keep its table locked.
 */
export const rowsOf = (sql: Sql, query: string, ...bindings: readonly Binding[]): SqlValue[][] =>
  Array.from(sql.exec(query, ...bindings).raw());

/** Caches each statement by its clauses. A newly joined string has to be copied and hashed at each use. */
const selects = new Map<string, string>();

/** The headers of `SELECT … FROM entries ${clauses}`. Throws `StorageError` for a damaged one. */
export function readHeaders(sql: Sql, clauses: string, ...bindings: readonly Binding[]): Header[] {
  const select = selects.get(clauses) ?? `SELECT ${HEADER_COLUMNS} FROM entries ${clauses}`;
  selects.set(clauses, select);
  return rowsOf(sql, select, ...bindings).map(toHeader);
}

/** The headers of the rows with these indexes, in order. Rows that are gone are left out. */
export const readHeadersAt = (sql: Sql, indexes: readonly Index[]): Header[] =>
  readHeaders(sql, "WHERE idx IN (SELECT value FROM json_each(?)) ORDER BY idx", JSON.stringify(indexes));

/** Like `readHeaders`, for a query that returns at most one row. */
export const readHeader = (sql: Sql, clauses: string, ...bindings: readonly Binding[]): Header | null =>
  readHeaders(sql, clauses, ...bindings)[0] ?? null;

/** Caches the statements of `insertOf` by a bit mask of the null columns. There are a few dozen shapes. */
const inserts = new Map<number, string>();

/** An INSERT with literal nulls. About half of a row is null, and binding a parameter is slow. */
function insertOf(row: readonly Binding[]): string {
  const shape = row.reduce((bits: number, value) => 2 * bits + Number(value === null), 0);
  let insert = inserts.get(shape);
  if (insert === undefined) {
    const values = row.map((value) => (value === null ? "NULL" : "?"));
    insert = `INSERT INTO entries (${HEADER_COLUMNS}, data) VALUES (${values})`;
    inserts.set(shape, insert);
  }
  return insert;
}

/** Writes a new row. The columns that are left out are null. */
export function insertRow(sql: Sql, columns: Columns, data: Uint8Array): void {
  const values = scalars.map((name) => columns[name] ?? null);
  const { state = null } = columns;
  const stored = values.map((value) => (typeof value === "string" ? asStored(sql, value) : value));
  const row = [...values, state, checksumOf(stored, state), data];
  sql.exec(insertOf(row), ...row.filter((value) => value !== null));
}

/**
 * A string as SQLite will return it. A NUL or a lone surrogate may change on the way. If the checksum covered
 * the original string, every member would find the row damaged, so one odd name could stop a shard.
 */
const asStored = (sql: Sql, text: string): SqlValue =>
  /^[ -~]*$/.test(text) ? text : firstValue(sql, "SELECT ?", text);

/** Updates a row and its checksum. `header` must be the row's current, verified header. */
export function updateRow(sql: Sql, header: Header, changes: Columns, data?: Uint8Array): void {
  const changed = { ...header, ...changes };
  const values = scalars.map((name) => changed[name]);
  const written = { ...changes, ...(data && { data }), header_checksum: checksumOf(values, changed.state) };
  const assignments = Object.keys(written).map((name) => `${name} = ?`);
  sql.exec(`UPDATE entries SET ${assignments} WHERE idx = ?`, ...Object.values(written), header.idx);
}
