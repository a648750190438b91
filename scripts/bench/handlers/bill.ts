/** What the strict runtime bills for an order with its invoice. Alarms count as requests. */
import { runAtFixedRate } from "../../../src/tools/cli/measure.ts";
import { Platform } from "../../../src/tools/local/requests.ts";
import { Client } from "../regions/client.ts";
import { type DistantCluster, LEADER } from "../regions/cluster.ts";
import { until } from "../regions/faults.ts";
import type { Row } from "../regions/row.ts";
import { atMost, sendOrder } from "./shop.ts";

const steadyLoad = { rate: 5, seconds: 20 };
const LONE_ORDERS = 5;
/** A shard without a request for this long is asleep. Asking for its status would be billed. */
const QUIET_MS = 3_000;

/** The rows have the requests. Each bill runs from one sleep to the next. */
export async function measureBills({ url }: DistantCluster): Promise<readonly Row[]> {
  const client = new Client(url, LEADER);
  const platform = new Platform(url);
  let orders = 0;
  const order = async (): Promise<void> => {
    await sendOrder(client);
    orders += 1;
  };
  const bill = async (how: string, goal: number, load: () => Promise<unknown>): Promise<Row> => {
    const before = orders;
    await untilQuiet(platform);
    await platform.beginDay();
    await load();
    const usage = await platform.usage();
    const { tail } = await client.library.log("invoices").page({ from: { last: 1 }, consistency: "local" });
    if (tail !== orders) throw new Error(`The shard fell asleep with ${tail} invoices for ${orders} orders.`);
    const [requests, rowsWritten] = [
      usage.requests / (orders - before),
      usage.rowsWritten / (orders - before),
    ];
    const what = `requests to objects for an order with its invoice, ${how}`;
    return atMost(what, requests, goal, `${rowsWritten.toFixed(0)} rows written`);
  };
  await order();
  return [
    await bill("at five a second", 8, () =>
      runAtFixedRate(steadyLoad, order).then(() => untilQuiet(platform)),
    ),
    await bill("alone", 12, async () => {
      for (let sent = 0; sent < LONE_ORDERS; sent += 1) await order().then(() => untilQuiet(platform));
    }),
  ];
}

/** Waits until the nodes are asleep, and their last alarms have fired. */
export function untilQuiet(platform: Platform): Promise<void> {
  let last = { requests: -1, at: 0 };
  return until("the cluster to rest", async () => {
    const { requests } = await platform.usage();
    if (requests !== last.requests) last = { requests, at: performance.now() };
    return performance.now() - last.at >= QUIET_MS;
  });
}
