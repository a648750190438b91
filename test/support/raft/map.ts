/**
 * The map of a pure Raft node (`src/raft/snapshot.ts`). It has three parts, and each takes one chunk.
 * The first is a burst of its own, and the others are in flight together.
 *
 * Instead of values, a part has the index as of which it was scanned. So the checks hold for any state
 * machine.
 *
 * Tests compare whole logs. So a disk keeps its compacted entries, where the core can't see them, and a chunk
 * brings those that the snapshot replaces.
 */

import { createEntry } from "../../../src/raft/messages.ts";
import {
  type Chunk,
  type IncomingSnapshot,
  SCAN_START,
  type SnapshotWrite,
} from "../../../src/raft/snapshot.ts";
import {
  type Entry,
  type EntryKind,
  type Index,
  invariant,
  type SnapshotMetadata,
  type Term,
  toIndex,
} from "../../../src/raft/types.ts";
import { bytesOf } from "./entries.ts";

export const SECOND_PART = "m";
export const THIRD_PART = "t";
export const partStarts = [SCAN_START, SECOND_PART, THIRD_PART];

/** What a snapshot changes on a disk. */
export interface MapImage {
  readonly snapshot: SnapshotMetadata;
  /** From index 1 on. */
  readonly log: readonly Entry[];
  readonly incomingSnapshot: IncomingSnapshot | null;
  /** The parts that have arrived of that snapshot. */
  readonly parts: readonly { readonly start: string; readonly asOf: number }[];
}

/** The data of a chunk, as JSON. `applied` has the entries that its sender had applied. */
interface Scanned {
  readonly start: string;
  readonly applied: readonly (readonly [Term, EntryKind, readonly number[]])[];
}

/** A chunk of the map that these entries lead to. */
export function scan(entries: readonly Entry[], start: string): Chunk {
  const applied = entries.map(({ term, kind, data }) => [term, kind, [...data]] as const);
  const data = bytesOf(JSON.stringify({ start, applied } satisfies Scanned));
  return { start, next: partStarts.find((one) => one > start) ?? null, asOf: toIndex(entries.length), data };
}

/** Throws if a scan ends with a map that would not be right. */
export function afterSnapshotWrite(image: MapImage, write: SnapshotWrite): Partial<MapImage> {
  const scanned: Scanned | null = write.data && JSON.parse(new TextDecoder().decode(write.data));
  const baseIndex = write.kind === "end" ? write.base.index : write.incoming.baseIndex;
  const kept = baseIndex === image.incomingSnapshot?.baseIndex ? image.parts : [];
  const parts = scanned === null ? kept : [...kept, { start: scanned.start, asOf: scanned.applied.length }];
  if (write.kind === "progress") return { incomingSnapshot: write.incoming, parts };
  const snapshot = { index: baseIndex, term: write.base.term, consistentIndex: write.consistentIndex };
  checkParts(parts, baseIndex, write.consistentIndex);
  const log = (scanned?.applied ?? [])
    .slice(0, baseIndex)
    .map(([term, kind, bytes], at) => createEntry(toIndex(at + 1), term, kind, Uint8Array.from(bytes)));
  return { snapshot, log, incomingSnapshot: null, parts: [] };
}

/**
 * The entries from the base to the consistent index make a map right if it has each part once, as of an index
 * between the two.
 */
function checkParts(parts: MapImage["parts"], base: Index, end: Index): void {
  const isWhole = parts.map(({ start }) => start).join() === partStarts.join();
  invariant(isWhole, "a snapshot ends with a part too many or too few");
  for (const { asOf } of parts)
    invariant(base <= asOf && asOf <= end, `a snapshot from ${base} to ${end} has a part as of ${asOf}`);
}
