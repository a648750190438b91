/** Reads what a backup has in place of old tombstones: the manifest, and forgotten names (decision 46). */
import { decodeNames, encodeNames, NAMES_PREFIX, slotOfDigest } from "../log/forgotten.ts";
import { decodeManifestPage, isManifestKey, unlistedIn } from "../log/manifest.ts";
import { hasSlot, type Slots } from "../log/slot.ts";
import type { Index } from "../raft/types.ts";

/** The metadata entries of a shard's `FORGOTTEN_LOG`, by key. */
type Stored = ReadonlyMap<string, Uint8Array>;

/** Those of a shard's rows that are obsolete, although the backup may have no row that replaces them. */
export function obsoleteAmong(rows: readonly Index[], stored: Stored): ReadonlySet<Index> {
  const inOrder = rows.toSorted((a, b) => a - b);
  const pages = [...stored].filter(([key]) => isManifestKey(key));
  return new Set(pages.flatMap(([, value]) => unlistedIn(decodeManifestPage(value), inOrder)));
}

/**
 * A shard's forgotten names, as encoded pages. It leaves out those that a split has moved away. A page comes
 * before its children, so that it fills few pages of the new cluster.
 */
export function namePagesIn(stored: Stored, slots: Slots): readonly Uint8Array[] {
  return [...stored]
    .filter(([key]) => key.startsWith(NAMES_PREFIX))
    .sort(([a], [b]) => a.length - b.length)
    .flatMap(([, value]) => {
      const own = decodeNames(value).filter(({ digest }) => hasSlot(slots, slotOfDigest(digest)));
      return own.length === 0 ? [] : [encodeNames(own)];
    });
}
