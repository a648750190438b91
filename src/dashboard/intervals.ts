/**
 * How often the dashboard polls. Each request is billed: a status each second would use up the free plan's
 * daily requests in nine hours.
 */

/** The polling interval for the status, in the Nodes view and in all other views. */
export const statusPollMs = { nodes: 1_000, others: 5_000 };

/** The user counts as idle after this long without keyboard or pointer input. */
export const IDLE_AFTER_MS = 600_000;

/** How often an idle dashboard repeats its requests. */
export const IDLE_POLL_MS = 60_000;
