/**
 * The formats of what Raft stores besides its entries. Where a value goes depends on how often it changes.
 *
 * ```text
 * in each row of the log   [hardState, sleepState, hints, extras]
 * in `raft_metadata`       [configurations, incomingSnapshot, consistentIndex, pins, differences]
 * ```
 */

import {
  type Codec,
  listCodec,
  nullable,
  pack,
  packEntry,
  toBoolean,
  toNatural,
  toRaftIndex,
  toText,
  tuple,
  unpack,
  unpackEntry,
} from "../base/packed.ts";
import type { IncomingSnapshot } from "../raft/snapshot.ts";
import type { Entry, HardState, Index, SleepState } from "../raft/types.ts";
import { readSingleRow } from "./checksums.ts";
import {
  comparisonCodec,
  type Difference,
  differencesCodec,
  type StoredComparison,
} from "./comparison-state.ts";
import type { Sql } from "./database.ts";

/** The state that changes often. Each row of the log repeats it, so it costs no row of its own. */
export interface RowState {
  readonly hardState: HardState;
  readonly sleepState: SleepState | null;
  /** What a sleeping leader wants to know when it wakes. Null while the node is awake. */
  readonly hints: string | null;
}

/** Values that are not worth a write. They go into the next row of the log, so a crash may set them back. */
export interface RowExtras {
  /** The last committed entry that all members have for which the log is kept: see `lagging-members.ts`. */
  slowestIndex: Index;
  /** The records that this node has appended for requests as a leader, and their encoded size. */
  records: number;
  recordBytes: number;
  /** The progress of the comparison of replicas. Null until this node has taken part in one. */
  comparison: StoredComparison | null;
}

const extrasCodec = tuple<RowExtras>({
  slowestIndex: toRaftIndex,
  records: toNatural,
  recordBytes: toNatural,
  comparison: nullable(comparisonCodec),
});

const hardStateCodec = tuple<Omit<HardState, "isRemoved"> & { readonly isRemoved: boolean }>({
  currentTerm: toNatural,
  votedFor: nullable(toNatural),
  isRemoved: toBoolean,
});

const sleepStateCodec: Codec<Required<SleepState> | null> = nullable(
  tuple<Required<SleepState>>({
    term: toNatural,
    leader: toNatural,
    index: toRaftIndex,
    round: toNatural,
    absent: listCodec({ read: toNatural, write: (id) => id }),
  }),
);

export const encodeRowState = ({ hardState, sleepState, hints }: RowState, extras: RowExtras): Uint8Array =>
  pack([
    hardStateCodec.write({ isRemoved: false, ...hardState }),
    sleepStateCodec.write(sleepState && { absent: [], ...sleepState }),
    hints,
    extrasCodec.write(extras),
  ]);

/** Throws `CodecError`. */
export const decodeRowExtras = (bytes: Uint8Array): RowExtras => extrasCodec.read(unpack(bytes)[3]);

/** Throws `CodecError`. */
export function decodeRowState(bytes: Uint8Array): RowState {
  const [hard, sleep, hints] = unpack(bytes);
  const { isRemoved, ...vote } = hardStateCodec.read(hard);
  return {
    hardState: isRemoved ? { ...vote, isRemoved } : vote,
    sleepState: sleepStateCodec.read(sleep),
    hints: nullable(toText).read(hints),
  };
}

/** The state that changes rarely: with the members, during a snapshot, or if replicas differ. */
export interface RaftMetadata {
  /**
   * The newest compacted configuration, followed by those in the log. Raft still needs the first, and a wake
   * must not search the log for the others.
   */
  readonly configurations: readonly Entry[];
  readonly incomingSnapshot: IncomingSnapshot | null;
  /** The consistent index of the last snapshot that this node received, or 0. */
  readonly consistentIndex: Index;
  readonly pins: StoredPins;
  readonly differences: readonly Difference[];
}

/** After a restart, the log must still keep the entries after these indexes: see `pins.ts`. */
export interface StoredPins {
  readonly snapshot: Index | null;
  readonly backup: Index | null;
}

export const raftMetadataCodec = tuple<RaftMetadata>({
  configurations: listCodec({ write: packEntry, read: unpackEntry }),
  incomingSnapshot: nullable(
    tuple<IncomingSnapshot>({ baseIndex: toRaftIndex, next: toText, consistentIndex: toRaftIndex }),
  ),
  consistentIndex: toRaftIndex,
  pins: tuple<StoredPins>({ snapshot: nullable(toRaftIndex), backup: nullable(toRaftIndex) }),
  differences: differencesCodec,
});

/** Throws `StorageError`. */
export const readRaftMetadata = (sql: Sql): RaftMetadata =>
  readSingleRow(sql, "raft_metadata", raftMetadataCodec, "Raft's metadata");
