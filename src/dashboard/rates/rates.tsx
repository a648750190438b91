import { ShardChoice, useClusterState } from "../cluster-state.tsx";
import { historyHook, type Polled, useQuery } from "../hooks.ts";
import { useSession } from "../session.ts";
import { ErrorNotice } from "../widgets.tsx";
import { Chart } from "./chart.tsx";
import { type ChartValues, chartMeasures, Scrape } from "./measures.ts";

const useSamples = historyHook(withSample);

/** The polling interval for metrics. Polling does not wake the cluster. */
const EVERY_MS = 1_000;

/** Live charts of the selected shard's activity. */
export function Rates() {
  const { client } = useSession();
  const { shard } = useClusterState();
  const { value: scrape, error } = useQuery(
    async (signal) => new Scrape(await client.cluster().metrics({ signal }), shard),
    shard,
    EVERY_MS,
  );
  const samples = useSamples(scrape?.shard === shard ? scrape : undefined, shard);
  return (
    <>
      <div class="row">
        <h1 class="grow">Rates</h1>
        <ShardChoice />
      </div>
      <ErrorNotice of={error} />
      <p class="soft">
        The last five minutes, while this view was open. A line has a gap where its node did not answer.{" "}
        <code>GET /metrics</code> has more, for Prometheus.
      </p>
      <div class="charts">
        {chartMeasures.map(({ name }, index) => (
          <Chart
            key={`${shard} ${name}`}
            name={name}
            points={samples.map(({ at, values }) => ({ at, values: values[index] ?? {} }))}
          />
        ))}
      </div>
    </>
  );
}

/** What is known of a cluster at a time. */
interface Sample {
  /** Seconds since the epoch. */
  readonly at: number;
  /** The values in the order of `chartMeasures`. Empty if the tab was hidden or the API did not answer. */
  readonly values: readonly ChartValues[];
}

/** How long samples are kept. */
const SPAN_S = 300;
/** Scrapes further apart than this leave a gap. It allows for the 5 seconds that a hanging node adds. */
const GAP_MS = 10_000;

/** Adds what has happened between two answers of `GET /metrics`. */
function withSample(
  samples: readonly Sample[],
  before: Polled<Scrape>,
  now: Polled<Scrape>,
): readonly Sample[] {
  const at = now.at / 1_000;
  const elapsedMs = now.at - before.at;
  const values =
    elapsedMs > GAP_MS ? [] : chartMeasures.map(({ of }) => of(before.value, now.value, elapsedMs / 1_000));
  return [...samples.filter((sample) => sample.at > at - SPAN_S), { at, values }];
}
