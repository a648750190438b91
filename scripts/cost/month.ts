import { fullPriceOf, priceOf, prices, type Work } from "../../src/tools/cli/cost.ts";

const monthS = 30 * 86_400;

/** The bytes of a record's row and its index entries beside its data. */
const overheadBytes = 200;

/** The records of a month. */
export interface Records {
  readonly appendsPerS: number;
  readonly bytes: number;
  readonly nodes: number;
}

/** The work of a month, from that of a second. */
export const monthOf = ({ requests, rows, activeS }: Work): Work => ({
  requests: requests * monthS,
  rows: rows * monthS,
  activeS: activeS * monthS,
});

/** The bill of a month as lines of text. */
export function tellMonth(work: Work, { appendsPerS, bytes, nodes }: Records): string {
  const appends = appendsPerS * monthS;
  const storedGb = (appends * (bytes + overheadBytes) * nodes) / 1e9;
  const parts = [
    ["requests and alarms of objects", millions(work.requests), priceOf(prices.requests, work.requests)],
    ["rows written", millions(work.rows), priceOf(prices.rows, work.rows)],
    ["duration", `${Math.round(work.activeS * 0.128)} GB-s`, priceOf(prices.activeS, work.activeS)],
    ["requests to the Worker", millions(appends), priceOf(prices.workerRequests, appends)],
    ["storage at the end of the month", `${storedGb.toFixed(1)} GB`, priceOf(prices.storedGb, storedGb)],
  ] as const;
  const total = parts.reduce<number>((sum, [, , price]) => sum + price, prices.plan);
  const lines = parts.map(([what, amount, price]) => line(what, amount, price));
  return [...lines, line("with the plan", "", total)].join("\n");
}

/** Both as prices of a month in which nothing is included, and how far the model is from what was counted. */
export function compare(model: Work, counted: Work): { readonly text: string; readonly off: number } {
  const row = (name: string, work: Work): string => {
    const { requests, rows, activeS } = monthOf(work);
    const amounts = [millions(requests), millions(rows), `${Math.round(activeS * 0.128)} GB-s`];
    return [
      name.padEnd(8),
      ...amounts.map((text) => text.padStart(14)),
      dollars(fullPriceOf(monthOf(work))),
    ].join(" ");
  };
  const off = fullPriceOf(model) / fullPriceOf(counted) - 1;
  const head = ["", "requests", "rows", "duration"]
    .map((text, at) => text.padStart(at === 0 ? 8 : 14))
    .join(" ");
  return { text: [head, row("model", model), row("counted", counted)].join("\n"), off };
}

const line = (what: string, amount: string, price: number): string =>
  `${what.padEnd(34)}${amount.padStart(14)}${dollars(price)}`;

const millions = (amount: number): string => `${(amount / 1e6).toFixed(2)} million`;

const dollars = (price: number): string => `$${price.toFixed(2)}`.padStart(12);
