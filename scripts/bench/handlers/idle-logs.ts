/** Whether logs without work slow down a new leader. Each matches the handler's pattern. */
import { withCluster } from "../../../src/tools/local/cluster.ts";
import { fetchUntilOk, moveLeadership, Platform } from "../../../src/tools/local/requests.ts";
import { measureMs } from "../../../src/tools/rehearsal/protocol.ts";
import { untilAsleep } from "../cluster.ts";
import { withDirectory } from "../directory.ts";
import { storageDirectory } from "../machine.ts";
import { Client } from "../regions/client.ts";
import { type DistantCluster, LEADER } from "../regions/cluster.ts";
import type { Row } from "../regions/row.ts";
import { atMost, entryPoint, inParallel, ORDER, withInvoices, withShop } from "./shop.ts";

const vars = { ORDERS: "orders/*" };

/** `fewMs` is the time with 100 logs. */
export async function measureIdleLogs(trace: boolean): Promise<readonly [Row & { readonly fewMs: number }]> {
  const among = (logs: number) =>
    withDirectory(storageDirectory(false), async (data) => {
      await seed(data, logs);
      return withShop({ worker: { data, vars } }, trace, firstInvoice);
    });
  const [few, many] = [await among(100), await among(100_000)];
  const what = "a new leader of 100,000 idle logs: to the first invoice, ms";
  const note = `twice that of 100 logs; ${many.rowsRead} rows read against ${few.rowsRead}`;
  return [{ ...atMost(what, many.tookMs, 2 * few.tookMs, note), fewMs: few.tookMs }];
}

/** Makes empty logs, without distances. To handle an order in each would take several times as long. */
function seed(data: string, logs: number): Promise<void> {
  return withCluster({ data, entryPoint, vars, nodes: 3, port: 0, strict: false }, async ({ url }) => {
    await inParallel(logs, (at) => fetchUntilOk(new URL(`/v1/logs/orders%2F${at}`, url), { method: "PUT" }));
    await untilAsleep(url);
  });
}

/** The time includes the change of leader. That is a transfer, because an election takes a random time. */
function firstInvoice(cluster: DistantCluster) {
  const platform = new Platform(cluster.url);
  const log = new Client(cluster.url, LEADER).library.log("orders/new");
  return withInvoices(cluster, LEADER, async (invoiced) => {
    const order = async () => invoiced((await log.append({ json: ORDER })).start);
    await order();
    await platform.beginDay();
    const tookMs = await measureMs(() => moveLeadership(cluster.url, 2).then(order));
    await untilAsleep(cluster.url);
    return { tookMs, rowsRead: (await platform.usage()).rowsRead };
  });
}
