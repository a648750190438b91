/**
 * What remains of tombstones once they are gone (decision 46): a digest and an end for each name, one
 * time for late commands, and one index for old cursors. All of it is metadata of `FORGOTTEN_LOG`.
 *
 * The digests form a trie of bins. A digest goes into the first bin on its path that has room, and stays
 * there. So adding one changes a single bin, and a lookup ends at the first bin that isn't full.
 */

import { sha256 } from "@noble/hashes/sha2.js";
import { concat, dataViewOf } from "../base/bytes.ts";
import { CodecError, pack, toBytes, toList, toNatural, toRaftIndex, unpack } from "../base/packed.ts";
import type { Index } from "../raft/types.ts";
import { FORGOTTEN_LOG, LAYER_LOG, LAYER_PREFIX, systemLogs } from "./limits.ts";
import { toPosition } from "./position-codec.ts";
import { slotOf } from "./slot.ts";
import { type LogState, type Seq, toSeq } from "./types.ts";
import type { LogView } from "./view.ts";

/** A name whose last log has no tombstone any more. */
export interface ForgottenName {
  /** The start of the name's SHA-256, and then its slot. With a weaker hash, a tenant could aim at others. */
  readonly digest: Uint8Array;
  /** No log of that name had a record at or beyond this position. */
  readonly end: Seq;
}

/** A key of `FORGOTTEN_LOG` with its new value. */
export type KeyWrite = readonly [key: string, value: Uint8Array];

const HASH_BYTES = 8;
const DIGEST_BYTES = HASH_BYTES + 2;

/** How many names a full bin has. This is part of the format. */
export const BIN_NAMES = 256;

/** The key of the trie's root. Each level adds a digit. */
export const NAMES_PREFIX = "n#";

const TIME_KEY = "#time";

/** The progress of the cleanup. The entries that set it also free what the cleanup has found. */
export const CLEANUP_KEY = "#cleanup";

/**
 * The hash under which a forgotten name is stored. It ends with the name's slot. With `from`, the digest
 * stands for the logs that were restored under this name from that file. Its `end` is then the end of those
 * restores: see `nextRestoreAt`.
 */
export function nameDigest(name: string, from?: string): Uint8Array {
  const text = from === undefined ? name : `${name} ${from}`;
  const digest = sha256(new TextEncoder().encode(text)).slice(0, DIGEST_BYTES);
  dataViewOf(digest).setUint16(HASH_BYTES, slotOf(name));
  return digest;
}

export const slotOfDigest = (digest: Uint8Array): number => dataViewOf(digest).getUint16(HASH_BYTES);

/** The next bin on a digest's path. A bin has only four children, because each starts almost empty. */
function childOf(key: string, digest: Uint8Array): string {
  const bit = 2 * (key.length - NAMES_PREFIX.length);
  return `${key}${((digest[bit >> 3] ?? 0) >> (6 - (bit % 8))) & 3}`;
}

export const encodeNames = (names: readonly ForgottenName[]): Uint8Array =>
  pack([concat(names.map(({ digest }) => digest)), names.map(({ end }) => end)]);

/** The inverse of `encodeNames`. The digests are views on `value`. Throws `CodecError`. */
export function decodeNames(value: Uint8Array): ForgottenName[] {
  const fields = unpack(value);
  const [digests, ends] = [toBytes(fields[0]), toList(fields[1])];
  if (digests.length !== ends.length * DIGEST_BYTES) throw new CodecError("each digest needs one end");
  return ends.map((end, at) => ({
    digest: digests.subarray(at * DIGEST_BYTES, (at + 1) * DIGEST_BYTES),
    end: toPosition(end),
  }));
}

/** A metadata value of `FORGOTTEN_LOG`. */
export function forgottenValue(key: string, view: LogView): Uint8Array | undefined {
  const log = view.incarnation(FORGOTTEN_LOG);
  return log === null ? undefined : view.metadata(log.id, key)?.value;
}

