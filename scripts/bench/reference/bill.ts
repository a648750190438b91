/** What the reference application costs, as the strict runtime bills it. */
import { Timberline } from "../../../src/client/timberline.ts";
import type { Work } from "../../../src/tools/cli/cost.ts";
import { Platform } from "../../../src/tools/local/requests.ts";
import { untilQuiet } from "../handlers/bill.ts";
import { inParallel } from "../handlers/shop.ts";
import { dueIn, failuresOf, isSuccess, latencyMs } from "./analysis.ts";
import { Run } from "./run.ts";
import { withReferenceShop } from "./shop.ts";
import { producers } from "./workload.ts";

export const BILLED_RATE = 10;
const BILLED_S = 20;

/**
 * Sends the same orders three times, through the Worker's client. The first creates the logs of invoices,
 * which happens only once for each customer. The second is billed. So is the third, in which each order trims
 * an old one, as it does once a customer has had 200.
 */
export function measureReference() {
  return withReferenceShop({ client: true, hasHandlers: true, trace: false }, async (shop) => {
    const run = new Run(shop, producers);
    await billOf(run, 2);
    const growing = await billOf(run, 1);
    const logs = [...Map.groupBy(run.appends, ({ log }) => log)];
    const client = new Timberline({ url: shop.cluster.url });
    await inParallel(logs.length, async (at) => {
      const [log = "", orders = []] = logs[at] ?? [];
      await client.log(log).create({ retention: { records: orders.length } });
    });
    // This makes the nodes collect the replaced settings now, and not during the bill.
    await client.log("scratch").create();
    await client.log("scratch").delete();
    await untilQuiet(new Platform(shop.cluster.url));
    return { growing, trimming: await billOf(run, 1) };
  });
}

/** The work for each order, from one sleep to the next. So it includes the garbage collection. */
async function billOf(run: Run, speed: number) {
  const platform = new Platform(run.cluster.url);
  await platform.beginDay();
  run.repeatOrders();
  const phase = await run.load("billed", BILLED_RATE * speed, BILLED_S / speed);
  await run.drain();
  await untilQuiet(platform);
  const orders = dueIn(run.appends, phase);
  if (!orders.every(isSuccess)) throw new Error(`Orders have failed: ${failuresOf(orders)}`);
  const { requests, rowsWritten, activeS } = await platform.usage();
  const { length } = orders;
  const work: Work = { requests: requests / length, rows: rowsWritten / length, activeS: activeS / length };
  return { work, medianMs: latencyMs(orders, 0.5), p99Ms: latencyMs(orders, 0.99) };
}
