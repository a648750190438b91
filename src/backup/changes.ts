/**
 * A backup is a copy of a shard's map (decision 50), as one stream of changes. Each part of the stream first
 * brings the keys that were scanned up to date from the log, and then scans some more. So a node only has to
 * keep its log since the last part, however long the whole scan takes.
 */

import type { MapChange } from "../base/map-change.ts";
import { pack, unpack } from "../base/packed.ts";
import { mapChangeCodec } from "../log/entry-codec.ts";
import { SCAN_START } from "../raft/snapshot.ts";
import { type Index, toIndex } from "../raft/types.ts";

/** How far a copy has got. Its changes so far add up to the keys before `key`, as of `index`. */
export interface CopyPosition {
  readonly index: Index;
  /** Null once the scan has ended. */
  readonly key: string | null;
}

export const copyStart: CopyPosition = { index: toIndex(0), key: SCAN_START };

export const isCopyStart = ({ key }: CopyPosition): boolean => key === SCAN_START;

/** A part of the stream. One that is from `copyStart` first deletes all keys, so it can follow any other. */
export interface CopyChanges {
  readonly kind: "changes";
  readonly from: CopyPosition;
  readonly to: CopyPosition;
  /** See `encodeChanges`. */
  readonly data: Uint8Array;
}

export const encodeChanges = (changes: readonly MapChange[]): Uint8Array =>
  pack(changes.map(mapChangeCodec.write));

/** Throws `CodecError`. */
export const decodeChanges = (data: Uint8Array): readonly MapChange[] =>
  unpack(data).map(mapChangeCodec.read);
