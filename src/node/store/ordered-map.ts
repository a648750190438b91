/**
 * A durable ordered map. Changes collect in memory, and a checkpoint writes them to pages in small steps.
 * What a crash loses, the caller applies again from its log: see `store.ts`.
 *
 * A checkpoint takes the changes so far, and later ones collect on top of them. So it ends under any load,
 * and a range that it deletes can't take a later key with it.
 *
 * Invariant: a page's start is a prefix of its first key. Suppose that a customer's name is in a key, and is
 * erased. No bound may keep that name.
 */

import type { KeyRange, MapChange } from "../../core/log/map-change.ts";
import { toNatural, toRaftIndex, tuple } from "../../core/log/packed.ts";
import { AFTER_KEYS, type KeyValue, type MapView } from "../../core/map/keys.ts";
import { Memtable } from "../../core/map/memtable.ts";
import { type Index, invariant, toIndex } from "../../core/raft/types.ts";
import type { StoreOptions } from "../../core/store-options.ts";
import { readSingleRow, withChecksum } from "./checksums.ts";
import type { Database, Sql } from "./database.ts";
import type { StoreMemory } from "./memory.ts";
import { itemBytes, type MapPage, paginate, SMALL_SHARE } from "./page.ts";
import { type CopyTarget, PageTable } from "./page-table.ts";
import type { RowCounter } from "./row-counter.ts";

/** The pages have all changes up to `complete`, some up to `begun`, and no later one. */
export interface CheckpointIndexes {
  readonly complete: Index;
  readonly begun: Index;
}

interface CheckpointRow extends CheckpointIndexes {
  /** See `RowCounter`. */
  readonly rowsWritten: number;
}

const indexesCodec = tuple<CheckpointRow>({
  complete: toRaftIndex,
  begun: toRaftIndex,
  rowsWritten: toNatural,
});

/** Throws `StorageError`. */
export const readCheckpoint = (sql: Sql): CheckpointRow =>
  readSingleRow(sql, "checkpoint", indexesCodec, "the checkpoint");

/**
 * The most places that one step rewrites. Scattered pages take the longest for their bytes, and a step can
 * end between them for free. A smaller `stepBytes` would also cut runs of new pages, at a row for each cut.
 */
const STEP_REWRITES = 6;

interface Checkpoint {
  readonly changes: Memtable;
  /** The changes before this place are in the pages. */
  next: string;
}

export class OrderedMap implements MapView {
  readonly #database: Pick<Database, "sql" | "transactionSync">;
  readonly #options: StoreOptions;
  readonly #pages: PageTable;
  readonly #counter: RowCounter;
  #recent: Memtable;
  #checkpoint: Checkpoint | null = null;
  #indexes: CheckpointIndexes;

  /** The caller must apply the changes after `indexes.complete` up to `indexes.begun` before any read. */
  constructor(
    database: Pick<Database, "sql" | "transactionSync">,
    memory: StoreMemory,
    options: StoreOptions,
    counter: RowCounter,
  ) {
    this.#database = database;
    this.#options = options;
    this.#pages = new PageTable(database.sql, memory);
    this.#recent = new Memtable(this.#pages);
    const { rowsWritten, ...indexes } = readCheckpoint(database.sql);
    this.#indexes = indexes;
    this.#counter = counter;
    counter.load(rowsWritten);
  }

  static create(sql: Sql): void {
    const none = { complete: toIndex(0), begun: toIndex(0), rowsWritten: 0 };
    PageTable.create(sql);
    sql.exec("CREATE TABLE IF NOT EXISTS checkpoint (data BLOB)");
    sql.exec("INSERT INTO checkpoint VALUES (?)", withChecksum(indexesCodec, none));
  }

  get indexes(): CheckpointIndexes {
    return this.#indexes;
  }

  /** The memory of the changes that no checkpoint has taken yet. */
  get recentBytes(): number {
    return this.#recent.bytes;
  }

  /** The same, with those of a running checkpoint. A change takes more in memory than in a page. */
  get unwrittenBytes(): number {
    return this.#recent.bytes + (this.#checkpoint?.changes.bytes ?? 0);
  }

  get isCheckpointing(): boolean {
    return this.#checkpoint !== null;
  }

  get(key: string): Uint8Array | null {
    return this.#recent.get(key);
  }

  scan(from: string, until: string): Iterable<KeyValue> {
    return this.#recent.scan(from, until);
  }

  /** Reads nothing and writes nothing. */
  apply(change: MapChange): void {
    this.#recent.apply(change);
  }

