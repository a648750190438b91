import { beforeEach, describe, expect, test, vi } from "vitest";
import type { ScriptedNodes } from "../../simulation/scripted/nodes.ts";
import { wrongBit } from "../../support/node/database/stored.ts";
import { newIsolate, runningNodes, splitShard } from "../../support/routing/running-nodes.ts";
import { high, low, members } from "./split-scene.ts";

let nodes: ScriptedNodes;

const isolate = (regions = "wnam") =>
  newIsolate(nodes, { TIMBERLINE_LOCAL: "on", TIMBERLINE_REGIONS: regions });

beforeEach(async () => {
  for (const level of ["error", "warn"] as const) vi.spyOn(console, level).mockReturnValue();
  nodes = runningNodes({ regions: ["wnam"] });
  for (const log of [low, high]) {
    await isolate().send("PUT", `/v1/logs/${log}`);
    await isolate().appendRecords(log, { data: "a" });
  }
});

async function grow(shard = "0", api = isolate()) {
  const add = [{ region: "enam" }, { region: "weur" }];
  const answer = await api.sendJson("POST", `${members}?shard=${shard}`, { add });
  nodes.cluster.pass(3_000);
  return answer;
}

/** Each request is the first one of its isolate. */
async function expectServed(log: string, regions?: string): Promise<void> {
  expect((await isolate(regions).appendRecords(log, { data: "b" })).json).toMatchObject({ start: 1 });
  expect((await isolate(regions).read(log)).json).toMatchObject({ records: [{ data: "a" }, { data: "b" }] });
}

describe.each(["wnam", "wnam,enam,weur"])(
  "with TIMBERLINE_REGIONS = %s, a grown cluster serves",
  (regions) => {
    test("without its first region, in a shard that was split off before", async () => {
      splitShard(nodes);
      for (const shard of ["0", "8"]) await grow(shard);
      nodes.down.add("main/1").add("main~8/1");
      await expectServed(high, regions);
    });

    test("without its first region, in a shard that is split off later", async () => {
      await grow();
      splitShard(nodes);
      nodes.down.add("main/1").add("main~8/1");
      await expectServed(high, regions);
    });

    test("after its first node has lost its storage", async () => {
      await grow();
      nodes.cluster.wipe("main/1");
      await expectServed(low, regions);
    });

    test("after its first node has found damage", async () => {
      await grow();
      nodes.cluster.damageRows("main/1", () => true, wrongBit);
      nodes.cluster.restart("main/1");
      await expectServed(low, regions);
      expect(nodes.cluster.node("main/1").status()?.damage).toBeDefined();
    });
  },
);

test("three regions in the variable add no node, and the cluster can still grow", async () => {
  const regions = "wnam,enam,weur";
  await expectServed(low, regions);
  expect((await isolate(regions).send("GET", "/v1/cluster")).json.members).toHaveLength(1);
  await grow("0", isolate(regions));
  expect(nodes.cluster.node("main/1").status()?.configuration.voters).toEqual([1, 2, 3]);
});

test("a shard does not grow until its bootstrap record names the new nodes", async () => {
  nodes.down.add("main/0");
  expect((await grow()).json.type).toContain("cluster-incomplete");
  nodes.down.clear();
  expect((await grow()).json.added).toEqual([2, 3]);
});

test("while one new node can't catch up, the first one stays the only voter, and serves", async () => {
  nodes.cluster.network.passes = (_, to) => to !== "main/3";
  await grow();
  expect(nodes.cluster.node("main/1").status()?.configuration).toMatchObject({
    voters: [1],
    learners: [2, 3],
  });
  await expectServed(low);
});

test("a request reads the bootstrap record only if the one node fails, and then once", async () => {
  const bootstrapRecord = vi.spyOn(nodes, "bootstrapRecord");
  await expectServed(low);
  expect(bootstrapRecord).not.toHaveBeenCalled();
  nodes.down.add("main/1");
  expect((await isolate().read(low)).status).toBe(503);
  expect(bootstrapRecord).toHaveBeenCalledTimes(1);
});
