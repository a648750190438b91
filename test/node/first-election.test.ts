import { expect, it } from "vitest";
import { bootstrapIdentity } from "../../src/core/raft/configuration.ts";
import { optionsFrom } from "../../src/protocol/platform/node-options.ts";
import { Fleet } from "./fleet.ts";

/** A new shard whose nodes are prepared. */
function prepared(leaderRegions: readonly string[] = []) {
  const fleet = new Fleet(optionsFrom({}));
  Object.assign(fleet.options, { leaderRegions });
  const nodes = [1, 2, 3].map((id) => fleet.node(`new/${id}`));
  for (const [at, node] of nodes.entries())
    node.prepare(bootstrapIdentity("new", at + 1, ["wnam", "enam", "weur"]));
  const start = (): void => {
    for (const node of nodes) {
      node.start();
      node.campaignIfFirst();
    }
  };
  return { fleet, start, leaders: () => nodes.map((node) => node.status()?.leader) };
}

it.each([
  [[], 1],
  [["apac", "weur"], 3],
])("with the leader regions %j, node %i leads a new shard without a timeout", (regions, leader) => {
  const { fleet, start, leaders } = prepared(regions);
  start();
  fleet.pass(10);
  expect(leaders()).toEqual([leader, leader, leader]);
});

it("another node leads if the first is cut off, and a repeated start does not disturb it", () => {
  const { fleet, start, leaders } = prepared();
  fleet.passes = (from, to) => from !== "new/1" && to !== "new/1";
  start();
  fleet.until(() => leaders()[2] === 2);
  fleet.passes = () => true;
  fleet.until(() => leaders()[0] === 2);
  start();
  expect(leaders()).toEqual([2, 2, 2]);
});
