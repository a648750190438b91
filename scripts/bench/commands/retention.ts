/** How late retention is among many logs: three distant nodes, under the strict runtime. */
import { setTimeout } from "node:timers/promises";
import { Timberline } from "../../../src/client/timberline.ts";
import { withCluster } from "../../../src/tools/local/cluster.ts";
import { moveLeadership } from "../../../src/tools/local/requests.ts";
import { untilAsleep } from "../cluster.ts";
import { withDirectory } from "../directory.ts";
import { storageDirectory, warnIfBusy } from "../machine.ts";
import { setups, withDistantCluster } from "../regions/cluster.ts";
import { printTable } from "../table.ts";

const LOGS = 30_000;
const CONNECTIONS = 64;
const GOAL_MS = 5_000;
const PATIENCE_MS = 45_000;
const POLL_MS = 100;

const vars = { TIMBERLINE_PLAN: "paid" };

/** `dueMs` counts from the last append. */
const probes = [
  { name: "age_ms", settings: { retention: { ageMs: 2_000 } }, dueMs: 2_000, earliest: 2 },
  { name: "records", settings: { retention: { records: 1 } }, dueMs: 0, earliest: 1 },
  { name: "bytes", settings: { retention: { bytes: 1 } }, dueMs: 0, earliest: 1 },
];

export async function printRetention(): Promise<void> {
  warnIfBusy();
  await withDirectory(storageDirectory(false), async (data) => {
    await seed(data);
    await withDistantCluster(
      { ...setups.three, worker: { data, vars, strict: {} } },
      false,
      async (cluster) => {
        const client = new Timberline({ url: cluster.url });
        await cluster.resetLeaders();
        const steady = await measure(client, "steady", async () => {});
        const moved = await measure(client, "moved", () => moveLeadership(cluster.url, 2));
        console.log(`How late a trim is among ${LOGS} logs, in ms. The goal is at most ${GOAL_MS}.\n`);
        printTable(
          probes.map(({ name }, at) => ({
            retention: name,
            "same leader": String(steady[at]),
            "new leader": String(moved[at]),
          })),
        );
        if (Math.max(...steady, ...moved) > GOAL_MS) process.exitCode = 1;
      },
    );
  });
}

/** Makes logs that keep their one record for a day. Without distances, that is faster. */
function seed(data: string): Promise<void> {
  return withCluster({ data, vars, nodes: 3, port: 0, strict: false }, async ({ url }) => {
    const client = new Timberline({ url });
    let next = 0;
    const fill = async (): Promise<void> => {
      while (next < LOGS) {
        const log = client.log(`idle/${next++}`);
        await log.create({ retention: { ageMs: 86_400_000 } });
        await log.append({ json: 0 });
      }
    };
    await Promise.all(Array.from({ length: CONNECTIONS }, fill));
    await untilAsleep(url);
  });
}

/** The lateness of each probe. `disturb` runs right after the appends. Polling keeps the shard awake. */
async function measure(
  client: Timberline,
  prefix: string,
  disturb: () => Promise<unknown>,
): Promise<number[]> {
  const logs = probes.map((probe) => ({ ...probe, log: client.log(`${prefix}/${probe.name}`) }));
  await Promise.all(logs.map(({ log, settings }) => log.create(settings)));
  await Promise.all(logs.map(({ log }) => log.append({ json: 0 })));
  const sentAt = Date.now();
  await Promise.all(logs.map(({ log }) => log.append({ json: 1 })));
  await disturb();
  return Promise.all(
    logs.map(async ({ log, dueMs, earliest }) => {
      const lateMs = () => Date.now() - sentAt - dueMs;
      while ((await log.describe()).earliest < earliest && lateMs() < PATIENCE_MS) await setTimeout(POLL_MS);
      return lateMs();
    }),
  );
}
