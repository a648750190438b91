/**
 * The pages in SQLite, which finds each by the start of its range.
 *
 * ```text
 * start    blob_bytes   data (see page.ts)
 * ""       0            the keys from "" until "l/14"
 * "l/14"   65536        the keys from "l/14" until "n"
 * "n"      0            the keys from "n" until AFTER_KEYS
 * ```
 *
 * Invariant: the ranges cover all possible keys, without a gap. So a key that no page covers means that a row
 * is lost. It never means that the key is absent.
 */

import type { KeyRange } from "../base/map-change.ts";
import { RebuildableCache } from "../base/rebuildable.ts";
import { invariant } from "../raft/types.ts";
import type { StoredValue } from "./blobs.ts";
import { damageError, encodeWithChecksum, readChecked } from "./checksums.ts";
import { queryFirstValue, type Sql, type SqlValue } from "./database.ts";
import { keyTree } from "./map/key-tree.ts";
import { AFTER_KEYS, type KeyValue, type MapView } from "./map/keys.ts";
import type { StoreMemory } from "./memory.ts";
import { MapPage, type PageItem, pageCodec } from "./page.ts";
import { paginate } from "./page-cuts.ts";

/** What the receiver of a snapshot does with its pages. */
export type SnapshotTarget = Pick<PageTable, "isEmpty" | "dropSome" | "append">;

/** A larger range counts as this many pages, so that measuring it stays short. */
const MEASURED_PAGES_MAX = 4_096;

export class PageTable implements MapView<StoredValue> {
  readonly #sql: Sql;
  readonly #memory: StoreMemory;
  /** Decoded pages, by their start. Other nodes of the isolate evict them too, and may be stopped midway. */
  readonly #cached = new RebuildableCache(() => keyTree<MapPage>());
  /** The start of the page that `scrub` verified last. */
  #scrubbedFrom: string | null = null;
  #usesCache = true;

  constructor(sql: Sql, memory: StoreMemory) {
    this.#sql = sql;
    this.#memory = memory;
  }

  static create(sql: Sql): void {
    // `WITHOUT ROWID` would save a row for each new page, but a search would read whole pages on its way.
    sql.exec("CREATE TABLE IF NOT EXISTS pages (start TEXT PRIMARY KEY, blob_bytes INTEGER, data BLOB)");
    insert(sql, MapPage.of("", AFTER_KEYS, []));
  }

  get(key: string): StoredValue | null {
    return key < AFTER_KEYS ? this.pageAt(key).get(key) : null;
  }

  *scan(from: string, until: string): Generator<PageItem> {
    if (from >= until || from >= AFTER_KEYS) return;
    for (let page = this.pageAt(from); ; page = this.pageAfter(page)) {
      yield* page.scan(from, until);
      if (page.until >= until || page.until === AFTER_KEYS) return;
    }
  }

