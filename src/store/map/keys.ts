/** What the layers of the ordered map have in common. */

/**
 * A key is printable ASCII, so JavaScript and SQLite sort it in the same way. It is not empty, and has at
 * most 2,048 characters.
 */
export const isKey = (text: string): boolean => /^[ -~]{1,2048}$/.test(text);

/** Sorts after every key. The keys with a prefix are those from `prefix` up to `prefix + AFTER_KEYS`. */
export const AFTER_KEYS = "\x7f";

/** A value and the bounds of its page must fit into a row of 2 MB. */
export const VALUE_BYTES_MAX = 1_950_000;

export type KeyValue<Value = Uint8Array> = readonly [key: string, value: Value];

/** Stands for a value that has a row of its own. Only the store sees these: see `store/blobs.ts`. */
export interface BlobReference {
  /** The size of all blobs that the node has written before this one. So no id is used twice. */
  readonly id: number;
  /** The size of the value, in bytes. */
  readonly length: number;
}

/** Reads throw `StorageError` if they meet damage. A value may share the memory of its whole page. */
export interface MapView<Value = Uint8Array> {
  get(key: string): Value | null;
  /** The keys from `from` up to `until`, which is left out. The map must not change during the scan. */
  scan(from: string, until: string): Iterable<KeyValue<Value>>;
}
