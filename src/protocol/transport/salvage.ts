// The requests of a salvage, which reads what is left on a node after its shard has lost its majority.

import type { SplitPoint } from "../../core/log/splits.ts";
import type { Block } from "../../core/log/types.ts";
import type { Entry, Index, Term } from "../../core/raft/types.ts";

/** Asks one node for its rows after an index, committed or not. The limits are those of `RowsQuery`. */
export interface SalvageRequest {
  readonly kind: "salvage";
  readonly after: Index;
  readonly bytesMax: number;
  readonly countMax: number;
}

export interface Salvaged {
  readonly kind: "salvaged";
  /** All intact rows from the request's `after` up to `upTo`. */
  readonly entries: readonly Entry[];
  readonly upTo: Index;
  /** The row at `upTo`, if it is damaged, and the name of its log, if that is known. */
  readonly damaged: { readonly index: Index; readonly log: string | null } | null;
  readonly lastIndex: Index;
  readonly lastTerm: Term;
  /**
   * The node has only the beginning of a Raft snapshot. So it lacks rows that later entries replace, and
   * those entries too.
   */
  readonly isPartial: boolean;
  /** The splits in the node's log, at any step. Null if a step is damaged. */
  readonly splits:
    | readonly (Pick<SplitPoint, "at" | "regions"> & Readonly<Record<"isSplit" | "isReleased", boolean>>)[]
    | null;
}

/** Asks one node for a block of the segment with this name. */
export interface SalvageBlockRequest {
  readonly kind: "salvage-block";
  readonly name: string;
  readonly offset: number;
  readonly block: Block;
}

export interface SalvagedBlock {
  readonly kind: "salvaged-block";
  /** Null if the object is gone, or is damaged. */
  readonly entries: readonly Entry[] | null;
}
