import { SLOTS, slotOf } from "../../../src/log/slot.ts";
import { measureMs } from "../../../src/tools/rehearsal/protocol.ts";
import { Client } from "../regions/client.ts";
import { type DistantCluster, LEADER } from "../regions/cluster.ts";
import type { Row } from "../regions/row.ts";
import { atLeast, ORDER, withInvoices, withShop } from "./shop.ts";

const ORDERS = 50_000;
const batch = Array.from({ length: 1_000 }, () => ({ json: ORDER }));

/** The fewest shards with which the orders and the invoices are in different ones. */
function shardsApart(shards = 2): number {
  const shardOf = (log: string): number => Math.floor((slotOf(log) * shards) / SLOTS);
  return shardOf("orders") === shardOf("invoices") ? shardsApart(2 * shards) : shards;
}

export async function measureBacklogs(trace: boolean): Promise<readonly Row[]> {
  const row = async (what: string, shards: number, limit: number): Promise<Row> =>
    atLeast(what, await withShop({ shards }, trace, invoicesPerSecond), limit);
  return [
    await row("a backlog in one log, invoices a second", 1, 5_000),
    await row("the same with the invoices in another shard", shardsApart(), 2_500),
  ];
}

/** The time runs from the request that resumes the handler until a live reader has the last invoice. */
async function invoicesPerSecond(cluster: DistantCluster): Promise<number> {
  const { library } = new Client(cluster.url, LEADER);
  const handler = library.handler("invoicing");
  await handler.pause();
  for (let sent = 0; sent < ORDERS; sent += batch.length) await library.log("orders").append(batch);
  const tookMs = await withInvoices(cluster, LEADER, (invoiced) =>
    measureMs(() => Promise.all([handler.resume(), invoiced(ORDERS - 1)])),
  );
  return (1_000 * ORDERS) / tookMs;
}
