import { expect, test } from "vitest";
import { delegateCommit } from "../../../src/raft/follower-commit.ts";
import type { LeaderDurable } from "../../../src/raft/messages.ts";
import type { State } from "../../../src/raft/state.ts";
import { toIndex } from "../../../src/raft/types.ts";
import { Cluster } from "../../support/raft/cluster.ts";
import type { TestNode } from "../../support/raft/node.ts";

/** What a leader tells node 2 about its last entry. */
const durableNotice = (leader: TestNode): LeaderDurable | null =>
  delegateCommit(leader.state as State, leader.leadership, 2, leader.state.lastIndex);

function reportOwnCopy(node: TestNode): void {
  const { currentTerm: term, lastIndex, lastTerm } = node.state;
  node.reportDurable({ term, lastIndex, lastTerm });
}

/** Node 2 has entry 2 of the leader, which has heard no answer. */
function proposed(size: number) {
  const cluster = new Cluster({ size });
  const leader = cluster.elect(1);
  leader.propose("a");
  cluster.deliver(...cluster.take("AppendEntries", { to: 2 }));
  cluster.loseAll();
  return { cluster, leader, follower: cluster.node(2) };
}

test("a follower commits before its leader, once both copies are durable", () => {
  const { leader, follower } = proposed(3);
  reportOwnCopy(follower);
  follower.step(durableNotice(leader) as LeaderDurable);
  expect(follower.state.commitIndex).toBe(1);
  reportOwnCopy(follower);
  expect([leader.state.commitIndex, follower.state.commitIndex]).toEqual([1, 2]);
});

test("the leader's reads cover what a follower may have committed", () => {
  const { cluster, leader } = proposed(3);
  durableNotice(leader);
  leader.read();
  cluster.run();
  expect(leader.reads).toMatchObject([{ index: 2 }]);
});

test.each([4, 5])("two of %i voters commit nothing", (size) => {
  expect(durableNotice(proposed(size).leader)).toBeNull();
});

test("two voters of a joint configuration commit nothing, even if they are a majority of the new ones", () => {
  const cluster = new Cluster({ size: 5 });
  const leader = cluster.elect(1);
  leader.change({ remove: [4, 5] });
  expect(leader.state.configuration).toMatchObject({ voters: [1, 2, 3], outgoing: [1, 2, 3, 4, 5] });
  expect(durableNotice(leader)).toBeNull();
});

test("a follower commits nothing by itself once it knows of a later change of the members", () => {
  const { cluster, leader, follower } = proposed(3);
  follower.step(durableNotice(leader) as LeaderDurable);
  leader.change({ remove: [2] });
  cluster.deliver(...cluster.take("AppendEntries", { to: 2 }));
  reportOwnCopy(follower);
  expect(follower.state).toMatchObject({ configurationIndex: 3, commitIndex: 1 });
});

test("a follower commits no entry of an older term, which its leader may replace", () => {
  const { follower } = proposed(3);
  follower.step({ type: "LeaderDurable", from: 3, to: 2, term: 2, index: toIndex(2) });
  reportOwnCopy(follower);
  expect(follower.state).toMatchObject({ currentTerm: 2, commitIndex: 1 });
});

test("a leader vouches for no entry of an older term before its own no-op is durable (figure 8)", () => {
  // Node 3 led term 3, and only it has that term's entry 2.
  const logs = { 1: [1, 2], 2: [1, 2], 3: [1, 3] };
  const cluster = new Cluster({ size: 3, logs, currentTerms: { 1: 3, 2: 3 } });
  const [leader, follower] = [cluster.node(1), cluster.node(2)];
  cluster.partition([1, 2], [3]);
  cluster.campaign(1);
  for (const type of ["PreVote", "PreVoteResponse", "RequestVote"] as const)
    cluster.deliver(...cluster.take(type).filter(({ to }) => to !== 3));

  // The leader's vote is durable. Its no-op reaches node 2 before it reaches the leader's own disk.
  const vote = leader.raft.writePosition();
  const onDisk = leader.durable;
  leader.holdWrites = true;
  cluster.run();
  leader.reportDurable(vote);
  for (let turn = 0; turn < 3; turn += 1) {
    leader.letOut();
    cluster.run();
  }
  expect([leader.leadership.durableIndex, follower.terms]).toEqual([2, [1, 2, 4]]);
  const notice = delegateCommit(leader.state as State, leader.leadership, 2, toIndex(2));
  if (notice !== null) follower.step(notice);
  reportOwnCopy(follower);

  // The leader crashes and loses its no-op. Node 3 then wins its vote, and replaces entry 2 everywhere.
  const afterCrash = { ...logs, 1: onDisk.log.map(({ term }) => term), 2: follower.terms };
  const later = new Cluster({ size: 3, logs: afterCrash, currentTerms: { 1: 4, 3: 4 } });
  later.elect(3);
  expect(later.node(2).terms).toEqual([1, 3, 5]);
  expect(follower.state.commitIndex).toBeLessThan(2);
});

test("a follower forgets the copy of an earlier leader", () => {
  const { cluster, leader, follower } = proposed(3);
  follower.step(durableNotice(leader) as LeaderDurable);
  leader.transfer(3);
  cluster.heartbeat();
  expect(follower.state).toMatchObject({ currentTerm: 2, leaderDurableIndex: 0 });
});
