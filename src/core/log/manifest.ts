/**
 * The manifest lists the states and metadata entries that still have a row (decision 46).
 *
 * Snapshots and backups come in pages. Suppose that a copy has a log, and misses the row that deletes it,
 * because that tombstone is gone by the time the copy continues. The copy then gets the manifest instead,
 * which no longer lists the log's state. So no tombstone has to wait for any copy.
 *
 * Each page is a metadata entry of `FORGOTTEN_LOG`. A row that a page leaves out was made obsolete by that
 * page or by an earlier entry. That stays true, so it is safe to apply a page late, twice, or after it was
 * replaced.
 */
import type { Index } from "../raft/types.ts";
import { listOf, pack, toRaftIndex, tuple, unpack } from "./packed.ts";

/** The part of the manifest for the rows in (after, upTo]. */
export interface ManifestPage {
  readonly after: Index;
  readonly upTo: Index;
  /** The rows that remain, in order. */
  readonly rows: readonly Index[];
  /** The tombstones that this page makes obsolete. They are not among `rows`. */
  readonly dropped: readonly Index[];
}

/** The prefix of a page's key. Log and tenant names can't contain `#`, so no other key looks like it. */
export const MANIFEST_PREFIX = "m#";

/** The key of the page that ends at `upTo`. Keys sort by that index. */
export const manifestKey = (upTo: number): string => MANIFEST_PREFIX + String(upTo).padStart(16, "0");

export const isManifestKey = (key: string | null): boolean => key?.startsWith(MANIFEST_PREFIX) === true;

const indexes = listOf<Index>({ write: (index) => index, read: toRaftIndex });
const codec = tuple<ManifestPage>({ after: toRaftIndex, upTo: toRaftIndex, rows: indexes, dropped: indexes });

export const encodeManifestPage = (page: ManifestPage): Uint8Array => pack(codec.write(page));

/** The inverse of `encodeManifestPage`. Throws `CodecError`. */
export const decodeManifestPage = (value: Uint8Array): ManifestPage => codec.read(unpack(value));

/** Those of the rows that a page shows to be obsolete. They must hold states or metadata, and be in order. */
export function unlistedIn(page: ManifestPage, rows: readonly Index[]): Index[] {
  const listed = new Set(page.rows);
  return rows
    .slice(countUpTo(rows, page.after), countUpTo(rows, page.upTo))
    .filter((row) => !listed.has(row));
}

/** A binary search, because a backup checks up to a million rows against a thousand pages. */
function countUpTo(rows: readonly Index[], upTo: Index): number {
  let low = 0;
  let high = rows.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((rows[middle] ?? 0) <= upTo) low = middle + 1;
    else high = middle;
  }
  return low;
}
