import { expect, test } from "vitest";
import type { Members } from "../../../src/raft/configuration.ts";
import { toIndex } from "../../../src/raft/types.ts";
import { MembershipCache } from "../../../src/routing/membership-cache.ts";
import { shardInRegions } from "../../../src/routing/shard.ts";

const shard = shardInRegions("main", ["oc", "me", "afr"]);
const membersAt = (index: number, ...ids: number[]): Members => ({
  members: ids.map((id) => ({ id, region: "oc" })),
  configurationIndex: toIndex(index),
});
const present = (membership: MembershipCache) => membership.present(shard).members.map(({ id }) => id);

test("the members are those of the bootstrap until newer ones are told", () => {
  const membership = new MembershipCache();
  expect([present(membership), membership.configurationIndex(shard)]).toEqual([[1, 2, 3], -1]);
  membership.learn(shard, membersAt(5, 2, 3, 4));
  expect([present(membership), membership.configurationIndex(shard)]).toEqual([[2, 3, 4], 5]);
  expect(membership.present(shard).members[2]).toEqual({ shard: "main", id: 4, region: "oc" });
});

test("a late report of older members is ignored", () => {
  const membership = new MembershipCache();
  membership.learn(shard, membersAt(9, 4));
  const known = membership.present(shard);
  membership.learn(shard, membersAt(5, 2, 3));
  membership.learn(shard, membersAt(9, 4));
  expect(membership.present(shard)).toBe(known);
  expect(present(membership)).toEqual([4]);
});

test("each shard has its own", () => {
  const membership = new MembershipCache();
  membership.learn(shardInRegions("other", ["oc"]), membersAt(5, 7));
  expect(present(membership)).toEqual([1, 2, 3]);
});
