import { SETTLED_RECORDS } from "../bench/memory.ts";
import { ORDERS_PER_SECOND } from "../bench/reference/workload.ts";
import type { Row } from "../bench/regions/row.ts";
import type { Result } from "../bench/results.ts";
import { median } from "../bench/statistics.ts";
import { yardstickOf } from "../bench/workloads.ts";
import { shopMonth } from "../cost/shop.ts";
import { table } from "../reference/table.ts";
import { CHART_TITLE } from "./chart.ts";
import { measuredText, type WithConditions } from "./conditions.ts";
import { invoiceTimes, longestInvoiceWait } from "./handlers.ts";
import { incidentDetails } from "./incidents.ts";
import type { Figures } from "./parts.ts";
import { readme } from "./readme.ts";
import { faultTitles, longestWait, msText, outages, type Regions, waitText } from "./regions.ts";
import {
  type Comparison,
  peerTitles,
  peerWorkloads,
  rateTitles,
  resultIn,
  timedWorkloads,
} from "./workloads.ts";

/**
 * The paragraphs between `<!-- figures: NAME -->` and `<!-- /figures -->`. A mark without a name gets
 * `readme`.
 */
export const blocks: Readonly<Record<string, (figures: Figures) => readonly string[]>> = {
  readme,
  // For users. The blocks after these have the full tables and their conditions.
  chart: () => [picture("../images")],
  "request-times": requestTimes,
  waits,
  incidents: ({ incidents }) => [incidentDetails(incidents.runs)],
  rates: localRates,
  "shop-bill": shopBill,
  // For developers.
  "incident-conditions": ({ incidents }) => [measuredText(`in single runs, ${withDistances}`, incidents)],
  latency,
  pauses,
  failover,
  throughput,
  processor,
  peers,
  handlers,
  logs,
  state,
  accounts,
  readers,
  bill,
  memory,
};

const withDistances = "with simulated distances and storage in memory";

const picture = (folder: string): string => `<picture>
  <source media="(prefers-color-scheme: dark)" srcset="${folder}/figures-dark.svg">
  <img alt="${CHART_TITLE}" src="${folder}/figures-light.svg" width="640">
</picture>`;

function requestTimes({ three, five, reference }: Figures): readonly string[] {
  const line = (title: string, { rows }: Regions, name: string) => [
    title,
    ...(rows[name] ?? []).map((row) => msText(row.measured)),
  ];
  const rows = [
    line("An append", three, "append"),
    line("A default read, on the paid plan", three, "read"),
    line("An append, with five nodes instead of three", five, "append"),
  ];
  return [
    table(["With the leader in `wnam`, from", "`wnam`", "`enam`", "`weur`"], rows),
    `These are best times. In [a shop with 1,000 customers](../development/benchmarks.md#the-reference-application) in all three regions, the median append took **${msText(reference.medianMs)}**.`,
  ];
}

function waits({ three }: Figures): readonly string[] {
  const rows = Object.entries(faultTitles).map(([name, title]) => [
    title,
    waitText(longestWait(three, [name], "new")),
    waitText(longestWait(three, [name], "open")),
  ]);
  return [table(["When", "A new request", "An open connection"], rows)];
}

function localRates({ throughput: part, logs: many, state: stateful }: Figures): readonly string[] {
  const rows = [
    ["Single appends, from 64 connections", `${rate(resultIn(part, "append-64"))} records a second`],
    ["Batches of 1,000 records", `${rate(resultIn(part, "batch-1000-json"))} records a second`],
    ["A handler with a 200 ms `fetch`, over 96 logs", perSecond(many.jobs, "records")],
    ["Calls to one log, from 64 callers", perSecond(stateful.decisions, "calls")],
  ];
  return [table(["Load", "Rate"], rows)];
}

function shopBill({ bills, "live-bill": live }: Figures): readonly string[] {
  return [
    `[A shop](../development/benchmarks.md#the-bill-of-the-shop) with 1,000 customers, two handlers and ten orders a second costs **$${live.dollarsPerMonth.toFixed(0)}** in its first month, as counted on a local cluster. ${growthText(bills)} At one order a second, it costs ${priceText(bills, "tenth")}.`,
  ];
}

