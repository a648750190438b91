/** Counts the shop's bill on a live cluster: with aged logs, and over several checkpoints. */

import { Timberline } from "../../../src/client/timberline.ts";
import { Platform } from "../../../src/tools/local/requests.ts";
import { scaled } from "../../cost/month.ts";
import { shopMonth } from "../../cost/shop.ts";
import { inParallel } from "../handlers/shop.ts";
import { dueIn, failuresOf, isSuccess } from "./analysis.ts";
import { Run } from "./run.ts";
import { atMost, type Figure } from "./scenarios.ts";
import { withReferenceShop } from "./shop.ts";
import {
  CUSTOMERS,
  invoicesLog,
  ORDERS_PER_SECOND,
  ordersLog,
  ordersRetention,
  producers,
} from "./workload.ts";

/** About how long the usual load takes from one checkpoint to the next. */
const CHECKPOINT_S = 315;

/** Single appends would take hours. With its padding, a record takes about the room of one of those. */
const pastBatch = Array(40).fill({ json: { price: 50, padding: "x".repeat(110) } });

export interface AgedBill {
  readonly rowsPerOrder: number;
  readonly dollarsPerMonth: number;
}

/** It takes 40 minutes. The bill begins after two checkpoints, once the Raft log reuses its rows. */
export function measureAgedBill(): Promise<AgedBill> {
  return withReferenceShop({ client: true, hasHandlers: true, trace: false }, async (shop) => {
    const client = new Timberline({ url: shop.cluster.url });
    const platform = new Platform(shop.cluster.url);
    await addPast(client);
    const run = new Run(shop, producers);
    await run.load("warm-up", ORDERS_PER_SECOND, 2 * CHECKPOINT_S);
    await platform.beginDay();
    const phase = await run.load("billed", ORDERS_PER_SECOND, 3 * CHECKPOINT_S);
    await run.drain();
    const { rowsWritten: rows, requests, activeS } = await platform.usage();
    const orders = dueIn(run.appends, phase);
    if (!orders.every(isSuccess)) throw new Error(`Orders have failed: ${failuresOf(orders)}`);
    const work = scaled({ rows, requests, activeS }, 1 / orders.length);
    // A handler that hangs would be cheap.
    for (const { name, lag } of await client.handlers())
      if (lag > 10 * ORDERS_PER_SECOND) throw new Error(`The handler ${name} lags by ${lag} orders.`);
    return { rowsPerOrder: work.rows, dollarsPerMonth: shopMonth(work, ORDERS_PER_SECOND).total };
  });
}

export const billGoals = ({ rowsPerOrder, dollarsPerMonth }: AgedBill): readonly Figure[] => [
  figure("rows for an order", rowsPerOrder, 7),
  figure("dollars a month", dollarsPerMonth, 190),
];

const figure = (what: string, value: number, limit: number): Figure => ({
  what,
  measured: value.toFixed(1),
  goal: atMost(value, limit),
});

/** Fills each customer's orders up to their retention, with as many invoices. The handlers skip those. */
async function addPast(client: Timberline): Promise<void> {
  const handlers = ["invoicing", "shipping"].map((name) => client.handler(name));
  const { records } = ordersRetention;
  for (const handler of handlers) await handler.pause();
  await inParallel(CUSTOMERS, async (customer) => {
    const log = ordersLog(customer);
    for (const name of [log, invoicesLog(log)])
      for (let added = 0; added < records; added += pastBatch.length)
        await client.log(name).append(pastBatch);
  });
  // A handler refuses a replay that a later one has overtaken, so these go one by one.
  for (let customer = 0; customer < CUSTOMERS; customer += 1)
    await Promise.all(handlers.map((handler) => handler.replay({ log: ordersLog(customer), from: records })));
  for (const handler of handlers) await handler.resume();
}
