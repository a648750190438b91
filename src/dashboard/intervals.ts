/**
 * How often the dashboard polls. Each request is billed: a status each second would use up the free plan's
 * daily requests in nine hours.
 */

/** How often the nodes are asked how they are, ms: in the view that shows them, and in the other views. */
export const statusPollMs = { nodes: 1_000, others: 5_000 };

/** The dashboard counts as used for this long after the last key or move of the pointer. */
export const IDLE_AFTER_MS = 600_000;

/** How often an idle dashboard repeats its requests. */
export const IDLE_POLL_MS = 60_000;
