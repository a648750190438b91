import { type Setup, withDistantCluster } from "../bench/regions/cluster.ts";
import { faults, split } from "../bench/regions/faults.ts";
import { latencies, localReadMs, measureLatency } from "../bench/regions/latencies.ts";
import { pauseRows, probeFault } from "../bench/regions/pauses.ts";
import type { Row } from "../bench/regions/row.ts";

/** The regions of `clientRegions`, in words. */
export const places = ["western North America", "eastern North America", "western Europe"];

/** The faults that users see, by their names in `bench --regions`. */
export const faultTitles: Readonly<Record<string, string>> = {
  restart: "the leader restarts",
  "leader-fails": "the leader's region fails",
  "leader-hangs": "the leader's region hangs",
  "follower-fails": "another region fails",
  "follower-hangs": "another region hangs",
  split: "a split moves the log",
};

/** Those of them in which a region is lost. */
export const outages = ["leader-fails", "leader-hangs", "follower-fails", "follower-hangs"];

export interface Regions {
  readonly localMs: number;
  /** The rows of `bench --regions`, by the name of a latency or a fault. */
  readonly rows: Readonly<Record<string, readonly Row[]>>;
}

export async function measureRegions(setup: Setup): Promise<Regions> {
  const rows: Record<string, readonly Row[]> = {};
  const isWhole = setup.shards === 1;
  let localMs = 0;
  await withDistantCluster(setup, false, async (cluster) => {
    await cluster.resetLeaders();
    localMs = await localReadMs(cluster);
    for (const [name, latency] of Object.entries(latencies))
      if (isWhole) rows[name] = await measureLatency(cluster, latency, localMs);
  });
  // After a fault, its region may count as sick and give up leadership. The next fault would then hit the
  // leader in place of a follower. So each gets a new cluster.
  for (const [name, fault] of Object.entries(faults)) {
    if (!(name in faultTitles) || (fault === split && !isWhole)) continue;
    rows[name] = await withDistantCluster(setup, false, async (cluster) => {
      await cluster.resetLeaders();
      const probes = await probeFault(cluster, fault, { from: undefined, kinds: [], faultMs: undefined });
      return pauseRows(cluster, fault, probes, localMs);
    });
  }
  return { localMs, rows };
}

const waiters = { new: /: (requests|new isolate)$/, open: /: open before$/ };

/** The longest wait in these faults: of a new request, or on a connection that was open before. */
export function longestWait({ rows }: Regions, names: readonly string[], who: keyof typeof waiters) {
  const waits = names.flatMap((name) => rows[name] ?? []).filter(({ what }) => waiters[who].test(what));
  return waits.sort((a, b) => (b.measured ?? 0) - (a.measured ?? 0))[0];
}

export const waitText = (row: Row | undefined): string =>
  row?.measured == null ? "–" : `${row.isCutOff ? "over " : ""}${(row.measured / 1_000).toFixed(1)} s`;

export const msText = (ms: number | null): string => (ms === null ? "–" : `${ms.toFixed(0)} ms`);
