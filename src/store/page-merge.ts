import type { StoredValue } from "./blobs.ts";
import { AFTER_KEYS, type MapView } from "./map/keys.ts";
import { itemBytes, type MapPage, type PageItem } from "./page.ts";

/** What the pages should have, and how far they have it. */
export interface PageUpdate {
  /** A view with the changes on top of the pages. */
  readonly changes: MapView<StoredValue>;
  /** The changes before this place are in the pages. */
  readonly next: string;
}

/** Consecutive pages, and their items after an update. */
export class PageMerge {
  readonly old: MapPage[] = [];
  first: MapPage;
  last: MapPage;
  items: PageItem[] = [];
  /** The ids of the blobs that the old pages refer to, and the items don't. */
  readonly released: number[] = [];
  releasedBytes = 0;
  oldBytes = 0;
  bytes = 0;
  /** The items have the changes before this place. */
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

  #release(page: MapPage, items: readonly PageItem[]): void {
    const kept = new Set(items.flatMap(([, value]) => (value instanceof Uint8Array ? [] : value.id)));
    for (const { id, length } of page.stored.blobs) {
      if (kept.has(id)) continue;
      this.released.push(id);
      this.releasedBytes += length;
    }
  }

  /** The update has passed this page, so its items stay as they are. */
  prepend(page: MapPage): void {
    this.old.unshift(page);
    this.first = page;
    this.oldBytes += page.bytes;
    this.items = [...page.scan(page.from, page.until), ...this.items];
  }
}