function latency({ three, five }: Figures): readonly string[] {
  const line = (title: string, { rows }: Regions, name: string, key: "measured" | "limit" = "measured") => [
    title,
    ...(rows[name] ?? []).map((row) => msText(row[key])),
  ];
  const rows = [
    line("**three nodes:** the network alone", three, "append", "limit"),
    line("an append", three, "append"),
    line("the first append to a new log", three, "first-append"),
    line("a linearizable read, on the paid plan", three, "read"),
    line("the slowest of 100 appends that a session sends without waiting", three, "session"),
    line("**five nodes:** the network alone", five, "append", "limit"),
    line("an append", five, "append"),
    line("a linearizable read, on the paid plan", five, "read"),
  ];
  return [
    table(["with the leader in wnam, from", "wnam", "enam", "weur"], rows),
    `Each time is the best of five tries, minus the time of a local read (about ${msText(three.localMs)}).\n${measuredText(withDistances, three, five)}`,
  ];
}

function pauses({ three, five, sixteen }: Figures): readonly string[] {
  const cell = (cluster: Regions, name: string): string =>
    name in cluster.rows
      ? `${waitText(longestWait(cluster, [name], "new"))} (${waitText(longestWait(cluster, [name], "open"))})`
      : "–";
  const rows = Object.entries(faultTitles).map(([name, title]) => [
    title,
    ...[three, five, sixteen].map((cluster) => cell(cluster, name)),
  ]);
  return [
    table(["what happens", "three nodes", "five nodes", "sixteen shards"], rows),
    measuredText(`in single runs, ${withDistances}`, three, five, sixteen),
  ];
}

function failover({ processes: part }: Figures): readonly string[] {
  const { timesMs } = part;
  return [
    `The median of ${timesMs.length} failovers took **${msText(median(timesMs))}**, and the slowest ${msText(Math.max(...timesMs))}.\n${measuredText("with default timeouts and without distances", part)}`,
  ];
}

function throughput({ throughput: part }: Figures): readonly string[] {
  const rows = Array.from(rateTitles, ([workload, title]) => {
    const [own, plain] = [resultIn(part, workload), resultIn(part, workload, "naive")];
    const share = own && plain && (100 * own.medians.recordsPerSecond) / plain.medians.recordsPerSecond;
    return [title, rate(own), rate(plain), share === undefined ? "–" : `${share.toFixed(0)} %`];
  });
  const head = ["records a second", "Timberline, three copies", "one plain Durable Object", "ratio"];
  return [table(head, rows), comparedText(part)];
}

const ratioText = (result: Result | undefined): string =>
  result?.ratios ? `${result.ratios.processorUs.toFixed(1)} ×` : "–";

function processor({ processor: part }: Figures): readonly string[] {
  const rows = timedWorkloads.map((workload) => [
    `\`${workload}\``,
    yardstickOf(workload).contender,
    ratioText(resultIn(part, workload)),
  ]);
  return [table(["workload", "yardstick", "processor time"], rows), comparedText(part)];
}

function peers({ peers: part }: Figures): readonly string[] {
  const rows = Array.from(peerTitles, ([name, title]) => [
    title,
    ...peerWorkloads.map((workload) => ratioText(resultIn(part, workload, name))),
  ]);
  return [table(["appends of 100 bytes", "1 connection", "64 connections"], rows), comparedText(part)];
}

function handlers({ handlers: part, idle }: Figures): readonly string[] {
  const rows = [
    ...invoiceTimes(part).map(({ region, measured, limit }) => [
      `from an order to its invoice, with the leader and the client in ${region}`,
      `${msText(measured)}, of which the network needs ${msText(limit)}`,
    ]),
    ...outages.map((name) => [
      `the longest wait for an invoice when ${faultTitles[name]}`,
      waitText(longestInvoiceWait(part, [name])),
    ]),
    ["a backlog in one log, in order", perSecond(part.backlog[0])],
    ["the same with the invoices in another shard", perSecond(part.backlog[1])],
    [
      "a change of leader and the next invoice, with 100 idle logs; with 100,000",
      `${msText(idle.fewMs)}; ${msText(idle.measured)}`,
    ],
  ];
  return [table(["three nodes, default options", "measured"], rows), measuredText(withDistances, part, idle)];
}

