/**
 * Changes in memory, on top of another view of the map.
 *
 * ```text
 * #values        b=9           e=7   f=null
 * #ranges            [ c ──────── f )
 * base      a=1  b=2   c=3     e=5   f=6     g=8
 *
 * a scan    a=1  b=9           e=7           g=8
 * ```
 *
 * Invariants:
 * - Deleted ranges neither overlap nor touch.
 * - A key in `#values` is newer than any range that covers it, because a range removes the keys inside it.
 */

import type { KeyRange, MapChange } from "../../base/map-change.ts";
import { invariant } from "../../raft/types.ts";
import { keyTree } from "./key-tree.ts";
import { AFTER_KEYS, isKey, type KeyValue, type MapView, VALUE_BYTES_MAX } from "./keys.ts";

/** What V8 needs for a key besides its characters and its value: a string, an array, a buffer and a slot. */
const OVERHEAD_BYTES = 240;

/** A checkpoint needs buffers to encode keys and values. With large values, they take this share more. */
export const BUFFER_SHARE = 0.3;

/** A value, or a reference that stands for one. */
interface Sized {
  readonly length: number;
}

const sizeOf = (key: string, value: Sized | null): number =>
  OVERHEAD_BYTES + key.length + (value?.length ?? 0);

/** V8 keeps a shorter array without a buffer, until somebody asks for one. */
const INLINE_BYTES_MAX = 64;

/** Copies a value out of a larger message, which it would otherwise keep in memory. */
const inOwnBuffer = (value: Uint8Array): Uint8Array =>
  value.length > INLINE_BYTES_MAX && value.length === value.buffer.byteLength ? value : new Uint8Array(value);

export class Memtable<Reference extends Sized = never> implements MapView<Uint8Array | Reference> {
  /** The view below. It may be replaced by one with the same contents. */
  base: MapView<Uint8Array | Reference>;
  /** The changes of single keys. Null hides a key of the base. */
  readonly #values = keyTree<Uint8Array | Reference | null>();
  /** The start of each deleted range, by its end. */
  readonly #ranges = keyTree<string>();
  #bytes = 0;

  constructor(base: NoInfer<MapView<Uint8Array | Reference>>) {
    this.base = base;
  }

  /**
   * About how much memory the changes take. A reference counts like its value. Otherwise nothing would slow
   * down a writer of large values who outruns the checkpoints.
   */
  get bytes(): number {
    return this.#bytes;
  }

  /** `bytes`, plus the memory that a checkpoint needs to write the changes. */
  get peakBytes(): number {
    const overheadBytes = OVERHEAD_BYTES * (this.#values.size + this.#ranges.size);
    return this.#bytes + Math.ceil(BUFFER_SHARE * (this.#bytes - overheadBytes));
  }

  apply(change: MapChange): void {
    if (change.kind === "delete-range") this.#deleteRange(change.from, change.until);
    else this.#set(change.key, change.kind === "put" ? inOwnBuffer(change.value) : null);
  }

  putReference(key: string, reference: Reference): void {
    this.#set(key, reference);
  }

  #set(key: string, value: Uint8Array | Reference | null): void {
    invariant(isKey(key) && (value?.length ?? 0) <= VALUE_BYTES_MAX, "a key or its value can't be stored");

    const old = this.#values.get(key);
    const oldBytes = old === undefined ? 0 : sizeOf(key, old);
    this.#bytes += sizeOf(key, value) - oldBytes;
    this.#values.set(key, value);
  }

  #deleteRange(from: string, until: string): void {
    if (from >= until) return;

    this.#values.editRange(from, until, false, (key, value) => {
      this.#bytes -= sizeOf(key, value);
      return { delete: true };
    });

    // The new range absorbs all that it overlaps or touches.
    const merged = { from, until };
    for (;;) {
      const [end, start] = this.#ranges.getPairOrNextHigher(from) ?? [];
      if (end === undefined || start === undefined || start > until) break;
      this.#ranges.delete(end);
      this.#bytes -= sizeOf(end, start);
      if (start < merged.from) merged.from = start;
      if (end > merged.until) merged.until = end;
    }

    this.#ranges.set(merged.until, merged.from);
    this.#bytes += sizeOf(merged.until, merged.from);
  }

  /** The first deleted range that ends after a key. If there is none, an empty one after all keys. */
  #rangeAfter(key: string): { readonly from: string; readonly until: string } {
    const [until, from] = this.#ranges.nextHigherPair(key) ?? [AFTER_KEYS, AFTER_KEYS];
    return { from, until };
  }

  /** The first place at or after `from` that has a change, or `AFTER_KEYS`. */
  nextChange(from: string): string {
    const range = this.#rangeAfter(from);
    if (range.from <= from) return from;
    const [key] = this.#values.getPairOrNextHigher(from) ?? [AFTER_KEYS];
    return key < range.from ? key : range.from;
  }

  /** The deleted range from `from` on, up to the next change of a single key. Null if there is none. */
  deletedFrom(from: string): KeyRange | null {
    const range = this.#rangeAfter(from);
    const [key] = this.#values.getPairOrNextHigher(from) ?? [AFTER_KEYS];
    const isDeleted = range.from <= from && from < key;
    return isDeleted ? { from, until: key < range.until ? key : range.until } : null;
  }

  get(key: string): Uint8Array | Reference | null {
    const value = this.#values.get(key);
    if (value !== undefined) return value;

    const isDeleted = this.#rangeAfter(key).from <= key;
    return isDeleted ? null : this.base.get(key);
  }

  /**
   * Merges the changes with the base. It jumps over a deleted range, so the pages of a deleted log cost
   * nothing while they wait to go.
   */
  *scan(from: string, until: string): Generator<KeyValue<Uint8Array | Reference>> {
    const changes = this.#values.entries(from);
    let change: [string, Uint8Array | Reference | null] | undefined = changes.next().value;

    // Each round scans the base up to the next deleted range, and then yields the newer keys in that range.
    for (let at = from; at < until && at < AFTER_KEYS; ) {
      const deleted = this.#rangeAfter(at);
      const visibleUntil = deleted.from < until ? deleted.from : until;
      for (const item of this.base.scan(at, visibleUntil)) {
        for (; change !== undefined && change[0] < item[0]; change = changes.next().value)
          if (change[1] !== null) yield [change[0], change[1]];
        if (change?.[0] !== item[0]) yield item;
      }
      at = deleted.until;
      for (; change !== undefined && change[0] < at && change[0] < until; change = changes.next().value)
        if (change[1] !== null) yield [change[0], change[1]];
    }
  }
}
