/** A lost RPC deposes nobody, and the cures cost nothing while a peer is dead (decision 87). */

import { expect, test } from "vitest";
import { Timberline } from "../../src/client/timberline.ts";
import { appendCommand } from "../../src/log/state.ts";
import { encodeBatch } from "./clients/payload.ts";
import type { Cluster } from "./cluster/cluster.ts";
import { Edge } from "./cluster/edge.ts";
import { bytesOf } from "./workloads/log/checker.ts";
import { inRegions, regions } from "./workloads/splits/regions.ts";
import { slowdowns } from "./world/sickness.ts";

/** Sends five plain POSTs a second, from each region in turn. Returns how many have failed. */
type Post = (seconds: number) => Promise<number>;

/** Plays a scene in a shard that is awake, and that node 1 leads. */
const withPosts = (scene: (cluster: Cluster, post: Post) => Promise<void>): Promise<void> =>
  inRegions(1, async (cluster) => {
    const edges = regions.map((region) => new Edge(cluster, region));
    const headers = { "Content-Type": "application/octet-stream" };
    let record = 0;
    const post: Post = async (seconds) => {
      const responses: Promise<Response>[] = [];
      while (responses.length < 5 * seconds)
        for (const edge of edges) {
          const body = new Uint8Array(bytesOf(++record));
          responses.push(
            edge.serve("http://localhost/v1/logs/log/records", { method: "POST", headers, body }),
          );
          await cluster.world.sleep(200);
        }
      return (await Promise.all(responses)).filter(({ ok }) => !ok).length;
    };
    await post(1);
    await scene(cluster, post);
  });

const termOf = (cluster: Cluster): number => cluster.machine("main", 1).status?.currentTerm ?? 0;

test("while half of all RPCs fail, the leader stays and POSTs succeed", () =>
  withPosts(async (cluster, post) => {
    cluster.slowDown({ failing: 0.5, isInboundOnly: true });
    // The first failures look like a dead leader.
    await post(5);
    const term = termOf(cluster);
    expect(await post(20)).toBeLessThanOrEqual(2);
    expect(termOf(cluster)).toBe(term);
  }));

test("entries to a flaky peer don't wait for the next heartbeat", () =>
  withPosts(async (cluster, post) => {
    const { scheduler } = cluster.world;
    const log = new Timberline(new Edge(cluster, "wnam").clientOptions).log("log");
    for (const id of [2, 3]) cluster.machine("main", id).symptoms = { failing: 0.6, isInboundOnly: true };
    await post(3);
    const since = scheduler.now;
    for (let record = 100; record < 150; record += 1) await log.append({ bytes: bytesOf(record) });
    expect((scheduler.now - since) / 50).toBeLessThan(150);
  }));

// `ForwardedWrites` checks each answer.
test("a follower that has sent an append twice does not report the second copy's failure", () =>
  withPosts(async (cluster) => {
    const reasons = new Set<string>();
    cluster.machine("main", 1).symptoms = { failing: 0.4, overloaded: 0.3, isInboundOnly: true };
    for (let record = 100; record < 200; record += 1) {
      const batch = { count: 1, records: encodeBatch([record], cluster.world.random) };
      const command = appendCommand("log", batch, { producer: { id: `p${record}`, epoch: 0, seq: 0 } });
      cluster.machine("main", 2).request({ kind: "command", command }, 5_000, true, (answer) => {
        if (answer.kind === "failure") reasons.add(answer.reason);
      });
      await cluster.world.sleep(20);
    }
    await cluster.world.sleep(5_000);
    expect(reasons).toContain("outcome-unknown");
  }));

test("a peer that dies amid flaky RPCs soon gets only the heartbeats", () =>
  withPosts(async (cluster, post) => {
    cluster.slowDown({ failing: 0.3, isInboundOnly: true });
    await post(3);
    cluster.slowDown(null);
    cluster.loseRegion("weur", "fail");
    await post(3);
    let rpcs = 0;
    cluster.network.onCall = ({ stub }) => {
      if (stub.callee.region === "weur" && stub.caller.place === cluster.leaders[0]) rpcs += 1;
    };
    await post(6);
    expect(rpcs).toBeLessThanOrEqual(13);
  }));

test("a leader with slow writes sets few alarms, but always has one", () =>
  withPosts(async (cluster, post) => {
    cluster.slowDown(slowdowns.writes);
    const failed = post(15);
    const alarms = new Set<number | null>();
    for (let step = 0; step < 150; step += 1) {
      await cluster.world.sleep(100);
      alarms.add(cluster.machine("main", 1).alarm.at);
    }
    expect(alarms).not.toContain(null);
    expect(alarms.size).toBeLessThan(10);
    expect(await failed).toBe(0);
  }));

test("the leader stays if the first write of a slowdown sets its alarm", () =>
  withPosts(async (cluster) => {
    const { alarm } = cluster.machine("main", 1);
    const { at } = alarm;
    cluster.slowDown(slowdowns.writes);
    while (alarm.at === at) await cluster.world.sleep(10);
    for (const id of [2, 3])
      cluster.machine("main", id).request({ kind: "leader", suspects: [1] }, 5_000, false);
    await cluster.world.sleep(10_000);
    expect(termOf(cluster)).toBe(1);
  }));

test("a leader hands over if Cloudflare calls it overloaded under a light load", () =>
  withPosts(async (cluster, post) => {
    await post(4);
    cluster.machine("main", 1).symptoms = { overloaded: 0.3 };
    await post(20);
    expect(cluster.machine("main", 1).status?.role).toBe("follower");
    expect(await post(5)).toBe(0);
  }));

test.each(["fail", "drop"] as const)("a transfer to a silent peer pauses no append (RPCs %s)", (mode) =>
  withPosts(async (cluster, post) => {
    const { scheduler } = cluster.world;
    const admin = new Timberline({ ...new Edge(cluster, "wnam").clientOptions, retryForMs: 0 }).cluster();
    const heal = cluster.loseRegion("weur", mode);
    await post(3);
    const since = scheduler.now;
    const refusal = admin.transfer(3).catch((error: Error) => error.message);
    expect(await post(1)).toBe(0);
    expect(await refusal).toContain("does not answer the leader");
    expect(scheduler.now - since).toBeLessThan(2_000);

    heal();
    expect(await admin.transfer(3)).toMatchObject({ leader: 3 });
  }),
);
