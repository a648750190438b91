import { batchOf, decodeLogEntry } from "../../core/log/entry-codec.ts";
import { ENTRY_BYTES_MAX } from "../../core/log/limits.ts";
import type { LogEntry, Segment, StoredBatch } from "../../core/log/types.ts";
import type { Persist, SnapshotWrite } from "../../core/raft/ready.ts";
import { type Entry, type EntryKind, type Index, toIndex } from "../../core/raft/types.ts";
import { StorageError } from "./contract.ts";

/** `ENTRY_BYTES_MAX` bounds a batch. This bounds the rest of an entry, with a log's state at its limits. */
const FRAMING_BYTES_MAX = 20_000;

/** About the size of a row without the data of its entry, but with its index entries, bytes. */
export const ROW_BYTES = 300;

/**
 * Null for a no-op or a configuration, which belong to no log. Throws `CodecError` for data that no encoder
 * wrote.
 */
export const toLogEntry = ({ kind, data }: Entry): LogEntry | null =>
  kind === "command" ? decodeLogEntry(data) : null;

/** The last index once `persist` is written to a log that ends at `lastIndex`. Throws `StorageError`. */
export function lastIndexAfter({ truncateFrom, snapshot, append }: Persist, lastIndex: number): number {
  if (truncateFrom !== null && truncateFrom < 1)
    throw new StorageError("misuse", "truncation before the first entry");
  let last = truncateFrom === null ? lastIndex : Math.min(lastIndex, truncateFrom - 1);
  if (snapshot !== null) last = lastAfterSnapshot(snapshot, last);
  for (const entry of append) {
    last += 1;
    if (entry.index !== last)
      throw new StorageError("misuse", `entry ${entry.index} where ${last} was due`, entry.index);
    assertFits(entry);
  }
  return last;
}

/** A snapshot's rows have gaps, but come after the existing rows. */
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

/** The platform does not enforce its limit for a row everywhere, so it is checked here. */
function assertFits({ index, data }: Entry): void {
  if (data.length <= ENTRY_BYTES_MAX + FRAMING_BYTES_MAX) return;
  throw new StorageError("misuse", `entry ${index} has ${data.length} bytes, too many for a row`, index);
}

/** Throws `StorageError` unless the rows follow each other from `from` on. */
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
  throw new StorageError("misuse", `entry ${index} tells of no segment`, index);
}

/**
 * The value that a metadata entry's row holds; null if it removes the value. Throws `StorageError` for any
 * other row.
 */
export function toMetadataValue({ index, data }: Entry): Uint8Array | null {
  const logged = decodeLogEntry(data);
  if (logged.kind === "metadata") return logged.value;
  throw new StorageError("misuse", `entry ${index} holds no metadata`, index);
}

/** A row has the kind of its log entry, but a change that trims has a kind of its own. */
export type RowKind = Exclude<EntryKind, "command"> | LogEntry["kind"] | "trim";

interface RowTraits {
  /** The kind of the entry for consensus. */
  readonly entry: EntryKind;
  /** Its effect on the incarnation of a log; null if it belongs to no log. */
  readonly effect: "begins" | "goes on" | "ends" | null;
  /** Whether it may change what readers of the log see. */
  readonly touches: boolean;
  /** Whether records may be obsolete once it is committed. */
  readonly frees: boolean;
}

/** The traits of each kind of row, from which the statements are built. */
const rowKinds = {
  noop: { entry: "noop", effect: null, touches: false, frees: false },
  configuration: { entry: "configuration", effect: null, touches: false, frees: false },
  create: { entry: "command", effect: "begins", touches: true, frees: false },
  append: { entry: "command", effect: "goes on", touches: true, frees: false },
  alter: { entry: "command", effect: "goes on", touches: true, frees: false },
  trim: { entry: "command", effect: "goes on", touches: true, frees: true },
  delete: { entry: "command", effect: "ends", touches: true, frees: true },
  metadata: { entry: "command", effect: "goes on", touches: false, frees: false },
  archive: { entry: "command", effect: "goes on", touches: false, frees: true },
} as const satisfies Readonly<Record<RowKind, RowTraits>>;

/** A row with only a batch. It is the only kind that makes no other row obsolete. */
export const PLAIN = "append" satisfies RowKind;

/** A row that describes a segment of the archive. */
export const SEGMENT = "archive" satisfies RowKind;

export const traitsOf = (kind: RowKind): RowTraits => rowKinds[kind];

/** A condition on the column `kind`: one of the kinds for which `isOne` holds. */
export function kindIn(isOne: (traits: RowTraits) => boolean): string {
  const kinds = Object.entries(rowKinds).filter(([, traits]) => isOne(traits));
  return `kind IN (${kinds.map(([kind]) => `'${kind}'`).join(", ")})`;
}

/** A condition for the rows after which records of their own log may be obsolete. */
export const IS_FREEING = `frees = 1 AND ${kindIn(({ frees }) => frees)}`;
