import type { Durations } from "../transport/status.ts";

/** From a read in memory to a request that waits for an election. Most lie where round trips between regions do. */
const boundsMs: readonly number[] = [5, 10, 25, 50, 75, 100, 150, 200, 300, 500, 1_000, 2_500, 5_000, 10_000];

/** Counts durations by their length. */
export class Histogram implements Durations {
  readonly boundsMs = boundsMs;
  readonly counts: number[] = Array(boundsMs.length + 1).fill(0);
  sumMs = 0;

  add(ms: number): void {
    const found = boundsMs.findIndex((bound) => ms <= bound);
    const at = found === -1 ? boundsMs.length : found;
    this.counts[at] = (this.counts[at] ?? 0) + 1;
    this.sumMs += ms;
  }
}
