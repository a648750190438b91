/**
 * What a node really holds, including the leftovers and the damage that `NodeTables` hides. Tests outside
 * this folder use these functions, so that they don't depend on the tables. None of them goes through a
 * cache.
 */

import { deleteRange } from "../../../../src/base/map-change.ts";
import { applyEntry, stateMachine } from "../../../../src/log/state-machine/apply.ts";
import { MapReads } from "../../../../src/log/state-machine/reads.ts";
import { ownerOfKey, schema } from "../../../../src/log/state-machine/schema.ts";
import type { LogId } from "../../../../src/log/types.ts";
import { hasSchema } from "../../../../src/node/database/node-row.ts";
import { type Entry, toIndex } from "../../../../src/raft/types.ts";
import { Blobs } from "../../../../src/store/blobs.ts";
import { readChecked } from "../../../../src/store/checksums.ts";
import { type Database, queryColumn, type SqlValue } from "../../../../src/store/database.ts";
import { nullIfDamaged } from "../../../../src/store/errors.ts";
import { LogRows } from "../../../../src/store/log-rows.ts";
import { AFTER_KEYS, type KeyValue, type MapView } from "../../../../src/store/map/keys.ts";
import { Memtable } from "../../../../src/store/map/memtable.ts";
import { StoreMemory } from "../../../../src/store/memory.ts";
import { readCheckpoint } from "../../../../src/store/ordered-map.ts";
import { MapPage, pageCodec } from "../../../../src/store/page.ts";
import { readRaftMetadata } from "../../../../src/store/raft-state.ts";
import { RaftStore } from "../../../../src/store/raft-store.ts";
import { decodeRow, LargeEntries } from "../../../../src/store/row-data.ts";
import { headerCodec } from "../../../../src/store/row-header.ts";

export type Disk = Pick<Database, "sql">;

/** A page, a blob, or a row that the log has in use. */
export interface StoredRow {
  readonly table: "pages" | "blobs" | "wal";
  readonly rowid: number;
  readonly data: Uint8Array;
  /** Only a page has these. They include the values of its intact blobs. */
  readonly items: readonly KeyValue[];
  /** Only a row of the log has these. */
  readonly entries: readonly Entry[];
  /** The ids of the blobs that it refers to. */
  readonly blobs: readonly number[];
}

/** Chooses rows. */
export type Which = (row: StoredRow, at: number, all: readonly StoredRow[]) => boolean;

/** Returns the wrong data for a row, or null if the row is lost. */
export type Change = (data: Uint8Array) => Uint8Array | null;

/** The chosen rows that are intact: the pages in the order of their keys, the blobs, and then the log. */
export const storedRows = (disk: Disk, which: Which = () => true): StoredRow[] =>
  [...pagesOf(disk), ...blobsOf(disk), ...logRowsOf(disk)].filter(which);

/** The blobs that no intact page or row of the log refers to. */
export function strayBlobs(disk: Disk): number[] {
  const needed = new Set([...pagesOf(disk), ...logRowsOf(disk)].flatMap(({ blobs }) => blobs));
  return queryColumn<number>(disk.sql, "SELECT id FROM blobs").filter((id) => !needed.has(id));
}

const noCache = new StoreMemory({ cacheBytes: 1, changeBytes: 1 });

function blobsOf({ sql }: Disk): StoredRow[] {
  return queryColumn<number>(sql, "SELECT id FROM blobs").flatMap((rowid) => {
    const data = nullIfDamaged(() => new Blobs(sql, noCache).read(rowid));
    return data === null ? [] : { table: "blobs", rowid, data, items: [], entries: [], blobs: [] };
  });
}

function pagesOf({ sql }: Disk): StoredRow[] {
  const rows = sql.exec("SELECT rowid, data FROM pages ORDER BY start").raw<[number, ArrayBuffer]>();
  const table = new Blobs(sql, noCache);
  return [...rows].flatMap(([rowid, data]) => {
    const page = nullIfDamaged(() => new MapPage(readChecked(pageCodec, data, "a page")));
    if (page === null) return [];
    const items = [...page.scan(page.from, page.until)].flatMap(([key, stored]): KeyValue[] => {
      const value = nullIfDamaged(() => table.resolve(stored));
      return value === null ? [] : [[key, value]];
    });
    const blobs = page.stored.blobs.map(({ id }) => id);
    return { table: "pages", rowid, data: new Uint8Array(data), items, entries: [], blobs };
  });
}

function logRowsOf({ sql }: Disk): StoredRow[] {
  const log = nullIfDamaged(() => new LogRows(sql));
  const slots = [...sql.exec("SELECT slot, header FROM wal").raw<[number, ArrayBuffer]>()];
  const used = slots.flatMap(([rowid, stored]) => {
    const read = () => {
      const header = readChecked(headerCodec, stored, "a header");
      return log && header.number >= log.first.number ? { rowid, header, data: log.data(header) } : null;
    };
    return nullIfDamaged(read) ?? [];
  });
  const large = new LargeEntries(new Blobs(sql, noCache), noCache);
  return used
    .sort((a, b) => a.header.number - b.header.number)
    .map(({ rowid, data }) => {
      const row = decodeRow(data);
      const entries = row.entries.flatMap((entry) => nullIfDamaged(() => large.whole(entry, row)) ?? []);
      return { table: "wal", rowid, data, items: [], entries, blobs: row.stubs.map(({ id }) => id) };
    });
}

