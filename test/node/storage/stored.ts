/**
 * What a node really holds, including the garbage and the damage that `Storage` hides. Tests outside this
 * folder use these functions, so that they don't depend on how entries are stored.
 */

import type { Database } from "../../../src/node/storage/database.ts";

type Disk = Pick<Database, "sql">;

/** An entry as it is stored. A field is null if this kind of entry does not have it. */
export interface Stored {
  readonly index: number;
  readonly term: number;
  readonly kind: string;
  readonly log: number | null;
  readonly name: string | null;
  readonly key: string | null;
  readonly producer: string | null;
  readonly start: number | null;
  readonly count: number | null;
  /** 1 if the entry removes its key. */
  readonly removes: number | null;
  readonly checksum: number;
  readonly data: Uint8Array;
}

/** Chooses entries. */
export type Which = (entry: Stored, at: number, all: readonly Stored[]) => boolean;

/** Returns the wrong values for an entry, or null if the entry is lost. */
export type Change = (entry: Stored) => Partial<Omit<Stored, "index">> | null;

/** The chosen entries, in order. Their checksums are not verified. */
export function storedEntries({ sql }: Disk, which: Which = () => true): Stored[] {
  const fields =
    'idx AS "index", term, kind, log, name, key, producer, start, count, removes, checksum, data';
  const rows = sql.exec(`SELECT ${fields} FROM entries ORDER BY idx`).toArray();
  return rows
    .map((row) => ({ ...row, data: new Uint8Array(row.data as ArrayBuffer) }) as Stored)
    .filter(which);
}

/** The indexes of the entries after the snapshot, damaged or not. */
export function indexesAfterSnapshot({ sql }: Disk): number[] {
  const rows = sql.exec("SELECT idx FROM entries WHERE idx > (SELECT snapshot_index FROM node)");
  return rows.toArray().map(({ idx }) => Number(idx));
}

/** The incarnations of the logs that have batches here. */
export function logsWithBatches({ sql }: Disk): number[] {
  const rows = sql.exec("SELECT DISTINCT log FROM entries WHERE kind = 'append'");
  return rows.toArray().map(({ log }) => Number(log));
}

/** Changes entries behind the node's back. Throws if none is chosen, as the test would then show nothing. */
export function damageEntries(disk: Disk, which: Which, change: Change): void {
  const chosen = storedEntries(disk, which);
  if (chosen.length === 0) throw new Error("there is no such entry to damage");
  for (const entry of chosen) {
    const wrong = change(entry);
    if (wrong === null) disk.sql.exec("DELETE FROM entries WHERE idx = ?", entry.index);
    for (const [field, value] of Object.entries(wrong ?? {}))
      disk.sql.exec(`UPDATE entries SET ${field} = ? WHERE idx = ?`, value, entry.index);
  }
}

export const atIndex =
  (index: number): Which =>
  (entry) =>
    entry.index === index;
export const withName =
  (name: string): Which =>
  (entry) =>
    entry.name === name;
export const containing =
  (text: string): Which =>
  (entry) =>
    new TextDecoder().decode(entry.data).includes(text);

export const lostEntry: Change = () => null;
export const extraByte: Change = ({ data }) => ({ data: Uint8Array.from([...data, 0]) });
export const wipedData: Change = () => ({ data: Uint8Array.of(0) });
export const wrongLog: Change = ({ log }) => ({ log: Number(log) + 64 });
export const wrongName: Change = () => ({ name: "other" });
