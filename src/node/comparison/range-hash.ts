// The hash of a range of the map. It is part of the wire format: if two builds hashed differently, each
// deployment would raise the alarm.

import { crc32c } from "../../raft/crc32c.ts";
import type { Index } from "../../raft/types.ts";
import { AFTER_KEYS, type MapView } from "../../store/map/keys.ts";

/**
 * The keys from `from` on, as of `index`, until they reach `bytesMax`. It has a size in place of an end. So
 * it is small on every node, even on one that has kept a gigabyte that the others have deleted.
 */
export interface ComparedRange {
  readonly index: Index;
  readonly from: string;
  readonly bytesMax: number;
}

export interface RangeHash {
  readonly hash: number;
  readonly bytes: number;
  /** Where the next range begins, or null if the map ends in this one. */
  readonly next: string | null;
}

const encoder = new TextEncoder();

/**
 * Hashes the keys and values of a range. Hashing pages would not work, because their boundaries differ
 * between nodes. Throws `StorageError`.
 */
export function hashRange(map: MapView, { from, bytesMax }: Omit<ComparedRange, "index">): RangeHash {
  let keys = "";
  let hash = 0;
  let bytes = 0;
  let next: string | null = null;
  for (const [key, value] of map.scan(from, AFTER_KEYS)) {
    keys += `${key}\n${value.length}\n`;
    hash = crc32c(value, hash);
    bytes += key.length + value.length;
    if (bytes < bytesMax) continue;
    // This is the next possible key. With our own next key, we would skip one that only the others have.
    next = `${key} `;
    break;
  }
  return { hash: crc32c(encoder.encode(keys), hash), bytes, next };
}

export const isSameRange = (a: ComparedRange, b: ComparedRange): boolean =>
  a.index === b.index && a.from === b.from && a.bytesMax === b.bytesMax;
