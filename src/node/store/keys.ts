/** What the layers of the ordered map have in common. */

import imported from "sorted-btree";

/**
 * A key is printable ASCII, so JavaScript and SQLite sort it in the same way. It is not empty, and has at
 * most 2,048 characters.
 */
export const isKey = (text: string): boolean => /^[ -~]{1,2048}$/.test(text);

/** Sorts after every key. The keys with a prefix are those from `prefix` up to `prefix + AFTER_KEYS`. */
export const AFTER_KEYS = "\x7f";

/** A value and the bounds of its page must fit into a row of 2 MB. */
export const VALUE_BYTES_MAX = 1_950_000;

export type KeyValue = readonly [key: string, value: Uint8Array];

export interface MapPut {
  readonly kind: "put";
  readonly key: string;
  readonly value: Uint8Array;
}

/** A change does not depend on what the map has. So applying a sequence of them again is harmless. */
export type MapChange =
  | MapPut
  | { readonly kind: "delete"; readonly key: string }
  | { readonly kind: "delete-range"; readonly from: string; readonly until: string };

/** Reads throw `StorageError` if they meet damage. A value may share the memory of its whole page. */
export interface MapView {
  get(key: string): Uint8Array | null;
  /** The keys from `from` up to `until`, which is left out. The map must not change during the scan. */
  scan(from: string, until: string): Iterable<KeyValue>;
}

// This is a CommonJS package. Node gives us its `exports`, and some bundlers give us the class.
const BTree: typeof imported = Reflect.get(imported, "default") ?? imported;

export type KeyTree<Value> = imported<string, Value>;

/** A sorted map in memory. */
export const keyTree = <Value>(): KeyTree<Value> =>
  new BTree<string, Value>(undefined, (a, b) => (a < b ? -1 : Number(a !== b)));
