/**
 * The rows of the write-ahead log, as a queue. A row's *number* is its position in that queue, and only
 * grows. Its *slot* is its key in the table.
 *
 * Overwriting a row is billed once, and inserting and deleting it twice. So slots are allocated in *extents*
 * of 64, which are used again. The directory (`log-directory.ts`) has their order, and changes when one is
 * filled or freed. Here the log has the rows 200 to 260, in extent 2 and then extent 0:
 *
 * ```text
 *            extent 0                extent 1       extent 2
 * slots    │ 0 … 4     │ 5 … 63    │ 64 … 127     │ 128 … 135 │ 136 … 191 │
 * numbers  │ 256 … 260 │ unused    │ a spare      │ unused    │ 200 … 255 │
 *                   ▲ last                                       ▲ first
 * ```
 *
 * Invariants, which make a lost or stale row show:
 * - The row after the last one exists, and so do all before it. An unused one is blank, or has a number from
 *   an earlier use. A new extent gets one row with each write, so that no single request pays for 64.
 * - The last extent is never full, because its last row is written together with the next directory.
 */

import { crc32c } from "../raft/crc32c.ts";
import { type Entry, type Index, toIndex } from "../raft/types.ts";
import { damageError, encodeWithChecksum, readChecked, readSingleRow } from "./checksums.ts";
import { queryFirstValue, type Sql, type SqlValue } from "./database.ts";
import {
  appendExtent,
  type CompactionPoint,
  type Directory,
  directoryCodec,
  extentAt,
  extentCount,
  nextExtent,
  releaseFirstExtents,
  type Vacuum,
} from "./log-directory.ts";
import { RowCounter } from "./row-counter.ts";
import {
  blankHeader,
  dataIfIntact,
  headerCodec,
  type RowHeader,
  suspectLogRow,
  verifyLogRow,
} from "./row-header.ts";

export const EXTENT_ROWS = 64;

/** An unused row keeps its bytes up to this size. A larger one is worth a write that clears it. */
export const KEPT_BYTES_MAX = 4_096;

/** All headers of a log of the usual length fit into the cache. They take about a megabyte. */
const CACHED_HEADERS_MAX = 8_192;

/** The most that `readAhead` holds in memory. Larger rows cost more to decode than to query. */
const READ_AHEAD_BYTES_MAX = 262_144;

/** The number of the first row in the same extent. */
const extentStart = (number: number): number => number - (number % EXTENT_ROWS);

/** Reads throw `StorageError`. Changes must be made in a transaction, unless their comment says otherwise. */
export class LogRows {
  readonly #sql: Sql;
  readonly #counter: RowCounter;
  #directory: Directory;
  /** The headers that were needed lately, by the number that each should have. */
  readonly #headers = new Map<number, RowHeader>();
  /** The number that the next `push` uses. */
  #next: number;
  /** The number of the first row whose slot is not in the table yet. */
  #allocated: number;
  /** The number of the row that `scrub` verified last. */
  #scrubbed: number | null = null;

