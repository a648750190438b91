/**
 * A durable ordered map. Changes collect in memory, and a checkpoint writes them to pages in small steps.
 * What a crash loses, the caller applies again from its log: see `engine.ts`.
 *
 * A checkpoint takes the changes so far, and later ones collect on top of them. So it ends under any load,
 * and a range that it deletes can't take a later key with it. A read goes down through these layers until one
 * knows the key:
 *
 * ```text
 * #recent              changes since the last checkpoint began     map/memtable.ts
 * #checkpoint.changes  frozen changes, while a checkpoint runs     map/memtable.ts
 * #deferred            deleted ranges that the pages still have    deferred-ranges.ts
 * #pages               the rows in SQLite                          page-table.ts
 * ```
 *
 * Invariant: a page's start is a prefix of its first key. Suppose that a customer's name is in a key, and is
 * erased. No bound may keep that name.
 */

import type { KeyRange, MapChange } from "../base/map-change.ts";
import { listCodec, toNatural, toRaftIndex, toText, tuple } from "../base/packed.ts";
import type { StoreOptions } from "../base/store-options.ts";
import { type Index, invariant, toIndex } from "../raft/types.ts";
import { BlobScrubber } from "./blob-scrubber.ts";
import type { Blobs } from "./blobs.ts";
import { encodeWithChecksum, readSingleRow } from "./checksums.ts";
import type { Database, Sql } from "./database.ts";
import { DEFERRED_RANGES_MAX, DeferredRanges } from "./deferred-ranges.ts";
import { AFTER_KEYS, type BlobReference, type KeyValue, type MapView } from "./map/keys.ts";
import { Memtable } from "./map/memtable.ts";
import type { StoreMemory } from "./memory.ts";
import { paginate, SMALL_PAGE_FRACTION } from "./page-cuts.ts";
import { PageMerge, type PageUpdate } from "./page-merge.ts";
import { PageTable, type SnapshotTarget } from "./page-table.ts";
import type { RowCounter } from "./row-counter.ts";

/**
 * How far the pages have come. They have all changes up to `complete`, some up to `begun`, and none after.
 */
export interface CheckpointIndexes {
  readonly complete: Index;
  readonly begun: Index;
}

interface CheckpointRow extends CheckpointIndexes {
  /** See `RowCounter`. */
  readonly rowsWritten: number;
  /** See `DeferredRanges`. */
  readonly deferred: readonly KeyRange[];
}

export const indexesCodec = tuple<CheckpointRow>({
  complete: toRaftIndex,
  begun: toRaftIndex,
  rowsWritten: toNatural,
  deferred: listCodec(tuple<KeyRange>({ from: toText, until: toText })),
});

/** Throws `StorageError`. */
export const readCheckpoint = (sql: Sql): CheckpointRow =>
  readSingleRow(sql, "checkpoint", indexesCodec, "the checkpoint");

/**
 * The most separate stretches of pages that one step rewrites. Scattered pages take the longest for their
 * size, and a step can end between them for free. A smaller `stepBytes` would shorten steps too. But it would
 * also interrupt a series of new pages, and each interruption writes one page twice.
 */
const STEP_REWRITES = 6;

/** A range that overlaps at most this many pages' worth of bytes may be tiny: the rest are its neighbors. */
const FEW_PAGES = 3;

/** A running checkpoint: the frozen changes, and the first one that it has not written yet. */
interface Checkpoint extends PageUpdate {
  readonly changes: Memtable<BlobReference>;
  next: string;
}

/** How far a part of a step has got, and how many bytes it has read, written or deleted. */
interface Progress {
  readonly reached: string;
  readonly bytes: number;
}

/** The blobs, which the map shares with the log. */
interface SharedBlobs {
  readonly blobs: Blobs;
  readonly log: { readonly firstBlobId: number };
}

export class OrderedMap implements MapView {
  readonly #database: Pick<Database, "sql" | "transactionSync">;
  readonly #options: StoreOptions;
  readonly #pages: PageTable;
  readonly #counter: RowCounter;
  readonly #deferred: DeferredRanges;
  readonly #blobs: Blobs;
  /** `#recent`, with values in place of references to blobs. */
  readonly #resolved: MapView;
  readonly #log: SharedBlobs["log"];
  readonly #scrubber: BlobScrubber<KeyValue<BlobReference>>;
  #recent: Memtable<BlobReference>;
  #checkpoint: Checkpoint | null = null;
  #indexes: CheckpointIndexes;

