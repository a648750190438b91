/** The first request to a cluster whose objects were evicted, and start as slowly as Cloudflare's can. */
import { setTimeout } from "node:timers/promises";
import { Platform } from "../../../src/tools/local/requests.ts";
import { measureMs } from "../../../src/tools/rehearsal/protocol.ts";
import { Client } from "../regions/client.ts";
import { clientRegions, type DistantCluster, LEADER } from "../regions/cluster.ts";
import type { Row } from "../regions/row.ts";
import { median } from "../statistics.ts";
import { untilQuiet } from "./bill.ts";
import { entryPoint } from "./ledger.ts";
import { atMost, withShop } from "./shop.ts";

const START_MS = 700;
const ROUNDS = 3;
/** For this long after a log is created, an isolate's first write takes a second attempt (decision 19). */
const NEW_LOG_MS = 60_000;

type Send = (client: Client) => Promise<unknown>;

const append: Send = ({ library }) => library.log("invoices").append({ json: 1 });
const call: Send = ({ library }) => library.handler("ledger").call("accounts/a", { json: 1 });

export function measureWakes(trace: boolean): Promise<readonly Row[]> {
  return withShop({ worker: { entryPoint } }, trace, async (cluster) => {
    await call(new Client(cluster.url, LEADER));
    await setTimeout(NEW_LOG_MS);
    const rows: Row[] = [];
    for (const region of clientRegions) {
      rows.push(await measure(cluster, region, "append", append, 1_000));
      rows.push(await measure(cluster, region, "call", call, 1_750));
    }
    // A new isolate takes node 1 for the leader, and now starts the wrong runner.
    await new Client(cluster.url, "enam").library.cluster().transfer(2);
    rows.push(await measure(cluster, "enam", "call to a leader that has moved,", call, 1_750));
    return rows;
  });
}

async function measure(cluster: DistantCluster, region: string, name: string, send: Send, goalMs: number) {
  const wakes: Awaited<ReturnType<typeof wake>>[] = [];
  await untilQuiet(new Platform(cluster.url));
  while (wakes.length < ROUNDS) wakes.push(await wake(cluster, region, send));
  const middle = (key: "ms" | "requests" | "rowsWritten"): number => median(wakes.map((one) => one[key]));
  const what = `first ${name} from ${region}, with starts of ${START_MS} ms, ms`;
  return atMost(what, middle("ms"), goalMs, `${middle("requests")} requests, ${middle("rowsWritten")} rows`);
}

/** Returns the time of the request, and the bill until the next sleep. */
async function wake({ url, distance, regions }: DistantCluster, region: string, send: Send) {
  const platform = new Platform(url);
  const client = new Client(url, region);
  // The isolate has started, but knows nothing about the nodes.
  await client.ask("/healthz");
  await distance.slowStarts(START_MS);
  for (const one of regions) await distance.restart(one);
  await platform.beginDay();
  const ms = await measureMs(() => send(client));
  await untilQuiet(platform);
  return { ms, ...(await platform.usage()) };
}
