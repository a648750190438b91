/**
 * The format of a row in the table `wal`. The header has a column of its own, so that a search for an entry
 * reads no other row's data.
 *
 * ```text
 * slot │ header                                         │ data
 *      │ crc [number, from, count, …, dataChecksum, …]  │ [entries, state, stubs]
 *                                          └── covers ──▶ see row-data.ts
 * ```
 */

import { toNatural, toRaftIndex, tuple } from "../base/packed.ts";
import { crc32c } from "../raft/crc32c.ts";
import { type Index, type Term, toIndex } from "../raft/types.ts";
import { damageError, readChecked } from "./checksums.ts";
import type { Sql, SqlValue } from "./database.ts";
import type { SuspectRow } from "./errors.ts";

/** What a search needs to know of a row. */
export interface RowHeader {
  /** The row's position among all rows that the log has had. It is 0 in a blank row. */
  readonly number: number;
  /** The row replaces all entries from this index on, with its own `count` entries. */
  readonly from: Index;
  readonly count: number;
  /** The term of all those entries, or 0 if they have several. Raft often needs only that. */
  readonly term: Term;
  /** The size of the data in all earlier rows. So two headers give the size of the rows between them. */
  readonly offset: number;
  /** The size of this row's data. */
  readonly bytes: number;
  readonly dataChecksum: number;
  /** See `RowCounter`. */
  readonly rowsWritten: number;
  /** Like `offset` and `bytes`, for blobs. So `blobOffset` is the id of the row's first blob. */
  readonly blobOffset: number;
  readonly blobBytes: number;
}

export const headerCodec = tuple<RowHeader>({
  number: toNatural,
  from: toRaftIndex,
  count: toNatural,
  term: toNatural,
  offset: toNatural,
  bytes: toNatural,
  dataChecksum: toNatural,
  rowsWritten: toNatural,
  blobOffset: toNatural,
  blobBytes: toNatural,
});

/** The header of a row that was never used, or was cleared. */
export const blankHeader = {
  number: 0,
  from: toIndex(0),
  count: 0,
  term: 0,
  offset: 0,
  bytes: 0,
  dataChecksum: 0,
  rowsWritten: 0,
  blobOffset: 0,
  blobBytes: 0,
};

export const suspectLogRow = (slot: number): SuspectRow => ({ table: "wal", rowid: slot });

/** Reads a slot past the cache, and verifies both of its checksums. Throws `StorageError`. */
export function verifyLogRow(sql: Sql, slot: number, what: string) {
  const [row] = sql.exec("SELECT header, data FROM wal WHERE slot = ?", slot).toArray();
  const header = readChecked(headerCodec, row?.header, what, suspectLogRow(slot));
  const data = dataIfIntact(header, row?.data);
  if (data === null) throw damageError(`${what} is damaged`, suspectLogRow(slot));
  return { header, data };
}

/** A row's data, or null if it does not match the checksum in its header. */
export function dataIfIntact({ dataChecksum }: RowHeader, stored: SqlValue | undefined): Uint8Array | null {
  const data = typeof stored === "object" && stored !== null ? new Uint8Array(stored) : null;
  return data !== null && crc32c(data) === dataChecksum ? data : null;
}
