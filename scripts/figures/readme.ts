/** The README's table, which compares a cluster with one plain Durable Object. */

import { priceOf, prices } from "../../src/tools/cli/cost.ts";
import type { Incident } from "../bench/regions/incidents.ts";
import { distancesOf, fullWorkOf, monthlyBill, monthS } from "../cost/month.ts";
import { table } from "../reference/table.ts";
import { machineText } from "./conditions.ts";
import { mediansText } from "./incidents.ts";
import type { Figures } from "./parts.ts";
import { longestWait, outages, waitText } from "./regions.ts";

const RECORDS_PER_SECOND = 10;
const RECORD_BYTES = 100;
const regions = ["wnam", "enam", "weur"];

export function readme({ incidents, three }: Figures): readonly string[] {
  const row = (title: string, incident: Incident, remark = "") => {
    const runs = incidents.runs.filter((run) => run.incident === incident);
    const plain = runs.map((run) => run.plain);
    const cluster = runs.map((run) => run.cluster);
    return [title, mediansText(plain), mediansText(cluster, remark)];
  };
  const pause = waitText(longestWait(three, outages, "open"));
  const rows = [
    row("An append, normally", "none"),
    row("The home region is 150 ms slower", "slow"),
    row("The home region is down", "fail", `, after a pause of ${pause}`),
    [
      `${Math.round((RECORDS_PER_SECOND * monthS) / 1e6)} million records a month`,
      dollars(priceOfOneObject()),
      `${dollars(priceOfCluster(1))}, or ${dollars(priceOfCluster(10))} in batches of ten`,
    ],
  ];
  return [
    table(["", "One Durable Object", "Timberline"], rows),
    `<sub>${machineText(incidents, three)}, with [simulated distances](docs/explanation/performance.md#beside-one-durable-object). Medians of single runs. Costs are [calculated](docs/is-it-for-me.md#sources-of-the-comparison).</sub>`,
  ];
}

const dollars = (price: number): string => `$${price.toFixed(0)}`;

/** One request and one row for each record. Its storage fits into the plan. */
function priceOfOneObject(): number {
  const records = RECORDS_PER_SECOND * monthS;
  return prices.plan + priceOf(prices.requests, records) + priceOf(prices.rows, records);
}

/** One log with one live reader. Both sides leave out the requests to the Worker. */
function priceOfCluster(batchSize: number): number {
  const appendsPerS = RECORDS_PER_SECOND / batchSize;
  const load = { ...distancesOf({ nodes: regions, producers: regions }), appendsPerS, readers: 1 };
  const records = { bytes: RECORD_BYTES * batchSize, keptDays: null, hasRandomIds: false };
  const { total } = monthlyBill(fullWorkOf(load, records), load, records);
  return total - priceOf(prices.workerRequests, appendsPerS * monthS);
}
