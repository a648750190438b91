/**
 * The index of logs by the time of their next sweep (decision 45). The time is in the row of a log's state,
 * so a truncation or garbage collection removes both together. Each node keeps its own times.
 */

import type { Incarnation } from "../../core/log/view.ts";
import type { Index } from "../../core/raft/types.ts";

export interface SweepIndex {
  /** The first logs of a range as of the entry `upTo`, ordered by time and then by row. */
  due(range: DueRange, limit: number, upTo: Index): readonly ScheduledLog[];
  /** The index at which the first `limit` rows in (after, upTo] end. Compacted rows have gaps. */
  pageEnd(after: Index, limit: number, upTo: Index): Index;
  /** The logs with a batch or a state in (after, until], unless they have a state in (until, upTo]. */
  changed(after: Index, until: Index, upTo: Index): readonly ScheduledLog[];
  /** Gives a log another time. Infinity takes it out of the index. */
  move(log: Incarnation, at: number): void;
  /** The entry up to which the times take all appends into account. */
  watermark(): Index;
  saveWatermark(index: Index): void;
  /** Whether garbage collection has dealt with all trims up to `index`. */
  isCollected(index: Index): boolean;
}

/** A log that can expire or has a retention. */
export interface ScheduledLog {
  readonly incarnation: Incarnation;
  /** Its time in the index, in ms since the epoch. Infinity if it is not in the index. */
  readonly at: number;
}

/** A part of the index. It begins after the row `index` of the time `at`, and includes the time `until`. */
export interface DueRange {
  readonly at: number;
  readonly index: number;
  readonly until: number;
}
