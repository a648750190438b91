/** What the layers of the ordered map have in common. */

import type { KeyRange } from "../../base/map-change.ts";

/**
 * A key is printable ASCII, so JavaScript and SQLite sort it in the same way. It is not empty, and has at
 * most 2,048 characters.
 */
export const isKey = (text: string): boolean => /^[ -~]{1,2048}$/.test(text);

/** Sorts after every key. The keys with a prefix are those from `prefix` up to `prefix + AFTER_KEYS`. */
export const AFTER_KEYS = "\x7f";

/** The next possible key. It ends with a space, because no printable character sorts before that. */
export const keyAfter = (key: string): string => `${key} `;

/** Whether a range can hold no key but its first. */
export const isSingleKey = ({ from, until }: KeyRange): boolean => until === keyAfter(from);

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

/** Read access to a map. Reads throw `StorageError` for damage. A value may share the memory of its page. */
export interface MapView<Value = Uint8Array> {
  get(key: string): Value | null;
  /** The keys from `from` up to `until`, which is left out. The map must not change during the scan. */
  scan(from: string, until: string): Iterable<KeyValue<Value>>;
}
