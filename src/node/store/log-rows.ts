/**
 * The rows of the write-ahead log: a queue in which each row has a number. Overwriting a row is billed once,
 * and inserting and deleting it twice. So rows are allocated in extents of 64, which are used again. The
 * directory is one more row. It lists the extents in order, and changes only when one is filled or freed.
 *
 * Invariants, which make a lost or stale row show:
 * - The row after the last one exists, and so do all before it. An unused one is blank, or has a number from
 *   an earlier use. A new extent gets one row with each write, so that no single request pays for 64.
 * - The last extent is never full, because its last row is written together with the next directory.
 */

import { listOf, nullable, toNatural, toRaftIndex, tuple } from "../../core/log/packed.ts";
import { crc32c } from "../../core/raft/crc32c.ts";
import { type Entry, type Index, type Term, toIndex } from "../../core/raft/types.ts";
import { damage, readChecked, withChecksum } from "./checksums.ts";
import { firstValue, type Sql, type SqlValue } from "./database.ts";

export const EXTENT_ROWS = 64;

/** An unused row keeps its bytes up to this size. A larger one is worth a write that clears it. */
export const KEPT_BYTES_MAX = 4_096;

/** Has a column of its own, so that finding an entry reads no other row's data. */
export interface RowHeader {
  /** Counts all rows that the log has had. It is 0 in a blank row. */
  readonly number: number;
  /** The row replaces all entries from this index on, with its own `count` entries. */
  readonly from: Index;
  readonly count: number;
  /** The term of all those entries, or 0 if they have several. Raft often needs only that. */
  readonly term: Term;
  /** The size of the data in all earlier rows, and in this one. */
  readonly offset: number;
  readonly bytes: number;
  readonly dataChecksum: number;
}

/** The last entry that the log has dropped. */
export interface CompactionPoint {
  readonly index: Index;
  readonly term: Term;
}

interface Extent {
  /** Its rows are at the slots from `id * EXTENT_ROWS` on. */
  readonly id: number;
  /** The lowest `from` of its rows. It is 0 until the extent is full. */
  readonly from: number;
}

interface Directory {
  readonly compacted: CompactionPoint;
  /** The number of the first row in use, which is in the first extent. */
  readonly first: number;
  readonly extents: readonly Extent[];
  /** The ids of the unused extents. */
  readonly spares: readonly number[];
  /** The index of the running erasure, and of the next. */
  readonly erasures: readonly Index[];
  /** When the node wants to begin another, in ms since the epoch. */
  readonly erasureDueAt: number | null;
}

export const headerCodec = tuple<RowHeader>({
  number: toNatural,
  from: toRaftIndex,
  count: toNatural,
  term: toNatural,
  offset: toNatural,
  bytes: toNatural,
  dataChecksum: toNatural,
});

const directoryCodec = tuple<Directory>({
  compacted: tuple<CompactionPoint>({ index: toRaftIndex, term: toNatural }),
  first: toNatural,
  extents: listOf(tuple<Extent>({ id: toNatural, from: toNatural })),
  spares: listOf({ read: toNatural, write: (id) => id }),
  erasures: listOf({ read: toRaftIndex, write: (index) => index }),
  erasureDueAt: nullable(toNatural),
});

const blank = { number: 0, from: toIndex(0), count: 0, term: 0, offset: 0, bytes: 0, dataChecksum: 0 };

/** The number of the first row in the same extent. */
const extentStart = (number: number): number => number - (number % EXTENT_ROWS);

/** Reads throw `StorageError`. Changes must be made in a transaction, unless their comment says otherwise. */
export class LogRows {
  readonly #sql: Sql;
  #directory: Directory;
  /** The headers that were needed so far, by the number that each should have. */
  readonly #headers = new Map<number, RowHeader>();
  #next: number;
  /** The rows before this number exist. */
  #allocated: number;
  #scrubbed: number | null = null;

