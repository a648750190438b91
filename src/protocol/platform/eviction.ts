// The limits of `routing/prestart.ts`, which the cost model needs too.

/** The platform evicts no object that was idle for less than this. */
export const EVICTION_MS = 10_000;

/** Enough for both followers and a runner, or for a majority of seven nodes. */
export const PRESTARTS_MAX = 3;
