/**
 * How a member that lacks compacted entries gets the state instead (paper §7, decision 50). This file has the
 * idea and the terms. The rules are in `copy-sender.ts` and `copy-receiver.ts`.
 *
 * The state is an ordered map, which is too large to hold still. So the copy is a fuzzy snapshot (Hunt et
 * al., "ZooKeeper", 2010, §4.3):
 * 1. The leader pins its log at a committed index B, the copy's *base*.
 * 2. It scans the map once, in chunks, while the map changes. The newest chunk is as of the index E.
 * 3. The receiver begins a new log after B, and gets the later entries by AppendEntries.
 *
 * The receiver's map is right once it has applied E. Take any key. If an entry after B changes it, the last
 * such entry decides, because applying reads nothing. If none does, the scan saw the right value.
 *
 * That holds for any chunk that was scanned at B or later, by any node. So B is all the id that a copy needs,
 * and a new leader can continue it. For that, the leader announces its pin, and every member keeps it too.
 */
import type { Entry, Index, Term } from "./types.ts";

/** All that Raft needs to know of the entries that a copy replaces. */
export interface CopyBase {
  readonly index: Index;
  readonly term: Term;
  /** The newest configuration up to `index`. Null if the shard still has its first one. */
  readonly configuration: Entry | null;
}

/** Where a scan begins. It sorts before every key. */
export const SCAN_START = "";

/** The keys from `start` up to `next`, which is left out. */
export interface Chunk {
  readonly start: string;
  /** Null in the last chunk. */
  readonly next: string | null;
  /** The last entry that the sender had applied. */
  readonly asOf: Index;
  /** The keys and their values. Opaque to consensus. */
  readonly data: Uint8Array;
}

/** Synchronous access to the node's map. */
export interface MapReader {
  /** The map has the changes up to this entry, which is committed. */
  appliedIndex(): Index;
  /** A new copy's base: `appliedIndex`, or an earlier entry if every member must hold the log since. */
  baseIndex(): Index;
  /** Whether no stored key is left that could mix with those of a copy. */
  isEmpty(): boolean;
  chunkAt(start: string): Chunk;
}

/** A copy whose scan has not ended. The receiver stores this with each chunk. */
export interface IncomingCopy {
  readonly baseIndex: Index;
  /** Where the next chunk must start. While this is `SCAN_START`, the host drops its old map in steps. */
  readonly next: string;
  /** The highest `asOf` so far. In the end, this is E. */
  readonly readableIndex: Index;
}

/** What a receiver writes. The `data` of a chunk is added to the map. */
export type CopyWrite =
  | { readonly kind: "progress"; readonly copy: IncomingCopy; readonly data: Uint8Array | null }
  /** The scan has ended. An empty log that begins after `base` replaces the old one. */
  | {
      readonly kind: "end";
      readonly base: CopyBase;
      readonly readableIndex: Index;
      readonly data: Uint8Array;
    };

/** A leader's copy to one peer. As long as it exists, the host must keep the entries after `baseIndex`. */
export interface OutgoingCopy {
  readonly baseIndex: Index;
  /** The peer has stored the keys before this place. */
  next: string;
  /** When the burst in flight was sent, and the `next` of its last chunk. Null if a burst is due. */
  sent: { at: number; readonly until: string | null } | null;
  /** The most chunks in the next burst. */
  burst: number;
  /** When the peer last stored a chunk or an entry. */
  advancedAt: number;
  /** The commit index when the peer first had all committed entries on their way. */
  lastPinned?: Index;
}