  constructor(sql: Sql, counter = new RowCounter()) {
    this.#sql = sql;
    this.#counter = counter;
    this.#directory = readSingleRow(sql, "wal_directory", directoryCodec, "the log's directory");
    const { first, rowsWritten } = this.#directory;

    // The end of the log is in the last extent. The rows after it are blank, or have older numbers.
    const start = extentStart(first) + (extentCount(this.#directory) - 1) * EXTENT_ROWS;
    const headers = this.#readExtent(start);
    const used = headers.findLastIndex(({ number }) => number >= start) + 1;
    if (used === headers.length) throw damageError("the end of the log is missing");
    this.#allocated = start + headers.length;
    this.#next = start + used;

    for (const [at, header] of headers.slice(0, used).entries()) this.#headers.set(start + at, header);
    for (let number = Math.max(first, start); number < this.#next; number += 1)
      this.#noteRewind(this.header(number));

    counter.load(Math.max(rowsWritten, headers[used - 1]?.rowsWritten ?? 0));
  }

  /** Creates a queue without a row. */
  static create(sql: Sql): void {
    const compacted = { index: toIndex(0), term: 0 };
    const directory = {
      compacted,
      first: EXTENT_ROWS,
      runs: [{ id: 0, count: 1 }],
      spares: [],
      rewinds: [],
      vacuums: [],
      vacuumDueAt: null,
      rowsWritten: 0,
    };

    sql.exec("CREATE TABLE IF NOT EXISTS wal (slot INTEGER PRIMARY KEY, header BLOB, data BLOB)");
    sql.exec("CREATE TABLE IF NOT EXISTS wal_directory (data BLOB)");
    sql.exec("INSERT INTO wal_directory VALUES (?)", encodeWithChecksum(directoryCodec, directory));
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
    if (header.number !== number) throw damageError(`row ${number} of the log is stale`);
    return header;
  }

  /** A row's verified data. `ahead` is what `readAhead` has returned for this row, if anything. */
  data(header: RowHeader, ahead?: SqlValue): Uint8Array {
    const slot = this.#slotOf(header.number);
    const stored = ahead ?? queryFirstValue(this.#sql, "SELECT data FROM wal WHERE slot = ?", slot);
    const data = dataIfIntact(header, stored);
    if (data !== null) return data;

    // The header may come from the cache. If the whole row has gone back to an earlier use, it is valid by
    // itself, and a later start must not take that for a misreading.
    const what = `row ${header.number} of the log`;
    verifyLogRow(this.#sql, slot, what);
    throw damageError(`${what} is stale`);
  }

  /**
   * Reads `row` and the rest of its extent with one query. A restart replays thousands of rows, and a query
   * for each would take longer than applying them. Returns their unverified data by number, or nothing if
   * they are large, or go beyond the entry `to`.
   */
  readAhead(row: RowHeader, to: Index): ReadonlyMap<number, SqlValue> {
    const ahead = new Map<number, SqlValue>();
    if (to < row.from + row.count) return ahead;
    const last = this.header(Math.min(extentStart(row.number) + EXTENT_ROWS, this.#next) - 1);
    if (last.from > to || last.offset + last.bytes - row.offset > READ_AHEAD_BYTES_MAX) return ahead;

    const first = this.#slotOf(row.number);
    const query = "SELECT slot, header, data FROM wal WHERE slot >= ? AND slot <= ?";
    const stored = this.#sql.exec(query, first, this.#slotOf(last.number));
    for (const [slot, header, data] of stored.raw<[number, SqlValue, SqlValue]>()) {
      const number = row.number + slot - first;
      if (!this.#headers.has(number)) this.#decodeHeader(number, header);
      ahead.set(number, data);
    }
    return ahead;
  }

  /**
   * The newest row that begins at or before `index`. Its entries from `until` on were replaced by later rows.
   * `probe` reads the headers that only guide the search.
   */
  find(
    index: number,
    probe = (number: number) => this.header(number),
  ): { readonly row: RowHeader; readonly until: number } {
    const { first, rewinds } = this.#directory;
    let [start, end, until] = [first, this.#next, Infinity];

    // Between two rewinds, the rows are sorted by `from`. Find the newest such stretch that reaches back to
    // `index`. Each later stretch has replaced the entries from its own start on.
    for (const { number, from } of rewinds.toReversed()) {
      if (from <= index) {
        start = number;
        break;
      }
      [end, until] = [number, Math.min(until, from)];
    }

    const found = lastWhere(start, end, (number) => probe(number).from <= index);
    const row = this.header(found);
    if (row.from > index) throw damageError(`the log has no row for entry ${index}`);

    const nextFrom = found + 1 < end ? this.header(found + 1).from : Infinity;
    return { row, until: Math.min(until, nextFrom) };
  }

  /** Adds a row to the end of the queue. `data` is the encoded row, which has `entries`. */
  push(from: Index, entries: readonly Entry[], data: Uint8Array, blobBytes = 0): RowHeader {
    const number = this.#next;
    const before = number === this.#directory.first ? blankHeader : this.last;
    if (this.hasRoom) this.#ensureExists(number + 1);

    const term = entries[0]?.term ?? 0;
    const header = {
      number,
      from,
      count: entries.length,
      term: entries.every((entry) => entry.term === term) ? term : 0,
      offset: before.offset + before.bytes,
      bytes: data.length,
      dataChecksum: crc32c(data),
      rowsWritten: this.#counter.next(),
      blobOffset: before.blobOffset + before.blobBytes,
      blobBytes,
    };

    const update = "UPDATE wal SET header = ?, data = ? WHERE slot = ?";
    const cursor = this.#sql.exec(
      update,
      encodeWithChecksum(headerCodec, header),
      data,
      this.#slotOf(number),
    );
    // An update of a row that has vanished succeeds. The node would acknowledge entries that it never stored.
    if (cursor.rowsWritten === 0) throw damageError(`row ${number} of the log is missing`);

    this.#noteRewind(header);
    this.#cache(number, header);
    this.#next += 1;
    if (this.#next % EXTENT_ROWS === 0) this.#beginExtent();
    return header;
  }

  /**
   * Adds a row to the directory's rewinds, if it is one. That costs no write: the directory is stored at the
   * latest when the row's extent is full.
   */
  #noteRewind({ number, from }: RowHeader): void {
    const { first, rewinds } = this.#directory;
    const isNew = number > (rewinds.at(-1)?.number ?? first);
    if (isNew && from < this.header(number - 1).from)
      this.#directory = { ...this.#directory, rewinds: [...rewinds, { number, from }] };
  }

  #beginExtent(): void {
    const id = nextExtent(this.#directory);
    const isSpare = this.#directory.spares.includes(id);
    if (!isSpare) allocate(this.#sql, id * EXTENT_ROWS);

    this.#allocated += isSpare ? EXTENT_ROWS : 1;
    this.#write(appendExtent(this.#directory, id));
  }

  #ensureExists(number: number): void {
    if (number < this.#allocated) return;
    allocate(this.#sql, this.#slotOf(number));
    this.#allocated = number + 1;
  }

  /** Frees the rows before the number `first`. */
  shift(first: number, compacted: CompactionPoint): void {
    const { first: old, rewinds } = this.#directory;
    for (let number = old; number < first; number += 1) {
      if (this.header(number).bytes > KEPT_BYTES_MAX) this.#clear(number, 1);
      this.#headers.delete(number);
    }

    const extents = releaseFirstExtents(this.#directory, this.#extentOf(first));
    const keptRewinds = rewinds.filter(({ number }) => number > first);
    this.#write({ ...extents, first, compacted, rewinds: keptRewinds });
  }

  get spareRows(): number {
    return this.#directory.spares.length * EXTENT_ROWS;
  }

  /** Deletes up to `count` unused extents. */
  dropSpares(count: number): void {
    const { spares } = this.#directory;
    for (const id of spares.slice(0, count)) {
      const slot = id * EXTENT_ROWS;
      this.#sql.exec("DELETE FROM wal WHERE slot >= ? AND slot < ?", slot, slot + EXTENT_ROWS);
    }
    this.#write({ spares: spares.slice(count) });
  }

  get vacuums(): readonly Vacuum[] {
    return this.#directory.vacuums;
  }

  get vacuumDueAt(): number | null {
    return this.#directory.vacuumDueAt;
  }

  /** Stores the requested vacuums, and when the next is due. Needs no transaction. */
  setVacuums(vacuums: readonly Vacuum[], vacuumDueAt = this.vacuumDueAt): void {
    this.#write({ vacuums, vacuumDueAt });
  }

  /** Verifies the next row in use on the disk, and returns its data. `seed` chooses where to begin. */
  scrub(seed: number): Uint8Array {
    const { first } = this.#directory;
    const wanted = this.#scrubbed === null ? first + (seed % (this.#next - first)) : this.#scrubbed + 1;
    const number = wanted >= first && wanted < this.#next ? wanted : first;

    const { header, data } = verifyLogRow(this.#sql, this.#slotOf(number), `row ${number} of the log`);
    if (header.number !== number) throw damageError(`row ${number} of the log is stale`);
    this.#scrubbed = number;
    return data;
  }

  /** Clears the unused rows before the first row and after the last one, in their two extents. */
  clearEnds(): void {
    const { first } = this.#directory;
    this.#clear(extentStart(first), first % EXTENT_ROWS);
    this.#clear(this.#next, EXTENT_ROWS - (this.#next % EXTENT_ROWS));
  }

  /** Blanks `count` rows of one extent. It skips those that are blank already, since each write is billed. */
  #clear(number: number, count: number): void {
    const slot = this.#slotOf(number);
    const update = "UPDATE wal SET header = ?, data = x'' WHERE slot >= ? AND slot < ? AND length(data) > 0";
    this.#sql.exec(update, encodeWithChecksum(headerCodec, blankHeader), slot, slot + count);
  }

  #write(change: Partial<Directory>): void {
    this.#directory = { ...this.#directory, ...change, rowsWritten: this.#counter.next() };
    this.#sql.exec("UPDATE wal_directory SET data = ?", encodeWithChecksum(directoryCodec, this.#directory));
  }

  /** The position in the log of the extent that has a row. The first extent in use is 0. */
  #extentOf(number: number): number {
    return (extentStart(number) - extentStart(this.#directory.first)) / EXTENT_ROWS;
  }

  #slotOf(number: number): number {
    const id = extentAt(this.#directory, this.#extentOf(number));
    if (id === null) throw damageError(`the log's directory lacks row ${number}`);
    return id * EXTENT_ROWS + (number % EXTENT_ROWS);
  }

  #readHeader(number: number): RowHeader {
    const stored = queryFirstValue(this.#sql, "SELECT header FROM wal WHERE slot = ?", this.#slotOf(number));
    return this.#decodeHeader(number, stored);
  }

  #decodeHeader(number: number, stored: SqlValue): RowHeader {
    const suspect = suspectLogRow(this.#slotOf(number));
    const header = readChecked(headerCodec, stored, `row ${number} of the log`, suspect);
    this.#cache(number, header);
    return header;
  }

  #cache(number: number, header: RowHeader): void {
    if (this.#headers.size >= CACHED_HEADERS_MAX) this.#headers.clear();
    this.#headers.set(number, header);
  }

  /** The headers of all rows that an extent has so far, used or not. */
  #readExtent(start: number): RowHeader[] {
    const slot = this.#slotOf(start);
    const query = "SELECT slot, header FROM wal WHERE slot >= ? AND slot < ? ORDER BY slot";
    const stored = this.#sql.exec(query, slot, slot + EXTENT_ROWS).toArray();
    if (stored.some((row, at) => row.slot !== slot + at)) throw damageError("a row of the log is missing");

    return stored.map(({ header }, at) =>
      readChecked(headerCodec, header, "a header in the log", suspectLogRow(slot + at)),
    );
  }
}

/**
 * A binary search for the last number before `end` that passes `test`. It is `start` if no later one does.
 *
 * It only cuts at multiples of powers of two. If it cut in the middle, each new row would move all cuts, and
 * the same search would miss the cache in each cycle. It first gallops back from `end`, since most searches
 * are for recent rows.
 */
function lastWhere(start: number, end: number, test: (number: number) => boolean): number {
  let [low, high, step] = [start, end, 1];
  const cut = (): void => {
    const number = high - 1 - ((high - 1) % step);
    if (number <= low) return;
    if (test(number)) low = number;
    else high = number;
  };

  for (; high - low > step; step *= 2) cut();
  for (; high - low > 1; step = Math.max(1, step / 2)) cut();
  return low;
}

function allocate(sql: Sql, slot: number): void {
  sql.exec("INSERT INTO wal VALUES (?, ?, x'')", slot, encodeWithChecksum(headerCodec, blankHeader));
}
