/**
 * Merges changes into consecutive pages, in memory. `OrderedMap` then cuts the result into new pages.
 *
 * ```text
 * old pages   │ a  b  c │ d  e │
 * changes       delete b and c, put f
 * items         a  d  e  f            the first page has become small, so the second has joined it
 * ```
 */

import type { StoredValue } from "./blobs.ts";
import { AFTER_KEYS, type MapView } from "./map/keys.ts";
import { itemBytes, type MapPage, type PageItem } from "./page.ts";

/** Changes that are being written to the pages, in the order of their keys. */
export interface PageUpdate {
  /** A view with the changes on top of the pages. */
  readonly changes: MapView<StoredValue>;
  /** The key at which the update continues. The changes before it are in the pages. */
  readonly next: string;
}

/** Consecutive pages, and their items after an update. */
export class PageMerge {
  /** The pages to replace, from `first` to `last`. */
  readonly old: MapPage[] = [];
  first: MapPage;
  last: MapPage;
  /** The keys and values of the new pages. */
  items: PageItem[] = [];
  /** The ids of the blobs that the old pages refer to, and the items don't. */
  readonly released: number[] = [];
  releasedBytes = 0;
  /** The size of the old pages. */
  oldBytes = 0;
  /** The size of the items that were merged with the changes. */
  bytes = 0;
  /** The key up to which the items have the changes. Any later items are as in the old pages. */
  reached = "";
  readonly #update: PageUpdate;
  readonly #bytesMax: number;

  constructor(update: PageUpdate, page: MapPage, bytesMax: number) {
    this.#update = update;
    this.#bytesMax = bytesMax;
    this.first = page;
    this.last = page;
    this.append(page);
  }

  /**
   * Whether the next page should join these, because the update has made them smaller than `bytes`. A page
   * that was small before is left alone: its neighbor is a large value, which it can't join.
   */
  hasShrunkBelow(bytes: number): boolean {
    const hasNext = this.reached === this.last.until && this.reached < AFTER_KEYS;
    return hasNext && this.bytes < Math.min(bytes, this.oldBytes);
  }

  /** Whether the first bound came from a key that is gone. */
  get hasLostStart(): boolean {
    const firstKey = this.items[0]?.[0] ?? "";
    return !firstKey.startsWith(this.first.from);
  }

  /** Adds the next page, and merges the changes in its range. */
  append(page: MapPage): void {
    const { changes, next } = this.#update;
    const firstItem = this.items.length;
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
    if (page.stored.blobs.length > 0) this.#release(page, this.items.slice(firstItem));
  }

  /** Notes the blobs that an old page refers to, and its new `items` don't. */
  #release(page: MapPage, items: readonly PageItem[]): void {
    const kept = new Set(items.flatMap(([, value]) => (value instanceof Uint8Array ? [] : value.id)));
    for (const { id, length } of page.stored.blobs) {
      if (kept.has(id)) continue;
      this.released.push(id);
      this.releasedBytes += length;
    }
  }

  /** Adds the previous page. The update has passed it, so its items stay as they are. */
  prepend(page: MapPage): void {
    this.old.unshift(page);
    this.first = page;
    this.oldBytes += page.bytes;
    this.items = [...page.scan(page.from, page.until), ...this.items];
  }
}