  constructor(sql: Sql) {
    this.#sql = sql;
    const stored = firstValue(sql, "SELECT data FROM wal_directory");
    this.#directory = readChecked(directoryCodec, stored, "the log's directory");
    const { first, extents } = this.#directory;
    const start = extentStart(first) + (extents.length - 1) * EXTENT_ROWS;
    const headers = this.#readExtent(start);
    const used = headers.findLastIndex(({ number }) => number >= start) + 1;
    if (used === headers.length) throw damage("the end of the log is missing");
    this.#allocated = start + headers.length;
    this.#next = start + used;
    for (const [at, header] of headers.slice(0, used).entries()) this.#headers.set(start + at, header);
    for (let number = Math.max(first, start); number < this.#next; number += 1) this.header(number);
  }

  /** Creates a queue without a row. */
  static create(sql: Sql): void {
    const compacted = { index: toIndex(0), term: 0 };
    const directory = {
      compacted,
      first: EXTENT_ROWS,
      extents: [{ id: 0, from: 0 }],
      spares: [],
      erasures: [],
      erasureDueAt: null,
    };
    sql.exec("CREATE TABLE IF NOT EXISTS wal (slot INTEGER PRIMARY KEY, header BLOB, data BLOB)");
    sql.exec("CREATE TABLE IF NOT EXISTS wal_directory (data BLOB)");
    sql.exec("INSERT INTO wal_directory VALUES (?)", withChecksum(directoryCodec, directory));
    for (let slot = 0; slot < EXTENT_ROWS; slot += 1) allocate(sql, slot);
  }

  get compacted(): CompactionPoint {
    return this.#directory.compacted;
  }

  get first(): RowHeader {
    return this.header(this.#directory.first);
  }

  get last(): RowHeader {
    return this.header(this.#next - 1);
  }

  /** Whether the next `push` stays within its extent, and so needs no transaction. */
  get hasRoom(): boolean {
    return (this.#next + 1) % EXTENT_ROWS !== 0;
  }

  header(number: number): RowHeader {
    const header = this.#headers.get(number) ?? this.#readHeader(number);
    if (header.number !== number) throw damage(`row ${number} of the log is stale`);
    return header;
  }

  data(header: RowHeader): Uint8Array {
    const query = "SELECT data FROM wal WHERE slot = ?";
    return checkedData(header, firstValue(this.#sql, query, this.#slotOf(header.number)));
  }

  /**
   * The newest row that begins at or before `index`. Its entries from `until` on were replaced by later rows.
   */
  find(index: number): { readonly row: RowHeader; readonly until: number } {
    const { first, extents } = this.#directory;
    let until = Infinity;
    for (let at = extents.length - 1; at >= 0; at -= 1) {
      const lowest = extents[at]?.from ?? 0;
      if (lowest > index) {
        until = Math.min(until, lowest);
        continue;
      }
      const start = extentStart(first) + at * EXTENT_ROWS;
      const last = Math.min(this.#next, start + EXTENT_ROWS) - 1;
      for (let number = last; number >= Math.max(first, start); number -= 1) {
        const row = this.header(number);
        if (row.from <= index) return { row, until };
        until = Math.min(until, row.from);
      }
    }
    throw damage(`the log has no row for entry ${index}`);
  }

  push(from: Index, entries: readonly Entry[], data: Uint8Array): RowHeader {
    const number = this.#next;
    const { offset, bytes } = number === this.#directory.first ? blank : this.last;
    const term = entries[0]?.term ?? 0;
    const header = {
      number,
      from,
      count: entries.length,
      term: entries.every((entry) => entry.term === term) ? term : 0,
      offset: offset + bytes,
      bytes: data.length,
      dataChecksum: crc32c(data),
    };
    if (this.hasRoom) this.#ensureExists(number + 1);
    const update = "UPDATE wal SET header = ?, data = ? WHERE slot = ?";
    const cursor = this.#sql.exec(update, withChecksum(headerCodec, header), data, this.#slotOf(number));
    // An update of a row that has vanished succeeds. The node would acknowledge entries that it never stored.
    if (cursor.rowsWritten === 0) throw damage(`row ${number} of the log is missing`);
    this.#headers.set(number, header);
    this.#next += 1;
    if (this.#next % EXTENT_ROWS === 0) this.#beginExtent();
    return header;
  }

  #beginExtent(): void {
    const { first, extents, spares } = this.#directory;
    let from = Infinity;
    for (let number = Math.max(first, this.#next - EXTENT_ROWS); number < this.#next; number += 1)
      from = Math.min(from, this.header(number).from);
    const full = extents.map((extent) => (extent === extents.at(-1) ? { ...extent, from } : extent));
    const id = spares[0] ?? 1 + Math.max(...extents.map((extent) => extent.id));
    if (spares.length > 0) this.#allocated += EXTENT_ROWS;
    this.#write({ extents: [...full, { id, from: 0 }], spares: spares.slice(1) });
    this.#ensureExists(this.#next);
  }

  #ensureExists(number: number): void {
    if (number < this.#allocated) return;
    allocate(this.#sql, this.#slotOf(number));
    this.#allocated = number + 1;
  }

  /** Frees the rows before the number `first`. */
  shift(first: number, compacted: CompactionPoint): void {
    const { first: old, extents, spares } = this.#directory;
    for (let number = old; number < first; number += 1) {
      if (this.header(number).bytes > KEPT_BYTES_MAX) this.#clear(number, 1);
      this.#headers.delete(number);
    }
    const freed = extents.slice(0, this.#extentOf(first)).map(({ id }) => id);
    this.#write({ first, compacted, extents: extents.slice(freed.length), spares: [...spares, ...freed] });
  }

  get spareRows(): number {
    return this.#directory.spares.length * EXTENT_ROWS;
  }

  /** Deletes up to `count` unused extents. */
  dropSpares(count: number): void {
    const { spares } = this.#directory;
    for (const id of spares.slice(0, count))
      this.#sql.exec(
        "DELETE FROM wal WHERE slot >= ? AND slot < ?",
        id * EXTENT_ROWS,
        (id + 1) * EXTENT_ROWS,
      );
    this.#write({ spares: spares.slice(count) });
  }

  get erasures(): readonly Index[] {
    return this.#directory.erasures;
  }

  get erasureDueAt(): number | null {
    return this.#directory.erasureDueAt;
  }

  /** Needs no transaction. */
  setErasures(erasures: readonly Index[], erasureDueAt = this.erasureDueAt): void {
    this.#write({ erasures, erasureDueAt });
  }

  /** Verifies the next row in use on the disk, and returns its size. `seed` chooses where to begin. */
  scrub(seed: number): number {
    const { first } = this.#directory;
    const wanted = this.#scrubbed === null ? first + (seed % (this.#next - first)) : this.#scrubbed + 1;
    const number = wanted >= first && wanted < this.#next ? wanted : first;
    const query = "SELECT header, data FROM wal WHERE slot = ?";
    const [row] = this.#sql.exec(query, this.#slotOf(number)).toArray();
    const header = readChecked(headerCodec, row?.header, `row ${number} of the log`);
    if (header.number !== number) throw damage(`row ${number} of the log is stale`);
    this.#scrubbed = number;
    return checkedData(header, row?.data).length;
  }

  /** Clears the unused rows before the first row and after the last one, in their two extents. */
  clearEnds(): void {
    const { first } = this.#directory;
    this.#clear(extentStart(first), first % EXTENT_ROWS);
    this.#clear(this.#next, EXTENT_ROWS - (this.#next % EXTENT_ROWS));
  }

  #clear(number: number, count: number): void {
    const slot = this.#slotOf(number);
    const update = "UPDATE wal SET header = ?, data = x'' WHERE slot >= ? AND slot < ? AND length(data) > 0";
    this.#sql.exec(update, withChecksum(headerCodec, blank), slot, slot + count);
  }

  #write(change: Partial<Directory>): void {
    this.#directory = { ...this.#directory, ...change };
    this.#sql.exec("UPDATE wal_directory SET data = ?", withChecksum(directoryCodec, this.#directory));
  }

  /** Which of the directory's extents has a row. */
  #extentOf(number: number): number {
    return (extentStart(number) - extentStart(this.#directory.first)) / EXTENT_ROWS;
  }

  #slotOf(number: number): number {
    const extent = this.#directory.extents[this.#extentOf(number)];
    if (extent === undefined) throw damage(`the log's directory lacks row ${number}`);
    return extent.id * EXTENT_ROWS + (number % EXTENT_ROWS);
  }

  #readHeader(number: number): RowHeader {
    const stored = firstValue(this.#sql, "SELECT header FROM wal WHERE slot = ?", this.#slotOf(number));
    const header = readChecked(headerCodec, stored, `row ${number} of the log`);
    this.#headers.set(number, header);
    return header;
  }

  /** The headers of all rows that an extent has so far, used or not. */
  #readExtent(start: number): RowHeader[] {
    const slot = this.#slotOf(start);
    const query = "SELECT slot, header FROM wal WHERE slot >= ? AND slot < ? ORDER BY slot";
    const stored = this.#sql.exec(query, slot, slot + EXTENT_ROWS).toArray();
    if (stored.some((row, at) => row.slot !== slot + at)) throw damage("a row of the log is missing");
    return stored.map(({ header }) => readChecked(headerCodec, header, "a header in the log"));
  }
}

function checkedData({ number, dataChecksum }: RowHeader, stored: SqlValue | undefined): Uint8Array {
  const data = typeof stored === "object" && stored !== null ? new Uint8Array(stored) : null;
  if (data === null || crc32c(data) !== dataChecksum) throw damage(`row ${number} of the log is damaged`);
  return data;
}

function allocate(sql: Sql, slot: number): void {
  sql.exec("INSERT INTO wal VALUES (?, ?, x'')", slot, withChecksum(headerCodec, blank));
}
