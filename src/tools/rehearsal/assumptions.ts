/** Twice the six connections that Cloudflare allows. */
export const SLOW_RPCS = 12;

/**
 * What we assume about Cloudflare: the result of each program in `platform-probe.ts` under the strict
 * runtime. Readings of the clock are in milliseconds since the program began.
 */
export const assumptions = {
  "clock: while code computes": 0,
  "clock: in timers of 0 ms": [0, 0, 0, 0],
  "clock: in timers of 0.4 ms": [0, 0, 0, 0],
  "clock: in timers of 1.9 ms": [1, 2, 3, 4],
  "clock: in an interval of 2 ms": [2, 4, 6, 8],
  "clock: in overdue timers": [1, 2, 3, 4],
  "clock: behind a pending timer": "stands until it is cancelled",
  "alarm: set to its own time": "is lost",
  "alarm: set to 1 ms later": "fires",
  "slow calls that one object has open": SLOW_RPCS,
} as const;

export type Assumption = keyof typeof assumptions;
