/**
 * A user's two token buckets in each shard. A call that exceeds either gets `too-many-requests`. All tokens
 * with the same prefix and subject share them, and a new leader starts with full buckets. Repeating a stored
 * call is free. The calls of your Worker's own code have no rate, even if they name a `caller`.
 */
export interface CallRate {
  /** How many calls may come at once. The default is 100. */
  readonly burstCalls: number;
  /** The default is 5, and the minimum is 0.001. */
  readonly callsPerSecond: number;
  /** How many bytes of records and ids may come at once. The default is 64 KiB. One call always fits. */
  readonly burstBytes: number;
  /** The default is 2 KiB. */
  readonly bytesPerSecond: number;
}

export const defaultCallRate: CallRate = {
  burstCalls: 100,
  callsPerSecond: 5,
  burstBytes: 65_536,
  bytesPerSecond: 2_048,
};

export const CALLS_PER_SECOND_MIN = 0.001;
