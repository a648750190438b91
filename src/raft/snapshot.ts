/**
 * How a member that lacks compacted entries gets the state instead (paper §7, decision 50). This file has the
 * idea and the terms. The rules are in `snapshot-sender.ts` and `snapshot-receiver.ts`.
 *
 * The state is an ordered map, which is too large to hold still. So a snapshot is fuzzy (Hunt et al.,
 * "ZooKeeper", 2010, §4.3): each chunk shows its keys as of a different index.
 *
 * ```text
 *             base                    consistent index
 *               ▼                            ▼
 * log     ──────40────41────42────43────44───45────46──▶
 * chunks        a…f         g…p              q…z
 * ```
 *
 * 1. The leader pins its log at a committed index, the snapshot's *base*.
 * 2. It scans the map once, and sends each chunk in an InstallSnapshot. The index at which it scans the
 *    newest chunk is the snapshot's *consistent index*.
 * 3. The receiver begins a new log after the base, and gets the later entries by AppendEntries.
 *
 * The receiver's map is right once it has applied the consistent index. Take any key. If an entry after the
 * base changes it, the last such entry decides, because applying reads nothing. If none does, the scan saw
 * the right value.
 *
 * That holds for any chunk that was scanned at the base or later, by any node. So the base is all the id that
 * a snapshot needs, and a new leader can continue it. For that, the leader announces its pin, and every
 * member keeps it too.
 */
import type { Entry, Index, Term } from "./types.ts";

/** All that Raft needs to know of the entries that a snapshot replaces. */
export interface SnapshotBase {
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
  /** A new snapshot's base: `appliedIndex`, or an earlier entry if every member must hold the log since. */
  baseIndex(): Index;
  /** Whether no stored key is left that could mix with those of a snapshot. */
  isEmpty(): boolean;
  chunkAt(start: string): Chunk;
}

/** A snapshot whose scan has not ended. The receiver stores this with each chunk. */
export interface IncomingSnapshot {
  readonly baseIndex: Index;
  /** Where the next chunk must start. While this is `SCAN_START`, the host drops its old map in steps. */
  readonly next: string;
  /** The highest `asOf` so far. It is final once the scan has ended. */
  readonly consistentIndex: Index;
}

/** What a receiver writes. The `data` of a chunk is added to the map. */
export type SnapshotWrite =
  | { readonly kind: "progress"; readonly incoming: IncomingSnapshot; readonly data: Uint8Array | null }
  /** The scan has ended. An empty log that begins after `base` replaces the old one. */
  | {
      readonly kind: "end";
      readonly base: SnapshotBase;
      readonly consistentIndex: Index;
      readonly data: Uint8Array;
    };

/**
 * A leader's snapshot to one peer. As long as it exists, the host must keep the entries after `baseIndex`.
 */
export interface OutgoingSnapshot {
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