  /** Opens the map. Before any read, apply the changes after `indexes.complete` up to `indexes.begun`. */
  constructor(
    database: Pick<Database, "sql" | "transactionSync">,
    memory: StoreMemory,
    options: StoreOptions,
    counter: RowCounter,
    { blobs, log }: SharedBlobs,
  ) {
    this.#blobs = blobs;
    this.#resolved = blobs.resolving(() => this.#recent);
    this.#scrubber = new BlobScrubber(blobs, {
      next: (seed) => this.#pages.scrub(seed),
      idOf: ([key]) => this.#blobIdAt(key),
    });
    this.#log = log;
    this.#database = database;
    this.#options = options;
    this.#pages = new PageTable(database.sql, memory);

    const { rowsWritten, deferred, ...indexes } = readCheckpoint(database.sql);
    this.#deferred = new DeferredRanges(this.#pages, deferred);
    this.#recent = new Memtable(this.#deferred);
    this.#indexes = indexes;
    this.#counter = counter;
    counter.load(rowsWritten);
  }

  static create(sql: Sql): void {
    const none = { complete: toIndex(0), begun: toIndex(0), rowsWritten: 0, deferred: [] };
    PageTable.create(sql);
    sql.exec("CREATE TABLE IF NOT EXISTS checkpoint (data BLOB)");
    sql.exec("INSERT INTO checkpoint VALUES (?)", encodeWithChecksum(indexesCodec, none));
  }

  get indexes(): CheckpointIndexes {
    return this.#indexes;
  }

  /** The memory that the changes since the start of the last checkpoint take. */
  get recentBytes(): number {
    return this.#recent.bytes;
  }

  /** `recentBytes`, plus the buffers of their checkpoint. */
  get recentPeakBytes(): number {
    return this.#recent.peakBytes;
  }

  /** `recentBytes`, plus the changes of a running checkpoint. They will take less than this in the pages. */
  get unwrittenBytes(): number {
    return this.#recent.bytes + (this.#checkpoint?.changes.bytes ?? 0);
  }

  get isCheckpointing(): boolean {
    return this.#checkpoint !== null;
  }

  /** Whether `sweep` has work. */
  get isSweeping(): boolean {
    return this.#deferred.ranges.length > 0;
  }

  get(key: string): Uint8Array | null {
    return this.#resolved.get(key);
  }

  scan(from: string, until: string): Iterable<KeyValue> {
    return this.#resolved.scan(from, until);
  }

  /** Whether a page refers to a blob, even if its key is deleted by now. */
  refersTo(key: string, id: number): boolean {
    return this.#blobIdAt(key) === id;
  }

  /** Sets a key to a blob. The log must keep that blob until a complete checkpoint has this change. */
  putReference(key: string, reference: BlobReference): void {
    this.#recent.putReference(key, reference);
  }

  /** Makes a change in memory. It neither reads nor writes a row. */
  apply(change: MapChange): void {
    this.#recent.apply(change);
  }

  /** Freezes all changes so far, which must be those up to `index`, for `continueCheckpoint` to write. */
  beginCheckpoint(index: Index): void {
    invariant(this.#checkpoint === null && index >= this.#indexes.begun, "a checkpoint can't begin");
    this.#writeIndexes({ ...this.#indexes, begun: index });

    this.#checkpoint = { changes: this.#recent, next: this.#recent.nextChange("") };
    this.#recent = new Memtable(this.#recent);
  }

  /**
   * Writes the next pages, in one transaction. The last step moves `indexes.complete`. `isAwaited` says that
   * requests are waiting for this checkpoint. It then leaves large deleted ranges to `sweep`.
   */
  continueCheckpoint(isAwaited = false): void {
    const checkpoint = this.#checkpoint;
    invariant(checkpoint !== null, "no checkpoint is running");

    const { ranges } = this.#deferred;
    // Each put into a deferred range can cut it in two.
    if (ranges.length >= DEFERRED_RANGES_MAX) {
      this.sweep();
      return;
    }

    const { stepBytes } = this.#options;
    const rewriteBytesMin = Math.ceil(stepBytes / STEP_REWRITES);
    this.#database.transactionSync(() => {
      let room = stepBytes;
      while (room > 0 && checkpoint.next < AFTER_KEYS) {
        const skipped = isAwaited ? this.#defer(checkpoint) : null;
        const { reached, bytes } = skipped ?? this.#rewrite(checkpoint, room);
        checkpoint.next = checkpoint.changes.nextChange(reached);
        room -= Math.max(bytes, rewriteBytesMin);
      }

      // The deferred ranges are only stored at the end. Until then, a restart makes all changes again.
      if (checkpoint.next < AFTER_KEYS) return;
      this.#writeIndexes({ ...this.#indexes, complete: this.#indexes.begun });
      this.#recent.base = this.#deferred;
      this.#checkpoint = null;
    });
  }

  /** Removes the next pages of a deferred range, and returns about how many bytes that took. */
  sweep(): number {
    const [range] = this.#deferred.ranges;
    invariant(range !== undefined, "no range is deferred");

    return this.#database.transactionSync(() => {
      const update = { changes: this.#deferred, next: range.from };
      const { bytes } = this.#rewrite(update, this.#options.stepBytes);
      this.#writeIndexes(this.#indexes);
      return bytes;
    });
  }

  /** The estimated size of a range on the disk, with its blobs. */
  bytesIn(range: KeyRange): number {
    const { pages, blobs } = this.#pages.bytesAround(range);
    const spansManyPages = pages > FEW_PAGES * this.#options.pageBytes;
    return spansManyPages ? blobs + pages : blobs;
  }

  /** Verifies a page or some of its blobs, and returns their size. See `PageTable.scrub`. */
  scrub(seed: number): number {
    return this.#scrubber.scrub(seed, this.#options.pageBytes);
  }

  #blobIdAt(key: string): number | null {
    const value = this.#pages.get(key);
    return value === null || value instanceof Uint8Array ? null : value.id;
  }

  /** The access to the pages that the comparison of replicas needs. */
  get pages(): Pick<PageTable, "pastCache" | "rowAfter" | "startOfRow"> {
    const pages = this.#pages;
    return {
      pastCache: (read) => pages.pastCache(() => this.#blobs.pastCache(read)),
      rowAfter: (place) => pages.rowAfter(place),
      startOfRow: (row) => pages.startOfRow(row),
    };
  }

  get snapshotTarget(): SnapshotTarget {
    const pages = this.#pages;
    return {
      isEmpty: () => pages.isEmpty(),
      append: (items, pageBytes) => pages.append(items, pageBytes),
      // The blobs go first, because the snapshot begins as soon as the pages are gone.
      dropSome: (bytesMax) =>
        this.#blobs.dropSome(this.#log.firstBlobId, bytesMax) || pages.dropSome(bytesMax),
    };
  }

  /** Forgets all changes in memory, because a snapshot with the base `index` has replaced the pages. */
  restartAt(index: Index): void {
    this.#checkpoint = null;
    this.#recent = new Memtable(this.#deferred);
    this.#deferred.remove({ from: "", until: AFTER_KEYS });
    this.#writeIndexes({ ...this.#indexes, complete: index, begun: index });
  }

  #writeIndexes(indexes: CheckpointIndexes): void {
    const row = { ...indexes, rowsWritten: this.#counter.next(), deferred: this.#deferred.ranges };
    this.#database.sql.exec("UPDATE checkpoint SET data = ?", encodeWithChecksum(indexesCodec, row));
    this.#indexes = indexes;
  }

  /** Leaves the next change to `sweep` if it deletes a large range. Otherwise returns null. */
  #defer({ changes, next }: Checkpoint): Progress | null {
    const range = changes.deletedFrom(next);
    const hasRoom = this.#deferred.ranges.length < DEFERRED_RANGES_MAX / 2;
    if (range === null || !hasRoom || this.bytesIn(range) <= this.#options.stepBytes) return null;

    this.#deferred.add(range);
    return { reached: range.until, bytes: 0 };
  }

  /** Rewrites the page of the next change, with any neighbors that it joins. */
  #rewrite(update: PageUpdate, room: number): Progress {
    const { pageBytes, stepBytes } = this.#options;
    const merge = new PageMerge(update, this.#pages.pageAt(update.next), stepBytes);

    // A page that has become small joins the next. This is also how a large range goes: each of its pages
    // comes out empty.
    while (
      merge.hasShrunkBelow(SMALL_PAGE_FRACTION * pageBytes) &&
      merge.oldBytes + merge.releasedBytes < room
    )
      merge.append(this.#pages.pageAfter(merge.last));
    this.#deferred.remove({ from: merge.first.from, until: merge.reached });

    // If the first bound came from a key that is gone, the page before takes over: see the invariant.
    if (merge.hasLostStart) merge.prepend(this.#pages.pageBefore(merge.first));

    const pages = paginate(merge.first.from, merge.last.until, merge.items, pageBytes);
    this.#pages.replace(merge.old, pages);

    // A blob that the log still needs goes later, with its row of the log.
    for (const id of merge.released) if (id < this.#log.firstBlobId) this.#blobs.delete(id);

    const replacedBytes = merge.oldBytes + merge.releasedBytes;
    return { reached: merge.reached, bytes: Math.max(replacedBytes, merge.bytes) };
  }
}
