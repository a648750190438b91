/** The one scan behind all copies of the map. `raft/snapshot.ts` says why the map may change meanwhile. */

import { pack, toBytes, toList, toText, unpack } from "../base/packed.ts";
import type { Chunk } from "../raft/snapshot.ts";
import type { Entry, Index } from "../raft/types.ts";
import { AFTER_KEYS, type KeyValue, type MapView } from "./map/keys.ts";
import { itemBytes } from "./page.ts";

/** A map, and the last entry that it has applied. */
interface AppliedMap {
  readonly map: MapView;
  readonly appliedIndex: Index;
}

/**
 * Scans one chunk: the keys from `start` on that fit into `bytesMax`, and at least one. Keys that are not
 * wanted count towards that size too, so that a step stays short. Throws `StorageError`.
 */
export function scanChunk(
  { map, appliedIndex: asOf }: AppliedMap,
  start: string,
  bytesMax: number,
  isWanted: (key: string) => boolean = () => true,
): Chunk {
  const items: KeyValue[] = [];
  let bytes = 0;
  for (const item of map.scan(start, AFTER_KEYS)) {
    const isFirst = bytes === 0;
    bytes += itemBytes(item);
    if (bytes > bytesMax && !isFirst) return { start, next: item[0], asOf, data: pack(items) };
    if (isWanted(item[0])) items.push(item);
  }
  return { start, next: null, asOf, data: pack(items) };
}

/** The keys and values in a chunk's data, in order. Throws `CodecError`. */
export const itemsOfChunk = (data: Uint8Array): readonly KeyValue[] =>
  unpack(data)
    .map(toList)
    .map(([key, value]) => [toText(key), toBytes(value)]);

/** The entries whose data fits into `bytesMax`, and at least one. */
export function entriesThatFit(entries: Iterable<Entry>, bytesMax: number): readonly Entry[] {
  const first: Entry[] = [];
  let bytes = 0;
  for (const entry of entries) {
    bytes += entry.data.length;
    if (bytes > bytesMax && first.length > 0) break;
    first.push(entry);
  }
  return first;
}
