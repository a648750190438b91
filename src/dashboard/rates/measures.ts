/** Computes the charts of the Rates view from two successive scrapes of `GET /metrics`. */

/** The value of each line of a chart, or null where it is unknown. */
export type ChartValues = Readonly<Record<string, number | null>>;

/** What one chart shows. */
interface Measure {
  readonly name: string;
  readonly of: (before: Scrape, now: Scrape, seconds: number) => ChartValues;
}

/** The charts, in this order. */
export const chartMeasures: readonly Measure[] = [
  { name: "Commit latency (ms)", of: quantiles("append_duration_seconds") },
  { name: "Appends per second", of: rate("append_duration_seconds_count") },
  { name: "Reads per second", of: rate("read_duration_seconds_count") },
  { name: "Records per second", of: rate("appended_records_total") },
  { name: "Record bytes per second", of: rate("appended_bytes_total") },
  { name: "Peer calls per second", of: rate("peer_calls_total") },
  { name: "Refusals and failures per second", of: rate("refusals_total", "failures_total") },
  {
    name: "Elections started",
    of: (before, now) => ofNodes(now, (node) => increase("elections_total", before, now, node)),
  },
  { name: "Requests in flight", of: (_, now) => ofNodes(now, (node) => now.sum("requests", node)) },
  { name: "Storage (MB)", of: (_, now) => ofNodes(now, (node) => inMb(now.sum("storage_bytes", node))) },
];

const inMb = (bytes: number | null): number | null => bytes && bytes / 1_000_000;

const total = (values: readonly (number | null)[]): number =>
  values.reduce<number>((sum, one) => sum + (one ?? 0), 0);

/** A line for each node, even if it does not answer. */
function ofNodes(now: Scrape, show: (node: string) => number | null): ChartValues {
  return Object.fromEntries(now.of("up").map(({ node }) => [`node ${node}`, show(node)]));
}

/** How fast counters grow, taken together. */
function rate(...counters: readonly string[]): Measure["of"] {
  return (before, now, seconds) =>
    ofNodes(now, (node) => {
      const all = counters.map((counter) => increase(counter, before, now, node));
      return all.includes(null) ? null : total(all) / seconds;
    });
}

/**
 * How much a counter grew, or null if the node missed either scrape. A decrease means that the node restarted
 * and began counting from 0.
 */
function increase(counter: string, before: Scrape, now: Scrape, node: string, le?: string): number | null {
  const from = before.sum(counter, node, le);
  const to = now.sum(counter, node, le);
  if (from === null || to === null) return null;
  return to < from ? to : to - from;
}

/** The median and the 99th percentile of a histogram, over the time between two scrapes. */
function quantiles(histogram: string): Measure["of"] {
  return (before, now) => {
    const buckets = bucketIncreases(`${histogram}_bucket`, before, now);
    return { p50: quantile(0.5, buckets), p99: quantile(0.99, buckets) };
  };
}

/** A cumulative histogram bucket, counting only the observations since the last scrape. */
interface Bucket {
  /** The upper bound in seconds. The last bucket has `Infinity`. */
  readonly bound: number;
  readonly count: number;
}

/** The buckets of all nodes together, by rising bound. Each count includes the lower buckets. */
function bucketIncreases(name: string, before: Scrape, now: Scrape): readonly Bucket[] {
  return Array.from(new Set(now.of(name).map(({ le }) => le)), (le) => ({
    bound: le === "+Inf" ? Number.POSITIVE_INFINITY : Number(le),
    count: total(now.of("up").map(({ node }) => increase(name, before, now, node, le))),
  }));
}

/**
 * A quantile in milliseconds, or null without observations. Like Prometheus, it interpolates linearly within
 * a bucket.
 */
function quantile(share: number, buckets: readonly Bucket[]): number | null {
  const wanted = share * (buckets.at(-1)?.count ?? 0);
  if (wanted === 0) return null;
  const at = buckets.findIndex(({ count }) => count >= wanted);
  const below = buckets[at - 1] ?? { bound: 0, count: 0 };
  const { bound, count } = buckets[at] ?? below;
  if (bound === Number.POSITIVE_INFINITY) return below.bound * 1_000;
  return (below.bound + ((bound - below.bound) * (wanted - below.count)) / (count - below.count)) * 1_000;
}

/** One line of `GET /metrics`, its value as a number. */
interface Line {
  /** The name, without the prefix `timberline_node_`. */
  readonly name: string;
  readonly node: string;
  /** The upper bound of a histogram's bucket. */
  readonly le: string | undefined;
  readonly value: number;
}

/** What one answer of `GET /metrics` says about the nodes of one shard. */
export class Scrape {
  readonly shard: string;
  readonly #lines: ReadonlyMap<string, readonly Line[]>;

  /** `text` is in the format of Prometheus. The labels of Timberline need no escapes. */
  constructor(text: string, shard = "0") {
    this.shard = shard;
    const samples = [...text.matchAll(/^timberline_node_(\w+)\{(.*\bnode="(\d+)".*)\} (\S+)$/gm)];
    const own = samples.filter(([line]) => (/\bshard="(\w+)"/.exec(line)?.[1] ?? "0") === shard);
    const lines = own.map(
      ([, name = "", labels = "", node = "", value]): Line => ({
        name,
        node,
        le: /\ble="(.*?)"/.exec(labels)?.[1],
        value: Number(value),
      }),
    );
    this.#lines = Map.groupBy(lines, ({ name }) => name);
  }

  of(name: string): readonly Line[] {
    return this.#lines.get(name) ?? [];
  }

  /** Sums a node's samples of a metric, or of one of its buckets. Returns null if the node is down. */
  sum(name: string, node: string, le?: string): number | null {
    if (!this.of("up").some((line) => line.node === node && line.value === 1)) return null;
    return total(this.of(name).map((line) => (line.node === node && line.le === le ? line.value : 0)));
  }
}
