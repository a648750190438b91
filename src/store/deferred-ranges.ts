/**
 * The pages, without the ranges that are deleted but not yet swept out of them (decision 59).
 *
 * Suppose that a log of a gigabyte is deleted. Its pages take many seconds to go. Meanwhile new changes fill
 * the memory, and all requests wait for the next checkpoint. So the running one only stores the range.
 */

import { deleteRange, type KeyRange } from "../base/map-change.ts";
import type { StoredValue } from "./blobs.ts";
import type { BlobReference, KeyValue, MapView } from "./map/keys.ts";
import { Memtable } from "./map/memtable.ts";

/** The most deferred ranges. They share one row, and each may have two keys of 2 kB. */
export const DEFERRED_RANGES_MAX = 256;

export class DeferredRanges implements MapView<StoredValue> {
  readonly #pages: MapView<StoredValue>;
  #ranges: readonly KeyRange[] = [];
  #view: MapView<StoredValue>;

  constructor(pages: MapView<StoredValue>, ranges: readonly KeyRange[]) {
    this.#pages = pages;
    this.#view = pages;
    this.#set(ranges);
  }

  /** The deferred ranges, oldest first. No two overlap. Each change makes a new list. */
  get ranges(): readonly KeyRange[] {
    return this.#ranges;
  }

  get(key: string): StoredValue | null {
    return this.#view.get(key);
  }

  scan(from: string, until: string): Iterable<KeyValue<StoredValue>> {
    return this.#view.scan(from, until);
  }

  /** Hides what the pages have in a range. */
  add(range: KeyRange): void {
    this.remove(range);
    this.#set([...this.#ranges, range]);
  }

  /** Shows what the pages have in a range again, because it was rewritten. */
  remove({ from, until }: KeyRange): void {
    const overlaps = (range: KeyRange): boolean => range.from < until && from < range.until;
    if (!this.#ranges.some(overlaps)) return;

    const parts = this.#ranges.flatMap((range) => {
      if (!overlaps(range)) return range;
      const before = { ...range, until: from };
      const after = { ...range, from: until };
      return [before, after];
    });
    this.#set(parts.filter((part) => part.from < part.until));
  }

  #set(ranges: readonly KeyRange[]): void {
    const view = new Memtable<BlobReference>(this.#pages);
    for (const range of ranges) view.apply(deleteRange(range));
    this.#ranges = ranges;
    this.#view = ranges.length === 0 ? this.#pages : view;
  }
}
