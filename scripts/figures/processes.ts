import { randomUUID } from "node:crypto";
import { currentLeader, fetchUntilOk } from "../../src/tools/local/requests.ts";
import { ProcessCluster, processWorker } from "../../test/e2e/chaos/processes/process-cluster.ts";

const KILLS = 5;

/** They keep the shard awake, and let the last victim catch up. */
const APPENDS_BETWEEN = 10;

/** The times from `kill -9` of the leader's process until the other two nodes acknowledge an append. */
export async function measureFailovers(): Promise<{ readonly timesMs: readonly number[] }> {
  const cluster = new ProcessCluster(processWorker, { hasDefaultTiming: true });
  try {
    await cluster.start();
    const timesMs: number[] = [];
    while (timesMs.length < KILLS) timesMs.push(await failOver(cluster));
    return { timesMs };
  } finally {
    await cluster.stop();
    cluster.remove();
  }
}

async function failOver(cluster: ProcessCluster): Promise<number> {
  await cluster.revive();
  for (let count = 0; count < APPENDS_BETWEEN; count += 1) await append(cluster);
  const { leader } = await currentLeader(cluster.url);
  const before = await append(cluster);
  const killedAt = performance.now();
  if (!(await cluster.serverOf(leader).kill())) throw new Error("The leader's process had ended already.");
  const after = await append(cluster);
  if (after.start !== before.end) throw new Error("The failover lost or doubled a record.");
  return performance.now() - killedAt;
}

const append = ({ url }: ProcessCluster): Promise<{ start: number; end: number }> =>
  fetchUntilOk(new URL("/v1/logs/failover/records", url), {
    method: "POST",
    headers: { "Content-Type": "text/plain", "Idempotency-Key": randomUUID() },
    body: "a record",
  });
