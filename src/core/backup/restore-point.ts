import type { LogEntry } from "../log/types.ts";
import type { Index } from "../raft/types.ts";

/** How far a backup is restored. Both bounds are inclusive, and `time` is in ms since the epoch. */
export interface RestorePoint {
  readonly index: number;
  readonly time: number;
}

/** The restore point at the end of any backup. */
export const theEnd: RestorePoint = { index: Number.POSITIVE_INFINITY, time: Number.POSITIVE_INFINITY };

/** Whether an entry came after the restore point. */
export function isLate(
  { timestamp }: Pick<LogEntry, "timestamp">,
  index: Index,
  until: RestorePoint,
): boolean {
  return index > until.index || timestamp > until.time;
}
