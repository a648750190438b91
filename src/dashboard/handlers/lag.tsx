import type { ClusterStatus } from "../../client/cluster-status.ts";
import { historyHook, type Polled } from "../hooks.ts";
import { IDLE_POLL_MS } from "../intervals.ts";
import { Chart } from "../rates/chart.tsx";

/** The lag of each handler at one time. */
export interface LagSample {
  /** ms since the epoch. */
  readonly at: number;
  /** Records, by the handler's name. */
  readonly lags: ReadonlyMap<string, number>;
}

/** How long samples are kept, ms. */
const SPAN_MS = 900_000;
/** If no status comes for longer than this, the line has a gap, ms. */
const GAP_MS = 2 * IDLE_POLL_MS;

function sampleOf({ at, value: { handlers = [] } }: Polled<ClusterStatus>): LagSample {
  // Without a leader nothing is counted. That must not look as if the handler had caught up.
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