  /** The page whose range has a key. Like the next two methods, it throws `StorageError`. */
  pageAt(key: string): MapPage {
    const cached = this.#usesCache
      ? this.#cached.use((tree) => tree.getPairOrNextLower(key)?.[1])
      : undefined;
    const page = cached !== undefined && key < cached.until ? cached : this.#read("<=", key);
    if (key >= page.until) throw damageError("a page is missing");

    if (this.#usesCache) this.#memory.touch(page);
    return page;
  }

  pageAfter({ until }: MapPage): MapPage {
    const page = this.pageAt(until);
    if (page.from !== until) throw damageError("two pages overlap");
    return page;
  }

  pageBefore({ from }: MapPage): MapPage {
    const cached = this.#cached.use((tree) => tree.nextLowerPair(from)?.[1]);
    const page = cached?.until === from ? cached : this.#read("<", from);
    if (page.until !== from) throw damageError("two pages don't meet");
    return page;
  }

  /** Replaces consecutive pages with others for the same range. Must be called in a transaction. */
  replace(old: readonly MapPage[], pages: readonly MapPage[]): void {
    const starts = new Set(pages.map(({ from }) => from));
    for (const { from } of old.filter((page) => !starts.has(page.from))) {
      this.#sql.exec("DELETE FROM pages WHERE start = ?", from);
      this.#evict(from);
    }

    for (const page of pages) {
      const before = old.find(({ from }) => from === page.from);
      if (before?.equals(page)) continue;
      if (before === undefined) insert(this.#sql, page);
      else update(this.#sql, page);

      // Suppose that a busy log adds megabytes of pages. They would push the newest rows of the Raft log out
      // of the cache, before those are sent and applied. Only the last page is likely to change again.
      if (page === pages.at(-1)) this.#cache(page);
      else this.#evict(page.from);
    }
  }

  isEmpty(): boolean {
    const { until, bytes } = this.pageAt("");
    return until === AFTER_KEYS && bytes === 0;
  }

  /**
   * Takes one step towards an empty map, and returns false if it is empty already. It needs no transaction.
   * The first page goes last, so until then a dropped key is damage, and never absent.
   */
  dropSome(bytesMax: number): boolean {
    if (this.isEmpty()) return false;

    const query = `DELETE FROM pages WHERE start = (SELECT max(start) FROM pages WHERE start > '')
      RETURNING start, length(data) AS bytes`;
    for (let room = bytesMax; room > 0; ) {
      const [dropped] = this.#sql.exec<{ start: string; bytes: number }>(query).toArray();
      if (dropped === undefined) {
        this.replace([this.pageAt("")], [MapPage.of("", AFTER_KEYS, [])]);
        // Suppose that the row of a cached page was lost. That page would hide a part of the next map.
        for (const from of this.#cached.use((tree) => tree.keysArray())) this.#evict(from);
        break;
      }
      this.#evict(dropped.start);
      room -= dropped.bytes;
    }
    return true;
  }

  /** Adds sorted keys that come after all others. Must be called in a transaction. */
  append(items: readonly KeyValue[], pageBytes: number): void {
    const [first] = items;
    if (first === undefined) return;

    const last = this.pageAt(first[0]);
    const kept = [...last.scan(last.from, last.until)];
    const lastKey = kept.at(-1)?.[0] ?? "";
    invariant(last.until === AFTER_KEYS && lastKey < first[0], "a chunk overlaps the map");

    const pages = paginate(last.from, last.until, [...kept, ...items], pageBytes);
    this.replace([last], pages);
  }

  /** The size of the pages that overlap a range, and of the blobs inside it. It reads at most two pages. */
  bytesAround({ from, until }: KeyRange): { readonly pages: number; readonly blobs: number } {
    const query = `SELECT total(bytes) AS pages, total(blob_bytes) AS blobs
      FROM (SELECT length(data) AS bytes, blob_bytes FROM pages
      WHERE start >= (SELECT max(start) FROM pages WHERE start <= ?) AND start < ?
      LIMIT ${MEASURED_PAGES_MAX})`;
    const { pages, blobs } = this.#sql.exec<{ pages: number; blobs: number }>(query, from, until).one();
    if (blobs === 0) return { pages, blobs };

    // Suppose that a few small records are trimmed, next to another log's blobs. That is no large deletion.
    const before = this.pageAt(from).blobBytes("", from);
    const last = until < AFTER_KEYS ? this.pageAt(until) : null;
    const after = last !== null && last.from < until ? last.blobBytes(until) : 0;
    return { pages, blobs: Math.max(0, blobs - before - after) };
  }

  /**
   * Verifies a page on the disk, and returns it. `seed` chooses where to begin. It goes backwards, so
   * that even the first call can find a lost page.
   */
  scrub(seed: number): MapPage {
    const query =
      "SELECT start FROM pages WHERE rowid > ? % (SELECT max(rowid) FROM pages) ORDER BY rowid LIMIT 1";
    const previousStart = this.#scrubbedFrom ?? queryFirstValue<string>(this.#sql, query, seed);
    // The first page starts at "". From there, the scrubber wraps around to the last page.
    const end = previousStart || AFTER_KEYS;

    const page = this.#readUncached("<", end);
    const { from, until } = page;
    if (until < end) throw damageError("a page is missing");

    this.#scrubbedFrom = from;
    return page;
  }

  /** Runs reads that must see the disk. They push no page out of the cache. */
  pastCache<T>(read: () => T): T {
    this.#usesCache = false;
    try {
      return read();
    } finally {
      this.#usesCache = true;
    }
  }

  /** The row of the page with the first key at or after a place, if there is one. */
  rowAfter(place: string): number | null {
    const query = "SELECT rowid FROM pages WHERE start <= ? ORDER BY start DESC LIMIT 1";
    const [first] = this.scan(place, AFTER_KEYS);
    return first === undefined ? null : queryFirstValue<number>(this.#sql, query, first[0]);
  }

  /** Where the page in a row begins, or null if that row is gone. */
  startOfRow(row: number): string | null {
    return queryFirstValue<string>(this.#sql, "SELECT start FROM pages WHERE rowid = ?", row);
  }

  #read(comparison: "<" | "<=", key: string): MapPage {
    const page = this.#readUncached(comparison, key);
    if (this.#usesCache) this.#cache(page);
    return page;
  }

  /** Reads the last page that starts before a key (`<`), or at the latest with it (`<=`). */
  #readUncached(comparison: "<" | "<=", key: string): MapPage {
    const query = `SELECT rowid, start, data FROM pages
      WHERE start ${comparison} ? ORDER BY start DESC LIMIT 1`;
    const [row] = this.#sql.exec<{ rowid: number; start: SqlValue; data: SqlValue }>(query, key).toArray();

    const suspect = row && ({ table: "pages", rowid: row.rowid } as const);
    const page = new MapPage(readChecked(pageCodec, row?.data, "a page", suspect));
    if (page.from !== row?.start) throw damageError("a page is in the wrong row");
    return page;
  }

  #cache(page: MapPage): void {
    const cached = this.#cached;
    this.#evict(page.from);
    cached.use((tree) => tree.set(page.from, page));
    this.#memory.cache(page, page.memoryBytes, () => cached.use((tree) => tree.delete(page.from)));
  }

  #evict(from: string): void {
    const page = this.#cached.use((tree) => tree.get(from));
    if (page === undefined) return;
    this.#cached.use((tree) => tree.delete(from));
    this.#memory.release(page);
  }
}

const rowOf = ({ stored }: MapPage): Uint8Array => encodeWithChecksum(pageCodec, stored);

function insert(sql: Sql, page: MapPage): void {
  sql.exec("INSERT INTO pages VALUES (?, ?, ?)", page.from, page.blobBytes(), rowOf(page));
}

function update(sql: Sql, page: MapPage): void {
  const query = "UPDATE pages SET blob_bytes = ?, data = ? WHERE start = ?";
  sql.exec(query, page.blobBytes(), rowOf(page), page.from);
}
