/** What the strict runtime bills for a steady load, with distant regions and the settings of production. */

import type { RequestListener } from "node:http";
import { fileURLToPath } from "node:url";
import type { BilledWork, Workload } from "../../src/tools/cli/cost.ts";
import { runAtFixedRate } from "../../src/tools/cli/measure.ts";
import { Platform } from "../../src/tools/local/requests.ts";
import type { BilledUsage } from "../../src/tools/strict/rules.ts";
import { withReceiver } from "../bench/handlers/receiver.ts";
import { inParallel } from "../bench/handlers/shop.ts";
import { Client } from "../bench/regions/client.ts";
import { withDistantCluster } from "../bench/regions/cluster.ts";
import { type Places, scaled } from "./month.ts";

const entryPoint = fileURLToPath(new URL("../bench/worker/handlers.ts", import.meta.url));

/** A steady rate of actions. The first `warmUp` of them are not billed, and the next `count` are. */
interface Run {
  readonly rate: number;
  readonly warmUp: number;
  readonly count: number;
}

/** The bill of one action, on average. The load is running at both ends of the bill, as it is all month. */
async function billOfEach(
  url: string,
  { rate, warmUp, count }: Run,
  action: (at: number) => Promise<unknown>,
): Promise<BilledWork> {
  const platform = new Platform(url);
  const last = warmUp + count;
  // The first action loads code, and the next ones would pile up behind it.
  await action(0);
  let next = 1;
  const bills = await runAtFixedRate({ rate, seconds: last / rate }, async () => {
    const at = next++;
    if (at === warmUp) await platform.beginDay();
    if (at >= last) return platform.usage();
    await action(at);
    return null;
  });
  const bill = bills[last - 1];
  if (!bill) throw new Error("The load ended before its bill.");
  return scaled(lastingWork(bill), 1 / count);
}

/** Leaves out new rows. A young node inserts each row of its Raft log once, and reuses it from then on. */
export const lastingWork = ({ requests, rowsWritten, rowsInserted, activeS }: BilledUsage): BilledWork => ({
  requests,
  rows: rowsWritten - rowsInserted,
  activeS,
});

type LiveLoad = Workload & { readonly hasRetention?: boolean };

/** The work of one second of a load, on a new cluster. */
export function countWork(load: LiveLoad, places: Places, seconds: number): Promise<BilledWork> {
  const answer: RequestListener = (_, response) =>
    setTimeout(() => response.writeHead(204).end(), load.waitMs);
  return withReceiver(answer, (RECEIVER) => {
    const worker = { entryPoint, strict: {}, vars: { LOAD: JSON.stringify(load), RECEIVER } };
    return withDistantCluster(
      { title: "Cost", regions: places.nodes, shards: 1, worker },
      false,
      async (cluster) => {
        await cluster.resetLeaders();
        return countAt(cluster.url, load, places, seconds);
      },
    );
  });
}

async function countAt(url: string, load: LiveLoad, places: Places, seconds: number): Promise<BilledWork> {
  const { appendsPerS: rate, logs: length = 1, hasRetention } = load;
  const clientIn = (regions: readonly string[], at: number) =>
    new Client(url, regions[at % regions.length] ?? "").library;
  const writers = places.producers.map((_, at) => clientIn(places.producers, at));
  // Retention keeps two seconds of records, so that handlers and readers get them first.
  const kept = Math.ceil((2 * rate) / length);
  const settings = hasRetention ? { retention: { records: kept } } : {};
  // Each writer makes a request here, so that its isolate knows the leader before the bill begins.
  await inParallel(Math.max(length, writers.length), async (at) =>
    writers[at % writers.length]?.log(`in/${at % length}`).create(settings),
  );

  const stop = new AbortController();
  const readers = Array.from({ length: load.readers }, async (_, at) => {
    const log = clientIn(places.nodes, at + 1).log(`in/${at % length}`);
    for await (const _ of log.tail({ signal: stop.signal }));
  });
  const ended = Promise.allSettled(readers);
  const warmUp = (hasRetention ? kept * length : 1) + Math.ceil(3 * rate);
  const run = { rate, warmUp, count: Math.ceil(rate * seconds) };
  const each = await billOfEach(url, run, async (at) => {
    const writer = writers[((at % length) + Math.floor(at / length)) % writers.length];
    const log = `in/${at % length}`;
    if (load.areCalls) return writer?.handler("handler-0").call(log, { json: at });
    return writer?.log(log).append({ json: at });
  });
  stop.abort();
  await ended;
  return scaled(each, rate);
}
