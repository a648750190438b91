import { roundTripMs } from "../../src/protocol/platform/round-trips.ts";
import {
  type BilledWork,
  billedWorkOf,
  fullPriceOf,
  priceOf,
  prices,
  type Workload,
} from "../../src/tools/cli/cost.ts";
import { checkpointRowsOf, OVERHEAD_BYTES, type Records } from "./checkpoints.ts";

/** How far the model's price may be from that of the strict runtime's bill. */
export const TOLERANCE = 0.1;

/** Where the nodes and the producers are. The first node leads. */
export interface Places {
  readonly nodes: readonly string[];
  readonly producers: readonly string[];
}

export function distancesOf({ nodes, producers }: Places) {
  const toLeader = (region: string): number => roundTripMs(nodes[0] ?? region, region);
  const nearestTo = (region: string): string =>
    nodes.reduce((best, node) => (roundTripMs(region, node) < roundTripMs(region, best) ? node : best));
  const trips = nodes.map(toLeader).sort((a, b) => a - b);
  return {
    nodes: nodes.length,
    roundTripMs: Math.max(...trips),
    commitMs: trips[Math.floor(nodes.length / 2)] ?? 0,
    forwardMs: producers.map(nearestTo).map(toLeader),
  } satisfies Partial<Workload>;
}

export const monthS = 30 * 86_400;

export const scaled = ({ requests, rows, activeS }: BilledWork, factor: number): BilledWork => ({
  requests: requests * factor,
  rows: rows * factor,
  activeS: activeS * factor,
});

/** The work of one second, with its share of the checkpoints. */
export function fullWorkOf(load: Workload, records: Records): BilledWork {
  const second = billedWorkOf(load);
  return { ...second, rows: second.rows + checkpointRowsOf(load, records) };
}

/** The bill of a month as lines of text. */
export function tellMonth(load: Workload, records: Records): string {
  const { parts, total } = monthlyBill(fullWorkOf(load, records), load, records);
  const lines = parts.map(([what, amount, price]) => line(what, amount, price));
  return [...lines, line("with the plan", "", total)].join("\n");
}

/** The prices of a month in dollars, given the work of one second. */
export function monthlyBill(second: BilledWork, load: Workload, { bytes, keptDays }: Records) {
  const { appendsPerS, nodes, handlers = 0, emitting = 0, otherWritesPerS = 0 } = load;
  const copies = nodes * ((keptDays ?? 30) / 30 + emitting + (load.setsTimers ? handlers : 0));
  const work = scaled(second, monthS);
  const appends = appendsPerS * monthS;
  const requests = (appendsPerS + otherWritesPerS) * monthS;
  const storedGb = (appends * copies * (bytes + OVERHEAD_BYTES)) / 1e9;
  const parts = [
    ["requests and alarms of objects", millions(work.requests), priceOf(prices.requests, work.requests)],
    ["rows written", millions(work.rows), priceOf(prices.rows, work.rows)],
    ["duration", `${Math.round(work.activeS * 0.128)} GB-s`, priceOf(prices.activeS, work.activeS)],
    ["requests to the Worker", millions(requests), priceOf(prices.workerRequests, requests)],
    ["storage at the end of the month", `${storedGb.toFixed(1)} GB`, priceOf(prices.storedGb, storedGb)],
  ] as const;
  return { parts, storedGb, total: parts.reduce<number>((sum, [, , price]) => sum + price, prices.plan) };
}

/** Both for one append, with the full price of a month, and how far the model is off. */
export function compare(
  model: BilledWork,
  counted: BilledWork,
  { appendsPerS }: Workload,
): { readonly text: string; readonly off: number } {
  const row = (name: string, work: BilledWork): string => {
    const amounts = [work.requests, work.rows, work.activeS].map((each) => (each / appendsPerS).toFixed(2));
    return [
      name.padEnd(8),
      ...amounts.map((text) => text.padStart(14)),
      dollars(fullPriceOf(scaled(work, monthS))),
    ].join(" ");
  };
  const off = fullPriceOf(model) / fullPriceOf(counted) - 1;
  const names = ["requests", "rows", "active seconds"].map((text) => text.padStart(14));
  const head = ["1 append", ...names, "a month".padStart(12)].join(" ");
  return { text: [head, row("model", model), row("counted", counted)].join("\n"), off };
}

const line = (what: string, amount: string, price: number): string =>
  `${what.padEnd(34)}${amount.padStart(14)}${dollars(price)}`;

const millions = (amount: number): string => `${(amount / 1e6).toFixed(2)} million`;

const dollars = (price: number): string => `$${price.toFixed(2)}`.padStart(12);