  /** Takes all changes so far, which must be those up to `index`. */
  beginCheckpoint(index: Index): void {
    invariant(this.#checkpoint === null && index >= this.#indexes.begun, "a checkpoint can't begin");
    this.#writeIndexes({ ...this.#indexes, begun: index });
    this.#checkpoint = { changes: this.#recent, next: this.#recent.nextChange("") };
    this.#recent = new Memtable(this.#recent);
  }

  /** Writes the next pages, in one transaction. The last step moves `indexes.complete`. */
  continueCheckpoint(): void {
    const checkpoint = this.#checkpoint;
    invariant(checkpoint !== null, "no checkpoint is running");
    this.#database.transactionSync(() => {
      let room = this.#options.stepBytes;
      while (room > 0 && checkpoint.next < AFTER_KEYS) room -= this.#rewrite(checkpoint, room);
      if (checkpoint.next < AFTER_KEYS) return;
      this.#writeIndexes({ ...this.#indexes, complete: this.#indexes.begun });
      this.#recent.base = this.#pages;
      this.#checkpoint = null;
    });
  }

  /** About how much the pages have of a range. A few pages count as nothing: they may have other keys. */
  bytesIn(range: KeyRange): number {
    const bytes = this.#pages.bytesAround(range);
    return bytes > 3 * this.#options.pageBytes ? bytes : 0;
  }

  /** See `PageTable.scrub`. */
  scrub(seed: number): number {
    return this.#pages.scrub(seed);
  }

  get pages(): Pick<PageTable, "pastCache" | "rowAfter" | "startOfRow"> {
    return this.#pages;
  }

  get copyTarget(): CopyTarget {
    return this.#pages;
  }

  /** Forgets all changes in memory, because a copy has replaced the pages. They have all up to `index`. */
  restartAt(index: Index): void {
    this.#checkpoint = null;
    this.#recent = new Memtable(this.#pages);
    this.#writeIndexes({ ...this.#indexes, complete: index, begun: index });
  }

  #writeIndexes(indexes: CheckpointIndexes): void {
    const row = { ...indexes, rowsWritten: this.#counter.next() };
    this.#database.sql.exec("UPDATE checkpoint SET data = ?", withChecksum(indexesCodec, row));
    this.#indexes = indexes;
  }

  /** Rewrites the page of the next change, with any neighbors that it joins. Returns the room it took. */
  #rewrite(checkpoint: Checkpoint, room: number): number {
    const { pageBytes, stepBytes } = this.#options;
    const merge = new PageMerge(checkpoint, this.#pages.pageAt(checkpoint.next), stepBytes);
    // This is also how a large range goes: its pages come out empty, and each joins the next.
    while (merge.hasShrunkBelow(SMALL_SHARE * pageBytes) && merge.oldBytes < room)
      merge.append(this.#pages.pageAfter(merge.last));
    if (merge.hasLostStart) merge.prepend(this.#pages.pageBefore(merge.first));
    this.#pages.replace(merge.old, paginate(merge.first.from, merge.last.until, merge.items, pageBytes));
    checkpoint.next = checkpoint.changes.nextChange(merge.reached);
    return Math.max(merge.oldBytes, merge.bytes, Math.ceil(stepBytes / STEP_REWRITES));
  }
}

/** Consecutive pages, and their items after a checkpoint's changes. */
class PageMerge {
  readonly old: MapPage[] = [];
  first: MapPage;
  last: MapPage;
  items: KeyValue[] = [];
  oldBytes = 0;
  bytes = 0;
  /** The items have the changes before this place. */
  reached = "";
  readonly #checkpoint: Checkpoint;
  readonly #bytesMax: number;

  constructor(checkpoint: Checkpoint, page: MapPage, bytesMax: number) {
    this.#checkpoint = checkpoint;
    this.#bytesMax = bytesMax;
    this.first = page;
    this.last = page;
    this.append(page);
  }

  /** Whether the next page should join these. One that was small before has a large value as its neighbor. */
  hasShrunkBelow(bytes: number): boolean {
    const hasNext = this.reached === this.last.until && this.reached < AFTER_KEYS;
    return hasNext && this.bytes < Math.min(bytes, this.oldBytes);
  }

  /** Whether the first bound came from a key that is gone. */
  get hasLostStart(): boolean {
    return !(this.items[0]?.[0] ?? "").startsWith(this.first.from);
  }

  append(page: MapPage): void {
    const { changes, next } = this.#checkpoint;
    this.old.push(page);
    this.last = page;
    this.oldBytes += page.bytes;
    this.reached = page.until;
    // The changes lie on top of the pages, so this yields the page's old items too.
    for (const item of changes.scan(page.from, page.until)) {
      // All changes may be in one page's range, as when one log is busy. The rest waits for the next step.
      if (this.bytes >= this.#bytesMax && item[0] > next) {
        this.reached = item[0];
        break;
      }
      this.items.push(item);
      this.bytes += itemBytes(item);
    }
    for (const item of page.scan(this.reached, page.until)) this.items.push(item);
  }

  /** The checkpoint has passed this page, so it has no changes left. */
  prepend(page: MapPage): void {
    this.old.unshift(page);
    this.first = page;
    this.oldBytes += page.bytes;
    this.items = [...page.scan(page.from, page.until), ...this.items];
  }
}
