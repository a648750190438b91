/** The kinds of rows, how to decode them, and the checks that a write must pass. One row is one entry. */

import { batchOf, decodeLogEntry } from "../../core/log/entry-codec.ts";
import { ENTRY_BYTES_MAX } from "../../core/log/limits.ts";
import type { LogEntry, Segment, StoredBatch } from "../../core/log/types.ts";
import type { Persist, SnapshotWrite } from "../../core/raft/ready.ts";
import { type Entry, type EntryKind, type Index, toIndex } from "../../core/raft/types.ts";
import { StorageError } from "./contract.ts";

/** How much an entry may exceed `ENTRY_BYTES_MAX`, which only limits its batch. The largest state fits. */
const FRAMING_BYTES_MAX = 20_000;

/** The approximate overhead of a row: its columns and index entries, without the entry's data. */
export const ROW_BYTES = 300;

/**
 * Decodes an entry. Returns null for a no-op or a configuration, which belong to no log. Throws `CodecError`
 * for malformed data.
 */
export const toLogEntry = ({ kind, data }: Entry): LogEntry | null =>
  kind === "command" ? decodeLogEntry(data) : null;

/**
 * Validates a write to a Raft log that ends at `lastIndex`, and returns the new last index. Throws
 * `StorageError` if the write would leave a gap, or if an entry is too large.
 */
export function lastIndexAfter({ truncateFrom, snapshot, append }: Persist, lastIndex: number): number {
  if (truncateFrom !== null && truncateFrom < 1)
    throw new StorageError("misuse", "truncation before the first entry");
  let last = truncateFrom === null ? lastIndex : Math.min(lastIndex, truncateFrom - 1);
  if (snapshot !== null) last = lastAfterSnapshot(snapshot, last);
  for (const entry of append) {
    last += 1;
    if (entry.index !== last)
      throw new StorageError("misuse", `entry ${entry.index} where ${last} was expected`, entry.index);
    assertFits(entry);
  }
  return last;
}

/** The rows of a snapshot may have gaps, but they must be in order and come after the existing rows. */
function lastAfterSnapshot({ metadata, rows }: SnapshotWrite, lastIndex: number): number {
  let last = lastIndex;
  for (const row of rows) {
    if (row.index <= last || row.index > metadata.index)
      throw new StorageError(
        "misuse",
        `row ${row.index} after ${last} of a snapshot to ${metadata.index}`,
        row.index,
      );
    last = row.index;
    assertFits(row);
  }
  return Math.max(last, metadata.index);
}

/** Checks the size of a row, because the platform does not enforce its own limit everywhere. */
function assertFits({ index, data }: Entry): void {
  if (data.length <= ENTRY_BYTES_MAX + FRAMING_BYTES_MAX) return;
  throw new StorageError("misuse", `entry ${index} has ${data.length} bytes, too many for a row`, index);
}

/** Throws `StorageError` unless the entries have consecutive indexes that start at `from`. */
export function assertNoGap(entries: readonly Entry[], from: Index): void {
  const gap = entries.findIndex(({ index }, i) => index !== from + i);
  if (gap === -1) return;
  throw new StorageError("damaged", `entry ${from + gap} is missing`, toIndex(from + gap));
}

/** The batch that a row holds. Throws `StorageError` if it holds none. */
export function toStoredBatch({ index, data }: Entry): StoredBatch {
  const logged = decodeLogEntry(data);
  const batch = batchOf(logged);
  if (batch === null) throw new StorageError("misuse", `entry ${index} holds no batch`, index);
  const { start, timestamp } = logged;
  return { start, timestamp, count: batch.count, records: batch.records };
}

/** The segment that a row describes. Throws `StorageError` for any other row. */
export function toSegmentOf({ index, data }: Entry): Segment {
  const logged = decodeLogEntry(data);
  if (logged.kind === "archive") return logged.segment;
  throw new StorageError("misuse", `entry ${index} holds no segment`, index);
}

/** The value that a metadata row sets, or null for a removal. Throws `StorageError` for other rows. */
export function toMetadataValue({ index, data }: Entry): Uint8Array | null {
  const logged = decodeLogEntry(data);
  if (logged.kind === "metadata") return logged.value;
  throw new StorageError("misuse", `entry ${index} holds no metadata`, index);
}

/** A row has the kind of its entry, except that an `alter` entry that trims is stored as `trim`. */
export type RowKind = Exclude<EntryKind, "command"> | LogEntry["kind"] | "trim";

interface RowTraits {
  /** The kind of the entry as Raft sees it. */
  readonly entry: EntryKind;
  /** What the row does to the incarnation of its log. Null if it belongs to no log. */
  readonly effect: "begins" | "continues" | "ends" | null;
  /** Whether the row may change what readers of the log see. */
  readonly touches: boolean;
  /** Whether records may become obsolete when the row is committed. */
  readonly frees: boolean;
}

/** SQL conditions are generated from this table, so a new kind of row is described in one place. */
const rowKinds = {
  noop: { entry: "noop", effect: null, touches: false, frees: false },
  configuration: { entry: "configuration", effect: null, touches: false, frees: false },
  create: { entry: "command", effect: "begins", touches: true, frees: false },
  append: { entry: "command", effect: "continues", touches: true, frees: false },
  alter: { entry: "command", effect: "continues", touches: true, frees: false },
  trim: { entry: "command", effect: "continues", touches: true, frees: true },
  delete: { entry: "command", effect: "ends", touches: true, frees: true },
  metadata: { entry: "command", effect: "continues", touches: false, frees: false },
  archive: { entry: "command", effect: "continues", touches: false, frees: true },
} as const satisfies Readonly<Record<RowKind, RowTraits>>;

/** A row with only a batch. It is the only kind that makes no other row obsolete. */
export const PLAIN = "append" satisfies RowKind;

/** A row that describes a segment of the archive. */
export const SEGMENT = "archive" satisfies RowKind;

export const traitsOf = (kind: RowKind): RowTraits => rowKinds[kind];

/** An SQL condition that matches the kinds of rows whose traits satisfy `matches`. */
export function kindIn(matches: (traits: RowTraits) => boolean): string {
  const kinds = Object.entries(rowKinds).filter(([, traits]) => matches(traits));
  return `kind IN (${kinds.map(([kind]) => `'${kind}'`).join(", ")})`;
}

/** An SQL condition for the rows that may make records of their own log obsolete. */
export const IS_FREEING = `frees = 1 AND ${kindIn(({ frees }) => frees)}`;
