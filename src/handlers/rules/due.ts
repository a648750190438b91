/**
 * The keys of the index by due time (`SetMetadataEntry.due`). The index has several queues, each with its own
 * prefix. A leader reads a queue from its start until it meets an entry that is not due yet.
 */
import { sortable } from "../../base/sortable.ts";
import type { Control, Delay } from "./state.ts";

export const queues = {
  cursors: (handler: string) => `cursors ${handler} `,
  timers: "timers ",
  results: "results ",
} as const;

/** A wait that only an operator can end. */
export const PARKED: Delay = { until: Number.MAX_SAFE_INTEGER, ms: Number.MAX_SAFE_INTEGER };

/** The key of a timer or of a result. */
export const dueKey = (queue: "timers" | "results", at: number): string => queues[queue] + sortable(at);

/** The time in a key from `dueKey`. */
export const timeIn = (key: string): number => Number(key.split(" ")[1]);

/**
 * The key of a waiting cursor. It begins with the stamp of the last resume. So the next resume makes all
 * cursors due at once, even stopped ones, without a write for each.
 */
export const cursorDueKey = (handler: string, { resumedAt }: Control, { until, ms }: Delay): string =>
  `${queues.cursors(handler)}${sortable(resumedAt)} ${sortable(until)} ${ms}`;

/** The wait in a key from `cursorDueKey`, or null if a resume has ended it. */
export function delayIn(key: string, { resumedAt }: Control): Delay | null {
  const [stamp, until = 0, ms = 0] = key.split(" ").slice(2).map(Number);
  return stamp === resumedAt ? { until, ms } : null;
}
