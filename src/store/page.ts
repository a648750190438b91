/** A page has all keys of one range, and is one row. This file has its format, and says where pages end. */

import { ByteWriter, concat, viewOf } from "../base/bytes.ts";
import { listOf, toBytes, toNatural, toText, tuple } from "../base/packed.ts";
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
  blobs: listOf(tuple<PageBlob>({ at: toNatural, id: toNatural, length: toNatural })),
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

/** Immutable. Its reads only answer for the keys between its bounds. */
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
    this.#ends = viewOf(stored.ends);
    this.#blobs = new Map(stored.blobs.map((blob) => [blob.at, blob]));
  }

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
    return this.references.reduce(
      (sum, [key, { length }]) => (from <= key && key < until ? sum + length : sum),
      0,
    );
  }

  get memoryBytes(): number {
    return (
      PAGE_OVERHEAD_BYTES + this.bytes + this.stored.keys.length + KEY_OVERHEAD_BYTES * this.#keys.length
    );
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
    return this.stored.values.subarray(start, this.#ends.getUint32(END_BYTES * at));
  }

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

/** A large value is alone in its page. It needs no copy, unless it would keep a larger buffer alive. */
function joined(values: readonly Uint8Array[]): Uint8Array {
  const [first] = values;
  return values.length === 1 && first !== undefined && first.length === first.buffer.byteLength
    ? first
    : concat(values);
}

/** A copy. In V8, a part of a string keeps the whole alive, which here is all keys of an older page. */
const detached = (text: string): string => decoder.decode(encoder.encode(text));

function areEqual(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false;
  for (let at = 0; at < a.length; at += 1) if (a[at] !== b[at]) return false;
  return true;
}

/** A page that shrinks below this share of the largest size joins its neighbor. */
export const SMALL_SHARE = 0.25;

/** Cuts the items of a range into pages of at most `bytesMax`. A larger value gets a page of its own. */
export function paginate(
  from: string,
  until: string,
  items: readonly PageItem[],
  bytesMax: number,
): MapPage[] {
  const pages: MapPage[] = [];
  let restBytes = items.reduce((sum, item) => sum + itemBytes(item), 0);
  let first = 0;
  while (restBytes > bytesMax && first < items.length - 1) {
    const next = bestCut(items, first, restBytes, bytesMax);
    const page = MapPage.of(pages.at(-1)?.until ?? from, separatorAt(items, next), items.slice(first, next));
    pages.push(page);
    restBytes -= page.bytes;
    first = next;
  }
  return [...pages, MapPage.of(pages.at(-1)?.until ?? from, until, items.slice(first))];
}

/** Where the page that begins at `first` should end: at the best separator that leaves neither side small. */
function bestCut(items: readonly PageItem[], first: number, restBytes: number, bytesMax: number): number {
  let best = { at: first + 1, cost: Infinity };
  let bytes = 0;
  for (let at = first + 1; at < items.length; at += 1) {
    const item = items[at - 1];
    bytes += item ? itemBytes(item) : 0;
    if (bytes > bytesMax) break;
    const isBalanced = Math.min(bytes, restBytes - bytes) >= SMALL_SHARE * bytesMax;
    const cost = isBalanced ? costOfCut(separatorAt(items, at)) : Infinity;
    if (cost <= best.cost) best = { at, cost };
  }
  return best.at;
}

/**
 * Keys are paths, and those under the same two names change together, such as a log's under `l/13/`. So a cut
 * between two such groups is best, at a short separator (Bayer and Unterauer, "Prefix B-trees", 1977).
 *
 * Inside a group it is the other way round. The shortest separators there lie between its families, such as
 * a log's newest batch and its tail. With a cut there, each append would change two pages from then on.
 */
function costOfCut(separator: string): number {
  const isInsideGroup = separator.indexOf("/") !== separator.lastIndexOf("/");
  return isInsideGroup ? Number.MAX_SAFE_INTEGER - separator.length : separator.length;
}

/** The shortest prefix of a key that sorts after the key before it. */
function separatorAt(items: readonly PageItem[], at: number): string {
  const before = items[at - 1]?.[0] ?? "";
  const key = items[at]?.[0] ?? "";
  let shared = 0;
  while (shared < before.length && before.charCodeAt(shared) === key.charCodeAt(shared)) shared += 1;
  return key.slice(0, shared + 1);
}
