/** Values by the names of their lines; null: not known. */
export type Values = Readonly<Record<string, number | null>>;

/** What one chart shows. */
interface Measure {
  readonly name: string;
  readonly of: (before: Scrape, now: Scrape, seconds: number) => Values;
}

/** The charts, in this order. */
export const measures: readonly Measure[] = [
  { name: "Time until an append is committed, ms", of: quantiles("append_duration_seconds") },
  { name: "Appends a second", of: rate("append_duration_seconds_count") },
  { name: "Reads a second", of: rate("read_duration_seconds_count") },
  { name: "Records a second", of: rate("appended_records_total") },
  { name: "Bytes of records a second", of: rate("appended_bytes_total") },
  { name: "Calls to other nodes a second", of: rate("peer_calls_total") },
  { name: "Refusals and failures a second", of: rate("refusals_total", "failures_total") },
  {
    name: "Elections begun",
    of: (before, now) => ofNodes(now, (node) => increase("elections_total", before, now, node)),
  },
  { name: "Requests in flight", of: (_, now) => ofNodes(now, (node) => now.sum("requests", node)) },
  { name: "Storage, MB", of: (_, now) => ofNodes(now, (node) => inMb(now.sum("storage_bytes", node))) },
];

const inMb = (bytes: number | null): number | null => bytes && bytes / 1_000_000;

const total = (values: readonly (number | null)[]): number =>
  values.reduce<number>((sum, one) => sum + (one ?? 0), 0);

/** A line for each node, even if it does not answer. */
function ofNodes(now: Scrape, show: (node: string) => number | null): Values {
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
 * How much a counter has grown; null: the node did not answer both times. It begins at 0 again when the
 * node's object restarts.
 */
function increase(counter: string, before: Scrape, now: Scrape, node: string, le?: string): number | null {
  const [from, to] = [before.sum(counter, node, le), now.sum(counter, node, le)];
  if (from === null || to === null) return null;
  return to < from ? to : to - from;
}

/** The time within which half of the requests were served, and 99 of 100. */
function quantiles(histogram: string): Measure["of"] {
  return (before, now) => {
    const buckets = bucketIncreases(`${histogram}_bucket`, before, now);
    return { p50: quantile(0.5, buckets), p99: quantile(0.99, buckets) };
  };
}

/** A bucket of a histogram: how many new durations lie up to a bound. */
interface Bucket {
  /** The upper bound, s; `Infinity` in the last bucket. */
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
 * The time within which this share of the durations ended, ms; null: there are none. Like Prometheus, it
 * assumes an even spread within a bucket.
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

  /** The sum of a node's lines of this name, or of one bucket; null: the node did not answer. */
  sum(name: string, node: string, le?: string): number | null {
    if (!this.of("up").some((line) => line.node === node && line.value === 1)) return null;
    return total(this.of(name).map((line) => (line.node === node && line.le === le ? line.value : 0)));
  }
}
