/** Confirms two cases of `npm run sim:sickness` on a live cluster: the leader's region is slow, or flaky. */

import { pause } from "../../../src/client/pause.ts";
import type { RegionFault } from "../../../src/tools/distance/protocol.ts";
import { arrivals, ORDERS_PER_SECOND, producers } from "../reference/workload.ts";
import { median, quantile } from "../statistics.ts";
import { RECORD } from "../works.ts";
import { Client } from "./client.ts";
import { type DistantCluster, LEADER } from "./cluster.ts";
import type { Row } from "./row.ts";

export const SETTLE_MS = 30_000;
export const MEASURED_MS = 45_000;
/** A diagnosis is gone by then. */
const RECOVERY_MS = 50_000;

/** Three isolates in each region. */
export const senders = producers.slice(0, 9);

const kinds = ["append", "fresh read", "append in a session"] as const;

type Kind = (typeof kinds)[number];

export async function* measureSickness(cluster: DistantCluster): AsyncGenerator<Row> {
  const dead = await during(cluster, "fail");
  for (const fault of ["slow", "flaky"] as const) {
    await pause(RECOVERY_MS);
    const sick = await during(cluster, fault);
    const rowOf = (what: string, measured: number, limit: number): Row => ({
      what: `the leader's region is ${fault}: ${what}`,
      measured,
      limit,
      holds: measured <= limit,
    });
    for (const kind of kinds) {
      const deadMs = median(dead.timesMs[kind]);
      const sorted = sick.timesMs[kind].toSorted((a, b) => a - b);
      const row = rowOf(`median ${kind}`, median(sorted), 1.25 * deadMs);
      yield { ...row, note: `${deadMs.toFixed(0)} if it is dead` };
      yield rowOf(`p99 ${kind}`, quantile(sorted, 0.99), 2_000);
    }
    yield rowOf("failed requests", sick.failures, 0);
    yield rowOf("elections", sick.elections, 3);
  }
}

/** Runs an open load through a fault. Its sessions are open before the fault begins. */
async function during(cluster: DistantCluster, fault: RegionFault) {
  const termNow = async (): Promise<number> => (await cluster.status())[0]?.term ?? 0;
  await cluster.resetLeaders();
  const callers = await Promise.all(
    senders.map(({ id, region }) => connect(cluster, region, `${fault}-${id}`)),
  );
  const termBefore = await termNow();
  const timesMs: Record<Kind, number[]> = { append: [], "fresh read": [], "append in a session": [] };
  const load = { perSecond: ORDERS_PER_SECOND, durationMs: SETTLE_MS + MEASURED_MS, from: senders };
  await cluster.distance.fault(LEADER, fault);
  const requests = Array.from(arrivals(Math.random, load), async ({ atMs, producer }, at) => {
    const kind = kinds[at % kinds.length] ?? "append";
    await pause(atMs);
    const sentAt = performance.now();
    await callers[producer.id]?.requests[kind]();
    if (atMs >= SETTLE_MS) timesMs[kind].push(performance.now() - sentAt);
  });
  const failures = (await Promise.allSettled(requests)).filter(({ status }) => status === "rejected").length;
  await cluster.distance.heal(LEADER);
  await Promise.all(callers.map(({ session }) => session.close()));
  return { timesMs, failures, elections: (await termNow()) - termBefore };
}

async function connect({ url }: DistantCluster, region: string, name: string) {
  const log = new Client(url, region).library.log(name);
  await log.append([{ data: RECORD }]);
  const session = log.producer();
  await session.append({ data: RECORD });
  const requests: Record<Kind, () => Promise<unknown>> = {
    append: () => log.append([{ data: RECORD }]),
    "fresh read": () => log.page({ from: { last: 1 } }),
    "append in a session": () => session.append({ data: RECORD }),
  };
  return { session, requests };
}
