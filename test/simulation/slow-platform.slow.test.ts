/** No time limit turns slow into never: each interface works while all nodes are as slow as they may be. */

import { describe, expect, test } from "vitest";
import { Timberline } from "../../src/client/timberline.ts";
import {
  defineHandler,
  type HandlerContext,
  type HandlerRecord,
} from "../../src/handlers/runner/definition.ts";
import { nodePaths } from "../../src/protocol/transport/rpcs.ts";
import { range } from "../support/range.ts";
import type { Cluster } from "./cluster/cluster.ts";
import { Edge } from "./cluster/edge.ts";
import { bytesOf } from "./workloads/log/checker.ts";
import { inRegions, regions } from "./workloads/splits/regions.ts";
import { type Symptoms, slowdowns } from "./world/sickness.ts";

const platforms: Readonly<Record<string, Symptoms>> = {
  ...slowdowns,
  "links of 1.1 s": { linkMs: 1_100 },
  starts: { startMs: 5_000 },
};

/** A client in a new isolate. Like most clients that are not ours, it never retries. */
const clientIn = (cluster: Cluster, region: (typeof regions)[number] = "weur"): Timberline =>
  new Timberline({ ...new Edge(cluster, region).clientOptions, retryForMs: 0 });

describe.each(Object.entries(platforms))("with slow %s", (_, symptoms) => {
  /** The log is under a minute old, and all objects have been evicted. So nobody has measured anything. */
  const whileSlow = (scene: (cluster: Cluster) => Promise<void>): Promise<void> =>
    inRegions(1, async (cluster) => {
      await clientIn(cluster).log("log").create();
      await cluster.world.sleep(15_000);
      cluster.slowDown(symptoms);
      await scene(cluster);
    });

  test.each(regions)("a plain append from %s succeeds, and the leader stays", (region) =>
    whileSlow(async (cluster) => {
      const response = await new Edge(cluster, region).serve("http://localhost/v1/logs/log/records", {
        method: "POST",
        headers: { "Content-Type": "application/octet-stream" },
        body: new Uint8Array(bytesOf(1)),
      });
      const answer = await response.json();
      await cluster.world.sleep(30_000);
      const statuses = cluster.machines.map(({ status }) => status);
      for (const status of statuses) expect(status?.asleep).toBe(true);
      // Without any sample, a leader whose first calls are in the tail looks like one that alone is slow. It
      // is replaced, and as in any failover, an append without a producer may be left in doubt.
      const hasFailedOver = statuses.some((status) => status?.currentTerm !== 1);
      if (!symptoms.hasHeavyTail) expect(hasFailedOver).toBe(false);
      const isInDoubt = hasFailedOver && !response.ok;
      expect(answer).toMatchObject(isInDoubt ? { type: "/problems/outcome-unknown" } : { start: 0, end: 1 });
    }),
  );

  test.each(regions)("a client in %s creates a log, appends at once, and reads", (region) =>
    whileSlow(async (cluster) => {
      const log = clientIn(cluster, region).log("log-new");
      await log.create();
      await log.append({ bytes: bytesOf(1) });
      expect((await clientIn(cluster, region).log("log-new").page({ from: 0 })).records).toHaveLength(1);
    }),
  );

  test("a handler with a backlog keeps no client waiting", () =>
    inRegions(1, async (cluster, deployments) => {
      const { world } = cluster;
      let runs = 0;
      const run = async (_: HandlerRecord, context: HandlerContext): Promise<void> => {
        await world.sleep(world.random.float() * 2_000);
        context.emit("log-out", { bytes: bytesOf(1_000 + ++runs) });
      };
      const options = { logs: "log-in/*", maxBatchSize: 1 };
      deployments.deploy("copy", [defineHandler("copy", options, { form: "record", run })]);
      const client = clientIn(cluster);
      const backlog = range(100, 200).map((record) => ({ bytes: bytesOf(record) }));
      for (const at of range(0, 10)) await client.log(`log-in/${at}`).append(backlog);
      cluster.slowDown(symptoms);
      await world.sleep(20_000);
      const runsBefore = runs;
      for (const record of range(10, 15)) {
        await client.log("log").append({ bytes: bytesOf(record) });
        await client.log("log").describe();
      }
      expect(runs).toBeGreaterThan(runsBefore);
    }));

  test.each(["readyz", "alertz"])("/%s passes", (path) =>
    whileSlow(async (cluster) => {
      expect((await new Edge(cluster, "weur").serve(`http://localhost/${path}`, {})).status).toBe(200);
    }),
  );

  test("the status finds the leader, asleep and amid writes", () =>
    whileSlow(async (cluster) => {
      const client = clientIn(cluster);
      const appends: Promise<unknown>[] = [];
      for (let record = 0; record < 10; record += 1) {
        const { leader, verdicts } = await client.cluster().status();
        expect([leader, verdicts.filter(({ mustAct }) => mustAct)]).toEqual([1, []]);
        appends.push(client.log("log").append({ bytes: bytesOf(record) }));
        await cluster.world.sleep(300);
      }
      await Promise.all(appends);
    }));

  test.each(["websocket", "events", "poll"] as const)("a reader by %s follows a session's producer", (via) =>
    whileSlow(async (cluster) => {
      const log = () => new Timberline(new Edge(cluster, "weur").clientOptions).log("log");
      const reader = log().tail({ from: 0, via })[Symbol.asyncIterator]();
      const first = reader.next();
      await cluster.world.sleep(30_000);
      let openings = 0;
      cluster.network.onCall = ({ url }) => {
        if (url.includes(nodePaths.socket)) openings += 1;
      };
      await cluster.world.sleep(20_000);
      // A long poll ends meanwhile, and may ask each node for the next one's socket.
      expect(openings).toBeLessThanOrEqual(via === "poll" ? regions.length : 0);
      const producer = log().producer();
      await producer.append({ bytes: bytesOf(1) });
      expect((await first).value).toMatchObject({ seq: 0 });
      await Promise.all([producer.close(), reader.return?.()]);
    }),
  );

  test("a dead leader is replaced", () =>
    whileSlow(async (cluster) => {
      cluster.loseRegion("wnam", "drop");
      const log = new Timberline({ ...new Edge(cluster, "weur").clientOptions, retryForMs: 20_000 }).log(
        "log",
      );
      expect(await log.append({ bytes: bytesOf(1) })).toMatchObject({ end: 1 });
    }));

  test("a member that has lost its storage is replaced", () =>
    whileSlow(async (cluster) => {
      cluster.machine("main", 3).wipe();
      await clientIn(cluster, "wnam")
        .log("log")
        .append({ bytes: bytesOf(1) });
      const voters = () => String(cluster.ledgerOf("main")?.configuration.voters);
      await cluster.world.eventually("it is replaced", 60_000, () => voters() !== "1,2,4" && voters());
    }));

  test("a client gets through after an outage, although one region still hangs", () =>
    whileSlow(async (cluster) => {
      cluster.loseRegion("enam", "drop");
      cluster.world.after(25_000, cluster.loseRegion("wnam", "drop"));
      const log = new Timberline(new Edge(cluster, "weur").clientOptions).log("log");
      expect(await log.append({ bytes: bytesOf(1) })).toMatchObject({ end: 1 });
    }));

  test("an absent member catches up", () =>
    whileSlow(async (cluster) => {
      const heal = cluster.loseRegion("weur", "drop");
      await clientIn(cluster, "wnam").log("log-new").create();
      await cluster.world.sleep(90_000);
      heal();
      // A probe does not wait for a start (decision 82). A request starts all members side by side.
      if (symptoms.startMs)
        await clientIn(cluster)
          .log("log")
          .append({ bytes: bytesOf(1) });
      const isBehind = () => cluster.machine("main", 3).status?.lastIndex !== cluster.ledgerOf("main")?.last;
      await cluster.world.eventually("it catches up", 300_000, isBehind);
    }));

  test("an operator moves the leader, and adds members", () =>
    whileSlow(async (cluster) => {
      const admin = new Timberline(new Edge(cluster, "weur").clientOptions).cluster();
      expect(await admin.transfer(2)).toMatchObject({ leader: 2 });
      const add = [{ region: "weur" }, { region: "enam" }] as const;
      expect(await admin.changeMembers({ add, expectedIndex: 0 })).toMatchObject({ added: [4, 5] });
    }));

  test("a consumer that ends saves its position", () =>
    whileSlow(async (cluster) => {
      const log = new Timberline(new Edge(cluster, "weur").clientOptions).log("log");
      await log.append([{ bytes: bytesOf(1) }, { bytes: bytesOf(2) }]);
      for await (const { seq } of log.consume("worker")) if (seq === 1) break;
      expect(await log.consumer("worker").get()).toMatchObject({ position: 1, lease: null });
    }));

  test("a split ends", () =>
    whileSlow(async (cluster) => {
      const leader = cluster.machine("main", 1);
      leader.request({ kind: "split" }, 10_000, false);
      const isOver = () => cluster.oracle.ledgers.length === 2 && leader.status?.split === undefined;
      await cluster.world.eventually("it ends", 120_000, () => !isOver());
    }));
});

test.each([0, 500, 1_000, 1_500, 2_000, 3_000, 5_000])(
  "/alertz reports an outage before a monitor gives up, if nodes can't write and start in %i ms",
  (startMs) =>
    inRegions(1, async (cluster) => {
      const { world, machines } = cluster;
      const log = clientIn(cluster).log("log");
      await log.create();
      await world.sleep(15_000);
      cluster.slowDown({ startMs, stalling: { share: 0.2, ms: 10_000 } });
      for (const { faults } of machines) faults.fill(Infinity, "reset");
      await expect(log.append({ bytes: bytesOf(1) })).rejects.toThrow();
      for (let probes = 0; probes < 20; probes += 1) {
        const since = world.scheduler.now;
        const { status } = await new Edge(cluster, "weur").serve("http://localhost/alertz", {});
        expect(status).toBe(503);
        expect(world.scheduler.now - since).toBeLessThan(17_100);
      }
    }),
);
