/**
 * The keys of the index by due time (`SetMetadataEntry.due`). The index has several queues, each with its own
 * prefix. A leader reads a queue from its start until it meets an entry that is not due yet.
 */
import { sortableNumber } from "../../base/sortable.ts";
import type { Delay, HandlerControl } from "./state.ts";

export const dueQueues = {
  cursors: (handler: string) => `cursors ${handler} `,
  timers: "timers ",
  results: "results ",
} as const;

/** A wait that only an operator can end. */
export const PARKED: Delay = { until: Number.MAX_SAFE_INTEGER, ms: Number.MAX_SAFE_INTEGER };

/** The key of a timer or of a result. */
export const dueKey = (queue: "timers" | "results", at: number): string =>
  dueQueues[queue] + sortableNumber(at);

/** The time in a key from `dueKey`. */
export const parseDueTime = (key: string): number => Number(key.split(" ")[1]);

/**
 * The key of a waiting cursor. It begins with the stamp of the last resume. So the next resume makes all
 * cursors due at once, even stopped ones, without a write for each.
 */
export const cursorDueKey = (handler: string, { resumedAt }: HandlerControl, { until, ms }: Delay): string =>
  `${dueQueues.cursors(handler)}${sortableNumber(resumedAt)} ${sortableNumber(until)} ${ms}`;

/** The wait in a key from `cursorDueKey`, or null if a resume has ended it. */
export function parseDueDelay(key: string, { resumedAt }: HandlerControl): Delay | null {
  const [stamp, until = 0, ms = 0] = key.split(" ").slice(2).map(Number);
  return stamp === resumedAt ? { until, ms } : null;
}
