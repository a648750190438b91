import { expect, test } from "vitest";
import type { ClusterMember, ClusterStatus } from "../../../src/client/cluster-status.ts";
import { changesBetween } from "../../../src/dashboard/cluster/changes.ts";

const member = (id: number, member: Partial<ClusterMember> = {}): ClusterMember => ({
  id,
  region: "weur",
  suffrage: "voter",
  state: "started",
  role: "follower",
  ...member,
});

const status = (members: readonly ClusterMember[], status: Partial<ClusterStatus> = {}): ClusterStatus => ({
  name: "main",
  verdicts: [],
  leader: 1,
  term: 1,
  commitIndex: 9,
  asleep: false,
  followsWriters: false,
  lastTransfer: null,
  storageFull: false,
  configuration: null,
  members,
  ...status,
});

const two = status([member(1), member(2)]);
const lost = { state: "unreachable", role: undefined } as const;

test.each<[string, ClusterStatus, ClusterStatus, string[]]>([
  ["nothing", two, { ...two, commitIndex: 20 }, []],
  ["a lost leader", two, { ...two, leader: null }, ["The cluster has no leader."]],
  ["an election", two, { ...two, leader: 2, term: 2 }, ["Node 2 leads now, in term 2."]],
  ["the same leader in a new term", two, { ...two, term: 2 }, ["Node 1 leads again, in term 2."]],
  [
    "a candidate",
    two,
    status([member(1), member(2, { role: "pre-candidate" })]),
    ["Node 2 (weur) is requesting votes."],
  ],
  ["a lost node", two, status([member(1), member(2, lost)]), ["Node 2 (weur) does not answer."]],
  [
    "a lost storage",
    status([member(1), member(2, lost)]),
    status([member(1), member(2, { state: "absent", role: undefined })]),
    ["Node 2 (weur) has lost its storage."],
  ],
  ["a node that is back", status([member(1), member(2, lost)]), two, ["Node 2 (weur) is reachable again."]],
  [
    "a new node",
    two,
    status([member(1), member(2), member(3, { suffrage: "learner" })]),
    ["Node 3 (weur) was added and is catching up."],
  ],
  [
    "a node that counts",
    status([member(1), member(2, { suffrage: "learner" })]),
    two,
    ["Node 2 (weur) has caught up and is now a voter."],
  ],
  ["a removed node", two, status([member(1)]), ["Node 2 (weur) was removed."]],
  ["sleep", two, { ...two, asleep: true }, ["The cluster fell asleep."]],
])("the dashboard tells of %s", (_, before, after, changes) => {
  expect(changesBetween(before, after)).toEqual(changes);
});

test("a sleeping cluster that stops answering did not wake up", () => {
  const changes = changesBetween({ ...two, asleep: true }, { ...two, leader: null });
  expect(changes).not.toContain("The cluster woke up.");
});
