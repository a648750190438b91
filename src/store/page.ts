/**
 * A page of the map has all keys of one range, and is one row. A read decodes only its keys, and finds a
 * value by its offset. This page has `ant` = "xy", `bee` = a blob, and `cat` = "z":
 *
 * ```text
 * from    "a"
 * until   "d"
 * keys    ant \n bee \n cat
 * ends    │ 2 │ 2 │ 3 │            four bytes each, big-endian
 * values  x y z
 * blobs   [[at 1, id, length]]
 * ```
 */

import { ByteWriter, concat, dataViewOf } from "../base/bytes.ts";
import { listCodec, toBytes, toNatural, toText, tuple } from "../base/packed.ts";
import type { StoredValue } from "./blobs.ts";
import type { BlobReference, KeyValue, MapView } from "./map/keys.ts";

export type PageItem = KeyValue<StoredValue>;

interface PageBlob extends BlobReference {
  /** Which of the page's keys it belongs to, counted from 0. */
  readonly at: number;
}

/** The stored form. Its checksum covers both bounds, so a page proves that a key between them is absent. */
export interface StoredPage {
  readonly from: string;
  readonly until: string;
  /** The keys in order, with a line feed between each two. */
  readonly keys: Uint8Array;
  /** Where each value ends in `values`, in four bytes. */
  readonly ends: Uint8Array;
  readonly values: Uint8Array;
  /** The values that are in blobs. They are empty in `values`. */
  readonly blobs: readonly PageBlob[];
}

export const pageCodec = tuple<StoredPage>({
  from: toText,
  until: toText,
  keys: toBytes,
  ends: toBytes,
  values: toBytes,
  blobs: listCodec(tuple<PageBlob>({ at: toNatural, id: toNatural, length: toNatural })),
});

const END_BYTES = 4;
const REFERENCE_BYTES = 16;
const BLOB_SHARE = 1 / 128;

/** What V8 needs for a page's objects, and for each key besides its characters. */
const PAGE_OVERHEAD_BYTES = 1_000;
const KEY_OVERHEAD_BYTES = 40;

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/**
 * A reference counts as a share of its blob, so a page of 32 KiB refers to at most 4 MiB. Otherwise the step
 * that drops one page might have to delete a gigabyte.
 */
const referenceBytes = ({ length }: BlobReference): number =>
  REFERENCE_BYTES + Math.floor(length * BLOB_SHARE);

/** What a key and its value add to a page. */
export const itemBytes = ([key, value]: PageItem): number =>
  key.length + 1 + END_BYTES + (value instanceof Uint8Array ? value.length : referenceBytes(value));

/** A decoded page, which never changes. Its reads only answer for the keys between its bounds. */
export class MapPage implements MapView<StoredValue> {
  readonly stored: StoredPage;
  readonly from: string;
  readonly until: string;
  readonly #keys: readonly string[];
  readonly #ends: DataView;
  readonly #blobs: ReadonlyMap<number, BlobReference>;

  constructor(stored: StoredPage) {
    this.stored = stored;
    this.from = stored.from;
    this.until = stored.until;
    this.#keys = stored.keys.length === 0 ? [] : decoder.decode(stored.keys).split("\n");
    this.#ends = dataViewOf(stored.ends);
    this.#blobs = new Map(stored.blobs.map((blob) => [blob.at, blob]));
  }

  /** Builds a page from sorted items. */
  static of(from: string, until: string, items: readonly PageItem[]): MapPage {
    const ends = new ByteWriter(END_BYTES * items.length);
    const inline: Uint8Array[] = [];
    const blobs: PageBlob[] = [];
    let end = 0;
    for (const [, value] of items) {
      if (value instanceof Uint8Array) {
        inline.push(value);
        end += value.length;
      } else blobs.push({ at: inline.length + blobs.length, id: value.id, length: value.length });
      ends.number(end, END_BYTES);
    }

    const keys = encoder.encode(items.map(([key]) => key).join("\n"));
    return new MapPage({
      from: detached(from),
      until: detached(until),
      keys,
      ends: ends.finish(),
      values: joined(inline),
      blobs,
    });
  }

  /** The sum of `itemBytes`. */
  get bytes(): number {
    const { keys, ends, values, blobs } = this.stored;
    const references = blobs.reduce((sum, blob) => sum + referenceBytes(blob), 0);
    return keys.length === 0 ? 0 : keys.length + 1 + ends.length + values.length + references;
  }

  /** The keys whose values are in blobs. */
  get references(): readonly KeyValue<BlobReference>[] {
    return this.stored.blobs.map((blob) => [this.#keys[blob.at] ?? "", blob]);
  }

  /** The size of the blobs of the keys in a range. */
  blobBytes(from = this.from, until = this.until): number {
    const inRange = this.references.filter(([key]) => from <= key && key < until);
    return inRange.reduce((sum, [, blob]) => sum + blob.length, 0);
  }

  get memoryBytes(): number {
    const decodedKeyBytes = this.stored.keys.length + KEY_OVERHEAD_BYTES * this.#keys.length;
    return PAGE_OVERHEAD_BYTES + this.bytes + decodedKeyBytes;
  }

  equals({ stored: other }: MapPage): boolean {
    const { from, until, keys, ends, values, blobs } = this.stored;
    if (from !== other.from || until !== other.until || blobs.length !== other.blobs.length) return false;
    if (other.blobs.some(({ at, id }) => this.#blobs.get(at)?.id !== id)) return false;
    return areEqual(values, other.values) && areEqual(keys, other.keys) && areEqual(ends, other.ends);
  }

  get(key: string): StoredValue | null {
    const at = this.#firstFrom(key);
    return this.#keys[at] === key ? this.#value(at) : null;
  }

  *scan(from: string, until: string): Generator<PageItem> {
    const end = this.#firstFrom(until);
    for (let at = this.#firstFrom(from); at < end; at += 1) yield [this.#keys[at] ?? "", this.#value(at)];
  }

  #value(at: number): StoredValue {
    const blob = this.#blobs.get(at);
    if (blob !== undefined) return blob;

    const start = at === 0 ? 0 : this.#ends.getUint32(END_BYTES * (at - 1));
    const end = this.#ends.getUint32(END_BYTES * at);
    return this.stored.values.subarray(start, end);
  }

  /** The position of the first key at or after `key`, by binary search. */
  #firstFrom(key: string): number {
    let low = 0;
    let high = this.#keys.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#keys[middle] ?? "") < key) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** Concatenates values. A lone value, which may be large, is only copied if it is part of a larger buffer. */
function joined(values: readonly Uint8Array[]): Uint8Array {
  const [first] = values;
  return values.length === 1 && first !== undefined && first.length === first.buffer.byteLength
    ? first
    : concat(values);
}

/** Copies a string. In V8, a substring keeps the whole alive, which here is all keys of an older page. */
const detached = (text: string): string => decoder.decode(encoder.encode(text));

function areEqual(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false;
  for (let at = 0; at < a.length; at += 1) if (a[at] !== b[at]) return false;
  return true;
}
