import { expect, test } from "vitest";
import type { Members } from "../../src/core/raft/configuration.ts";
import { toIndex } from "../../src/core/raft/types.ts";
import { shardOf } from "../../src/routing/shard.ts";
import { Roster } from "../../src/routing/targets.ts";

const shard = shardOf("main", ["oc", "me", "afr"]);
const told = (index: number, ...ids: number[]): Members => ({
  members: ids.map((id) => ({ id, region: "oc" })),
  configurationIndex: toIndex(index),
});
const present = (roster: Roster) => roster.present(shard).members.map(({ id }) => id);

test("the members are those of the bootstrap until newer ones are told", () => {
  const roster = new Roster();
  expect([present(roster), roster.configurationIndex(shard)]).toEqual([[1, 2, 3], 0]);
  roster.learn(shard, told(5, 2, 3, 4));
  expect([present(roster), roster.configurationIndex(shard)]).toEqual([[2, 3, 4], 5]);
  expect(roster.present(shard).members[2]).toEqual({ shard: "main", id: 4, region: "oc" });
});

test("late news of older members are none", () => {
  const roster = new Roster();
  roster.learn(shard, told(9, 4));
  const known = roster.present(shard);
  roster.learn(shard, told(5, 2, 3));
  roster.learn(shard, told(9, 4));
  expect(roster.present(shard)).toBe(known);
  expect(present(roster)).toEqual([4]);
});

test("each shard has its own", () => {
  const roster = new Roster();
  roster.learn(shardOf("other", ["oc"]), told(5, 7));
  expect(present(roster)).toEqual([1, 2, 3]);
});
