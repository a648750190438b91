/** What the strict runtime bills for a steady load, with distant regions and the settings of production. */
import { randomUUID } from "node:crypto";
import { fileURLToPath } from "node:url";
import type { Work } from "../../src/tools/cli/cost.ts";
import type { Workload } from "../../src/tools/cli/cost-rows.ts";
import { steadily } from "../../src/tools/cli/measure.ts";
import { Platform } from "../../src/tools/local/requests.ts";
import { Client } from "../bench/regions/client.ts";
import { type DistantCluster, withDistantCluster } from "../bench/regions/cluster.ts";

const entryPoint = fileURLToPath(new URL("../bench/worker/handlers.ts", import.meta.url));

/** A steady rate of actions. The first `warmUp` of them are not billed, and the next `count` are. */
export interface Run {
  readonly rate: number;
  readonly warmUp: number;
  readonly count: number;
}

/** The bill of one action, on average. The load is running at both ends of the bill, as it is all month. */
export async function billOfEach(
  url: string,
  { rate, warmUp, count }: Run,
  action: (at: number) => Promise<unknown>,
): Promise<Work> {
  const platform = new Platform(url);
  const last = warmUp + count;
  // The first action loads code, and the next ones would pile up behind it.
  await action(0);
  let next = 1;
  const bills = await steadily({ rate, seconds: last / rate }, async () => {
    const at = next++;
    if (at === warmUp) await platform.beginDay();
    if (at >= last) return platform.usage();
    await action(at);
    return null;
  });
  const bill = bills[last - 1];
  if (!bill) throw new Error("The load ended before its bill.");
  return { requests: bill.requests / count, rows: bill.rowsWritten / count, activeS: bill.activeS / count };
}

/** The work of one second of a load, on a new cluster. The first region leads. */
export async function countWork(load: Workload, regions: readonly string[], seconds: number): Promise<Work> {
  const vars = { HANDLERS: String(load.handlers ?? 0), EMITS: String(load.emits) };
  const setup = { title: "Cost", regions, shards: 1, worker: { entryPoint, strict: {}, vars } };
  const work = Promise.withResolvers<Work>();
  await withDistantCluster(setup, false, async (cluster) => {
    await cluster.resetLeaders();
    work.resolve(await countAt(cluster, load, seconds));
  });
  return work.promise;
}

async function countAt({ url, regions }: DistantCluster, load: Workload, seconds: number): Promise<Work> {
  const { appendsPerS: rate, logs: length = 1, hasRetention } = load;
  const clientAt = (node: number) => new Client(url, regions[node % regions.length] ?? "").library;
  const writer = clientAt(load.isNearFollower ? 1 : 0);
  const logs = Array.from({ length }, (_, at) => writer.log(`in/${at}`));
  // Retention keeps two seconds of records, so that handlers and readers get them first.
  const kept = Math.ceil((2 * rate) / length);
  for (let at = 0; at < length; at += 50) {
    const settings = hasRetention ? { retention: { records: kept } } : {};
    await Promise.all(logs.slice(at, at + 50).map((log) => log.create(settings)));
  }

  const stop = new AbortController();
  const readers = Array.from({ length: load.readers }, async (_, at) => {
    const log = clientAt(at + 1).log(`in/${at % length}`);
    for await (const _ of log.tail({ signal: stop.signal }));
  });
  const ended = Promise.allSettled(readers);
  // Garbage is collected about every ten seconds, and the first collection finds less than later ones.
  const warmUp = hasRetention ? kept * length + Math.ceil(10 * rate) : 1 + Math.ceil(3 * rate);
  const run = { rate, warmUp, count: Math.ceil(rate * seconds) };
  const { requests, rows, activeS } = await billOfEach(url, run, async (at) =>
    logs[at % length]?.append({ json: at }, { id: load.hasNewProducers ? randomUUID() : undefined }),
  );
  stop.abort();
  await ended;
  return { requests: requests * rate, rows: rows * rate, activeS: activeS * rate };
}
