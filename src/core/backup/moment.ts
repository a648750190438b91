import type { LogEntry } from "../log/types.ts";
import type { Index } from "../raft/types.ts";

/** Up to where a backup is restored: the last index, and the last ms since the epoch. */
export interface Moment {
  readonly index: number;
  readonly time: number;
}

/** The moment at the end of any backup. */
export const theEnd: Moment = { index: Number.POSITIVE_INFINITY, time: Number.POSITIVE_INFINITY };

/** Whether an entry came after the moment. */
export function isLate({ timestamp }: Pick<LogEntry, "timestamp">, index: Index, until: Moment): boolean {
  return index > until.index || timestamp > until.time;
}