/** Whether all rows that the log has in use are intact. The scrubber also reads those without an entry. */
export function isLogIntact({ sql }: Disk): boolean {
  const readAll = () => {
    const log = new LogRows(sql);
    for (let { number } = log.first; number <= log.last.number; number += 1) log.data(log.header(number));
    return true;
  };
  return nullIfDamaged(readAll) ?? false;
}

/** A second store on the same rows, which only reads. Throws `StorageError`. */
export const openStore = ({ sql }: Disk): RaftStore =>
  new RaftStore({ sql, kv: new Map(), transactionSync: (body) => body() }, stateMachine, new StoreMemory());

/** The entries that the log has, committed or not. Throws `StorageError`. */
export function storedEntries(disk: Disk): Entry[] {
  const { log } = openStore(disk);
  return [...log.entries(toIndex(log.compacted.index + 1), log.lastIndex)];
}

/**
 * The intact pages, with the whole log applied. During a snapshot, or if the log is damaged, only the pages.
 */
export function storedMap(disk: Disk): MapView {
  const map = new Memtable({ get: () => null, scan: () => [] });
  for (const { items } of pagesOf(disk))
    for (const [key, value] of items) map.apply({ kind: "put", key, value });
  const deferred = nullIfDamaged(() =>
    readRaftMetadata(disk.sql).incomingSnapshot === null ? readCheckpoint(disk.sql).deferred : [],
  );
  for (const range of deferred ?? []) map.apply(deleteRange(range));
  const entries = nullIfDamaged(() =>
    openStore(disk).stored.incomingSnapshot === null ? storedEntries(disk) : [],
  );
  for (const change of (entries ?? []).flatMap(applyEntry)) map.apply(change);
  return map;
}

export const storedView = (disk: Disk): MapReads => new MapReads(storedMap(disk));

/** The keys of `storedMap` that begin with `prefix`. */
export const storedKeys = (disk: Disk, prefix = ""): string[] =>
  Array.from(storedMap(disk).scan(prefix, prefix + AFTER_KEYS), ([key]) => key);

/** The incarnation of each batch in `storedMap`. */
export const storedBatches = (disk: Disk): LogId[] =>
  storedKeys(disk).flatMap((key) => {
    const log = ownerOfKey(key);
    return log !== null && key.startsWith(schema.batches(log).all.from) ? log : [];
  });

export const logsWithBatches = (disk: Disk): LogId[] => [...new Set(storedBatches(disk))];

const contains = (value: SqlValue | Uint8Array, text: string): boolean =>
  (typeof value === "object" && value !== null ? new TextDecoder().decode(value) : String(value)).includes(
    text,
  );

/** How many rows contain the text, in any column of any table. Unused rows count too. */
export function rowsContaining({ sql }: Disk, text: string): number {
  // The platform's own tables begin with an underscore, and can't be read.
  const tables = queryColumn(
    sql,
    "SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT GLOB '_*'",
  );
  const rows = tables.flatMap((table) => [...sql.exec(`SELECT * FROM ${table}`).raw()]);
  return rows.filter((row) => row.some((value) => contains(value, text))).length;
}

/** How many pages, blobs and log rows hold anything, damaged or not. Those of an empty store are shorter. */
export function filledRows({ sql }: Disk): number {
  const query = `SELECT 1 FROM blobs UNION ALL
    SELECT 1 FROM (SELECT data FROM wal UNION ALL SELECT data FROM pages) WHERE length(data) > 20`;
  return hasSchema(sql) ? queryColumn(sql, query).length : 0;
}

/** Changes rows behind the node's back. Throws if none is chosen, as the test would then show nothing. */
export function damageRows(disk: Disk, which: Which, change: Change): void {
  const chosen = storedRows(disk, which);
  if (chosen.length === 0) throw new Error("there is no such row to damage");
  for (const { table, rowid, data } of chosen) {
    const wrong = change(data);
    if (wrong === null) disk.sql.exec(`DELETE FROM ${table} WHERE rowid = ?`, rowid);
    else disk.sql.exec(`UPDATE ${table} SET data = ? WHERE rowid = ?`, wrong, rowid);
  }
}

export const isPage: Which = ({ table }) => table === "pages";

/** The row of the log with this entry. */
export const atIndex =
  (index: number): Which =>
  ({ entries }) =>
    entries.some((entry) => entry.index === index);

/** The pages with a key that begins like this. */
export const withKey =
  (prefix: string): Which =>
  ({ items }) =>
    items.some(([key]) => key.startsWith(prefix));

export const containing =
  (text: string): Which =>
  ({ data }) =>
    contains(data, text);

export const lostRow: Change = () => null;
export const extraByte: Change = (data) => Uint8Array.from([...data, 0]);
export const wipedData: Change = () => Uint8Array.of(0);
export const wrongBit: Change = (data) => data.map((byte, at) => (at === data.length >> 1 ? byte ^ 1 : byte));

/** Undoes `extraByte` in all pages. */
export function mendPages({ sql }: Disk): void {
  sql.exec("UPDATE pages SET data = substr(data, 1, length(data) - 1)");
}
