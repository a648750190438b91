/** What the reference application costs, as the strict runtime bills it. */

import { Timberline } from "../../../src/client/timberline.ts";
import { Platform } from "../../../src/tools/local/requests.ts";
import { lastingWork } from "../../cost/count.ts";
import { scaled } from "../../cost/month.ts";
import { untilQuiet } from "../handlers/bill.ts";
import { inParallel } from "../handlers/shop.ts";
import { dueIn, failuresOf, isSuccess, latencyMs } from "./analysis.ts";
import { Run } from "./run.ts";
import { withReferenceShop } from "./shop.ts";
import { ORDERS_PER_SECOND, producers } from "./workload.ts";

const BILLED_S = 20;

/**
 * Sends the same orders twice, through the Worker's client. The first round creates the logs of invoices. In
 * the second, each order trims an old one, as it does once a customer has had 200.
 */
export function measureReference() {
  return withReferenceShop({ client: true, hasHandlers: true, trace: false }, async (shop) => {
    const run = new Run(shop, producers);
    await billOf(run, 2);
    const logs = [...Map.groupBy(run.appends, ({ log }) => log)];
    const client = new Timberline({ url: shop.cluster.url });
    await inParallel(logs.length, async (at) => {
      const [log = "", orders = []] = logs[at] ?? [];
      await client.log(log).create({ retention: { records: orders.length } });
    });
    await untilQuiet(new Platform(shop.cluster.url));
    return billOf(run, 1);
  });
}

/** The work for each order, from one sleep to the next. The logs are young, so they share their pages. */
async function billOf(run: Run, speed: number) {
  const platform = new Platform(run.cluster.url);
  await platform.beginDay();
  run.repeatOrders();
  const phase = await run.load("billed", ORDERS_PER_SECOND * speed, BILLED_S / speed);
  await run.drain();
  await untilQuiet(platform);
  const orders = dueIn(run.appends, phase);
  if (!orders.every(isSuccess)) throw new Error(`Orders have failed: ${failuresOf(orders)}`);
  const work = scaled(lastingWork(await platform.usage()), 1 / orders.length);
  return { work, medianMs: latencyMs(orders, 0.5), p99Ms: latencyMs(orders, 0.99) };
}