function logs({ logs: part }: Figures): readonly string[] {
  const rows = [
    ["jobs that one handler routes to 96 logs, each with a `fetch` of 200 ms", perSecond(part.jobs, "jobs")],
    ["a backlog of 2,000 logs with one order each", perSecond(part.backlog)],
    [
      "a healthy log's slowest job while 50 others hang; send garbage; emit to a deleted log",
      part.waits.map(waitText).join("; "),
    ],
  ];
  return [table(["three nodes, default options", "measured"], rows), measuredText(withDistances, part)];
}

function state({ state: part }: Figures): readonly string[] {
  const ms = (row: Row | undefined): string => msText(row?.measured ?? null);
  const rows = [
    ["one call, until its result", ms(part.call)],
    ["30 withdrawals at once from one account", ms(part.withdrawals)],
    ["one account with 64 callers", perSecond(part.decisions, "calls")],
    ["a backlog in one log, with a state of 1 KiB", perSecond(part.backlog, "records")],
    ["the slowest call while any one region fails or hangs", waitText(part.outage)],
    ["how late a sleeping shard appends a timer's record", ms(part.timers[0])],
    ["the same while the leader's region hangs", waitText(part.timers[1])],
  ];
  return [
    table(["three nodes, callers beside the leader", "measured"], rows),
    measuredText(withDistances, part),
  ];
}

function accounts({ accounts: part }: Figures): readonly string[] {
  const rows = part.rows.map(({ what, measured }) => [what, `${Number(measured?.toPrecision(2))}`]);
  return [table(["1,000 accounts", "measured"], rows), measuredText(withDistances, part)];
}

function readers({ readers: part }: Figures): readonly string[] {
  const rows = part.rows.map(({ what, measured, note }) => [what, `${measured?.toFixed(0)} (${note})`]);
  const title = "1,000 readers of a state that changes ten times a second";
  return [table([title, "measured"], rows), measuredText(withDistances, part)];
}

const rates = { shop: ORDERS_PER_SECOND, tenth: ORDERS_PER_SECOND / 10 };

const priceText = (bills: Figures["bills"], load: keyof typeof rates): string =>
  `$${shopMonth(bills[load], rates[load]).total.toFixed(0)}`;

const monthlyGrowth = (bills: Figures["bills"]): string =>
  `about ${shopMonth(bills.shop, rates.shop).storedGb.toFixed(0)} GB a month`;

const growthText = (bills: Figures["bills"]): string =>
  `Storage grows by ${monthlyGrowth(bills)}, because it keeps every invoice.`;

function bill({ bills, "live-bill": live }: Figures): readonly string[] {
  const line = (title: string, load: keyof typeof rates) => {
    const { rows, requests } = bills[load];
    return [title, rows.toFixed(1), requests.toFixed(1), priceText(bills, load)];
  };
  const rows = [line("ten a second, 26 million a month", "shop"), line("one a second", "tenth")];
  const { date, commit } = bills.conditions;
  return [
    `At ten orders a second, [a live cluster](#storage) wrote ${live.rowsPerOrder.toFixed(1)} rows for each. That makes **$${live.dollarsPerMonth.toFixed(0)}** for the first month. ${growthText(bills)}\n${measuredText(withDistances, live)}`,
    "A simulation, which the tests use, also counts a smaller load:",
    table(["orders", "rows for each", "requests for each", "a month"], rows),
    `Counted on workerd's SQLite, [in simulated time](#storage) (${date}, commit \`${commit}\`).`,
  ];
}

function memory({ memory: part }: Figures): readonly string[] {
  const sizes = part.samples
    .filter((sample) => sample.records === SETTLED_RECORDS || sample === part.samples.at(-1))
    .map(({ records, residentMiB }) => `${residentMiB} MiB with ${records.toLocaleString("en")} records`);
  return [`The whole local runtime used ${sizes.join(", and ")}.\n${measuredText("with three nodes", part)}`];
}

function comparedText(part: WithConditions<Comparison>): string {
  const rounds = part.rounds === 1 ? "in one round" : `as medians of ${part.rounds} rounds`;
  return measuredText(
    `${rounds} of ${part.seconds} s, without distances and with storage ${part.storage}`,
    part,
  );
}

/** Runs differ too much for a third digit. */
const rounded = (value: number): string => value.toLocaleString("en", { maximumSignificantDigits: 2 });

const perSecond = (row: Row | undefined, unit = "orders"): string =>
  row?.measured ? `${rounded(row.measured)} ${unit} a second` : "–";

const rate = (result: Result | undefined): string =>
  result ? rounded(result.medians.recordsPerSecond) : "–";
