import { expect, it } from "vitest";
import { nodeOptionsFrom } from "../../../src/protocol/platform/node-options.ts";
import { bootstrapIdentity } from "../../../src/raft/configuration.ts";
import { ScriptedCluster } from "../../simulation/scripted/cluster.ts";

/** A new shard whose nodes are prepared. */
function prepared(leaderRegions: readonly string[] = []) {
  const cluster = new ScriptedCluster({ options: { ...nodeOptionsFrom({}), leaderRegions }, regions: [] });
  const nodes = [1, 2, 3].map((id) => cluster.node(`new/${id}`));
  for (const [at, node] of nodes.entries())
    node.prepare(bootstrapIdentity("new", at + 1, ["wnam", "enam", "weur"]));
  const start = (): void => {
    for (const node of nodes) {
      node.start();
      node.campaignIfFirst();
    }
  };
  return { cluster, start, leaders: () => nodes.map((node) => node.status()?.leader) };
}

it.each([
  [[], 1],
  [["apac", "weur"], 3],
])("with the leader regions %j, node %i leads a new shard without a timeout", (regions, leader) => {
  const { cluster, start, leaders } = prepared(regions);
  start();
  cluster.pass(10);
  expect(leaders()).toEqual([leader, leader, leader]);
});

it("another node leads if the first is cut off, and a repeated start does not disturb it", () => {
  const { cluster, start, leaders } = prepared();
  cluster.isolate("new/1");
  start();
  cluster.until(() => leaders()[2] === 2);
  cluster.heal();
  cluster.until(() => leaders()[0] === 2);
  start();
  expect(leaders()).toEqual([2, 2, 2]);
});
