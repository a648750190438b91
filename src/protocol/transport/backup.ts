// The queries of a backup, and the requests of a salvage, which reads what is left on a node after its shard
// has lost its majority.

import type { CopyChanges, CopyPosition } from "../../backup/changes.ts";
import type { SalvageLoss } from "../../backup/sections.ts";
import type { Slots } from "../../log/slot.ts";
import type { SplitPoint } from "../../log/splits.ts";
import type { Block, LoggedBatch, LogId, Segment, Seq } from "../../log/types.ts";
import type { Index, Term } from "../../raft/types.ts";

export interface PartRange {
  readonly from: CopyPosition;
  /** The part ends once it has about this size. */
  readonly bytesMax: number;
}

/** The next changes of a copy. They are from its start if the node's log does not reach back far enough. */
export interface BackupPart {
  readonly changes: CopyChanges;
  /** The segment that the changes add. A part ends there, because its records take a while to fetch. */
  readonly archived: { readonly log: LogId; readonly segment: Segment } | null;
  /** The damage that a salvage has skipped. */
  readonly losses: readonly SalvageLoss[];
}

export interface BackupQuery extends PartRange {
  readonly kind: "backup";
  /** Includes the logs that a split has moved away. A salvage needs them if their new shard is lost. */
  readonly withMoved?: boolean;
}

export interface BackupResult extends BackupPart {
  readonly kind: "backup";
  /** The slots of the shard as of the answer's index. Logs with other slots are left over from a split. */
  readonly slots: Slots;
  /** The size of the node's storage. */
  readonly storedBytes: number;
}

/** Batches of one incarnation of a log that are in segments. */
export interface ArchivedQuery {
  readonly kind: "archived";
  readonly log: LogId;
  readonly from: Seq;
  readonly until: Seq;
  /** As in `PageQuery`. */
  readonly bytesMax: number;
}

/** Archived batches, except those that no reader can ask for any more. */
export interface ArchivedResult {
  readonly kind: "archived";
  readonly batches: readonly LoggedBatch[];
  /** Where the next batches begin. */
  readonly next: Seq;
}

/** The requests of a salvage. Each goes to one particular node, which answers straight from its storage. */
export type SalvageRequest =
  | { readonly kind: "salvage-summary" }
  | ({ readonly kind: "salvage" } & PartRange)
  /** A block of the segment with this name. */
  | { readonly kind: "salvage-block"; readonly name: string; readonly offset: number; readonly block: Block };

export type SalvageAnswer =
  | SalvageSummary
  | ({ readonly kind: "salvaged" } & LogEnd & BackupPart)
  /** Null if the object is gone, or is damaged. */
  | { readonly kind: "salvaged-block"; readonly batches: readonly LoggedBatch[] | null };

/** The last entry of a survivor's last whole transaction, committed or not. */
interface LogEnd {
  readonly lastIndex: Index;
  readonly lastTerm: Term;
}

export interface SalvageSummary extends LogEnd {
  readonly kind: "salvage-summary";
  /** What the node lacks after `lastIndex`. */
  readonly losses: readonly SalvageLoss[];
  readonly storedBytes: number;
  /** The splits that the node knows, at any step. Null if a step is damaged. */
  readonly splits:
    | readonly (Pick<SplitPoint, "at" | "regions"> & Readonly<Record<"isSplit" | "isReleased", boolean>>)[]
    | null;
}