function binAt(key: string, view: LogView): ForgottenName[] {
  const value = forgottenValue(key, view);
  return value === undefined ? [] : decodeNames(value);
}

const indexIn = (bin: readonly ForgottenName[], wanted: Uint8Array): number =>
  bin.findIndex(({ digest }) => digest.every((byte, at) => byte === wanted[at]));

/** Where a name ended when it was last forgotten, or null if it never was. For `from`, see `nameDigest`. */
export function forgottenEnd(name: string, view: LogView, from?: string): Seq | null {
  if (view.incarnation(FORGOTTEN_LOG) === null) return null;
  const digest = nameDigest(name, from);
  for (let key = NAMES_PREFIX; ; key = childOf(key, digest)) {
    const bin = binAt(key, view);
    const found = bin[indexIn(bin, digest)];
    if (found !== undefined) return found.end;
    if (bin.length < BIN_NAMES) return null;
  }
}

/** Whether a name has or had a log in this shard. */
export const wasNameUsed = (name: string, view: LogView): boolean =>
  view.incarnation(name) !== null || forgottenEnd(name, view) !== null;

/** What the state of a new log says about the earlier logs of its name. */
export const predecessorOf = (name: string, view: LogView): Pick<LogState, "hasPredecessor"> =>
  wasNameUsed(name, view) ? { hasPredecessor: true } : {};

/** The first sequence number beyond all records that any incarnation of a name has had. */
export function endOfName(name: string, view: LogView): Seq {
  const newest = view.incarnation(name);
  if (newest === null) return forgottenEnd(name, view) ?? toSeq(0);
  return toSeq(Math.max(view.tail(newest.id).seq, newest.state.beyond));
}

/** The writes that add names to the trie. A bin comes before its children, so the caller may stop early. */
export function* forgottenNameWrites(
  names: readonly ForgottenName[],
  view: LogView,
  key = NAMES_PREFIX,
): Generator<KeyWrite, undefined> {
  const bin = binAt(key, view);
  const further: ForgottenName[] = [];
  let hasChanged = false;
  for (const name of names) {
    const found = indexIn(bin, name.digest);
    const at = found === -1 ? bin.length : found;
    if (at === BIN_NAMES) further.push(name);
    else if (name.end > (bin[at]?.end ?? -1)) {
      bin[at] = name;
      hasChanged = true;
    }
  }
  if (hasChanged) yield [key, encodeNames(bin)];
  for (const [child, own] of Map.groupBy(further, ({ digest }) => childOf(key, digest)))
    yield* forgottenNameWrites(own, view, child);
}

/** Whether a key is the layer's. Only the leader writes those, so no late command needs their tombstones. */
export function isLayerKey(name: string, key: string): boolean {
  if (name === LAYER_LOG) return true;
  return !systemLogs.includes(name) && key.startsWith(LAYER_PREFIX);
}

/** The time of the latest removal whose tombstone is gone, in ms since the epoch, or 0 if there is none. */
export function forgottenUpTo(view: LogView): number {
  const value = forgottenValue(TIME_KEY, view);
  return value === undefined ? 0 : toNatural(unpack(value)[0]);
}

/** The latest entry that deleted a log whose tombstone is gone, or 0 if there is none. */
export function forgottenIndex(view: LogView): Index {
  const value = forgottenValue(TIME_KEY, view);
  // Schemas 6 and 8 have only the time. They had no cursors, so none can be older than their deletions.
  return toRaftIndex((value && unpack(value)[1]) ?? 0);
}

/** The write, if any, that raises `forgottenUpTo` to `time`, and `forgottenIndex` to `index`. */
export function forgottenTimeWrites(time: number, index: number, view: LogView): readonly KeyWrite[] {
  const [oldTime, oldIndex] = [forgottenUpTo(view), forgottenIndex(view)];
  const value = pack([Math.max(time, oldTime), Math.max(index, oldIndex)]);
  return time > oldTime || index > oldIndex ? [[TIME_KEY, value]] : [];
}
