import type { ClusterStatus } from "../../client/cluster-status.ts";
import { historyHook, type Polled } from "../hooks.ts";
import { IDLE_POLL_MS } from "../intervals.ts";
import { Chart } from "../rates/chart.tsx";

/** The lag of each handler at one time. */
export interface LagSample {
  /** Milliseconds since the epoch. */
  readonly at: number;
  /** The lag in records, by handler name. */
  readonly lags: ReadonlyMap<string, number>;
}

/** How long samples are kept. */
const SPAN_MS = 900_000;
/** If no status comes for longer than this, the line has a gap. */
const GAP_MS = 2 * IDLE_POLL_MS;

function sampleOf({ at, value: { handlers = [] } }: Polled<ClusterStatus>): LagSample {
  // A shard without a leader reports no lag. Plotting that as zero would suggest that the handler caught up.
  const known = handlers.filter(({ complete, lag }) => complete || lag > 0);
  return { at, lags: new Map(known.map(({ name, lag }) => [name, lag])) };
}

export const useLagHistory = historyHook<ClusterStatus, LagSample>((samples, before, now) => {
  const earlier = samples.length === 0 ? [sampleOf(before)] : samples;
  const gap = now.at - before.at > GAP_MS ? [{ at: before.at + GAP_MS, lags: new Map() }] : [];
  return [...earlier, ...gap, sampleOf(now)].filter(({ at }) => at > now.at - SPAN_MS);
});

/** Shows whether a handler catches up or falls behind. */
export function LagChart({
  of: name,
  samples,
}: {
  readonly of: string;
  readonly samples: readonly LagSample[];
}) {
  const points = samples.map(({ at, lags }) => ({
    at: at / 1_000,
    values: { records: lags.get(name) ?? null },
  }));
  return (
    <div class="charts">
      <Chart name="Lag" points={points} />
    </div>
  );
}
