/** A live reader at a follower that hears nothing for seconds, because all nodes are stalled or slow. */

import { expect, test } from "vitest";
import { Timberline } from "../../src/client/timberline.ts";
import type { Cluster } from "./cluster/cluster.ts";
import { Deployments } from "./cluster/deployments.ts";
import { Edge } from "./cluster/edge.ts";
import { regions, steadyPlan } from "./cluster/plan.ts";
import { runScene } from "./cluster/run.ts";
import { bytesOf } from "./workloads/log/checker.ts";
import { slowdowns } from "./world/sickness.ts";

/** Node 1 leads, and the reader is near node 3. Returns how many sessions the reader has opened. */
async function sessionsDuring(seed: number, fault: (cluster: Cluster) => Promise<void>): Promise<number> {
  const plan = steadyPlan(seed, regions.slice(0, 3), { TIMBERLINE_LEADER_REGIONS: "wnam" });
  // A node that sleeps expects no news.
  const awake = { ...plan, options: { ...plan.options, sleepAfterMs: 0 } };
  let sessions = 0;
  const { finding } = await runScene(awake, async (world) => {
    const { cluster } = new Deployments(world);
    const [near, far] = [new Edge(cluster, "wnam"), new Edge(cluster, "weur")];
    await cluster.bootstrap();
    const writer = new Timberline(near.clientOptions).log("a");
    await writer.append({ bytes: bytesOf(1) });
    const options = far.clientOptions;
    class CountedSocket extends (options.WebSocket as typeof WebSocket) {
      constructor(url: string) {
        super(url);
        sessions += 1;
      }
    }
    const client = new Timberline({ ...options, WebSocket: CountedSocket });
    const reading = Array.fromAsync(client.log("a").tail({ from: 0, via: "websocket" }));
    await world.sleep(3_000);
    await fault(cluster);
    await writer.append({ bytes: bytesOf(2) }, { close: true });
    expect(await reading).toHaveLength(2);
  });
  expect(finding).toBeNull();
  return sessions;
}

const seeds = [1, 2, 3];

test.each([4_900, 5_500, 12_000])("a stall of all nodes for %i ms closes no session", async (ms) => {
  const stall = async ({ machines, world }: Cluster): Promise<void> => {
    for (const { instance } of machines) instance?.work(ms);
    await world.sleep(ms + 10_000);
  };
  for (const seed of seeds) expect(await sessionsDuring(seed, stall)).toBe(1);
});

test("an election closes no session if all writes are slow", async () => {
  const failOver = async (cluster: Cluster): Promise<void> => {
    const client = new Timberline(new Edge(cluster, "enam").clientOptions);
    cluster.slowDown(slowdowns.writes);
    await client.log("before").create();
    await cluster.world.sleep(2_000);
    for (const leader of cluster.leaders) leader.crash(30_000);
    await client.log("after").create();
    cluster.slowDown(null);
  };
  for (const seed of seeds) expect(await sessionsDuring(seed, failOver)).toBe(1);
});

test("a node that is cut off sends its reader away, even if it stalls again and again", async () => {
  const cutAndStall = async (cluster: Cluster): Promise<void> => {
    const heal = cluster.cut((from, to) => (from.id === 3) !== (to.id === 3));
    for (let stalls = 0; stalls < 3; stalls++) {
      for (const { id, instance } of cluster.machines) if (id === 3) instance?.work(5_500);
      await cluster.world.sleep(5_600);
    }
    heal();
  };
  for (const seed of seeds) expect(await sessionsDuring(seed, cutAndStall)).toBeGreaterThan(1);
});
