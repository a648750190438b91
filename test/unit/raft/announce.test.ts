import { describe, expect, test } from "vitest";
import type { AppendEntries } from "../../../src/raft/messages.ts";
import { Cluster } from "../../support/raft/cluster.ts";

const commitsOf = (cluster: Cluster) => cluster.nodes.map(({ state }) => state.commitIndex);
const toPeers = (cluster: Cluster): readonly AppendEntries[] => cluster.inFlight("AppendEntries");

describe("a leader tells of a commit", () => {
  test("at once where readers wait, and nobody else before the next entries or heartbeat", () => {
    const cluster = new Cluster({ size: 3 });
    const leader = cluster.elect(1);
    cluster.node(3).expectCommits();
    leader.propose("a");
    cluster.run();
    expect(commitsOf(cluster)).toEqual([2, 1, 2]);
    cluster.heartbeat();
    expect(commitsOf(cluster)).toEqual([2, 2, 2]);
  });

  test("no more once the last reader is gone", () => {
    const cluster = new Cluster({ size: 3 });
    const leader = cluster.elect(1);
    const follower = cluster.node(3);
    follower.expectCommits();
    leader.propose("a");
    cluster.run();
    follower.expectCommits(false);
    cluster.heartbeat();
    leader.propose("b");
    cluster.run();
    expect(commitsOf(cluster)).toEqual([3, 2, 2]);
  });

  test("to a follower that answers only after the commit, in the same turn", () => {
    const cluster = new Cluster({ size: 3 });
    const leader = cluster.elect(1);
    cluster.node(3).expectCommits();
    leader.propose("a");
    cluster.deliver(...toPeers(cluster));
    const late = cluster.take("AppendEntriesAccepted", { from: 3 });
    cluster.run();
    expect(commitsOf(cluster)).toEqual([2, 1, 1]);
    cluster.deliver(...late);
    expect(toPeers(cluster)).toMatchObject([{ to: 3, entries: [], commitIndex: 2 }]);
  });

  test("although an older answer, from before a reader came, arrives last", () => {
    const cluster = new Cluster({ size: 3 });
    const leader = cluster.elect(1);
    leader.propose("a");
    cluster.deliver(...toPeers(cluster));
    const [before] = cluster.take("AppendEntriesAccepted", { from: 3 });
    cluster.take("AppendEntriesAccepted", { from: 2 });
    cluster.node(3).expectCommits();
    leader.propose("b");
    cluster.deliver(...cluster.take("AppendEntries", { to: 3 }));
    leader.holdWrites = true;
    cluster.deliver(...cluster.take("AppendEntriesAccepted", { from: 3 }));
    if (before === undefined) throw new Error("there was no answer");
    cluster.deliver(before);
    expect(leader.progressOf(3).hasReaders).toBe(true);
  });

  test("again to a follower that it reached before the entries", () => {
    const cluster = new Cluster({ size: 5 });
    const leader = cluster.elect(1);
    cluster.node(3).expectCommits();
    cluster.heartbeat();
    leader.propose("a");
    const entries = cluster.take("AppendEntries", { to: 3 });
    cluster.deliver(...toPeers(cluster));
    cluster.deliver(...cluster.take("AppendEntriesAccepted"));
    cluster.deliver(...toPeers(cluster), ...entries);
    const refused = cluster.take("AppendEntriesRejected");
    expect(refused).toHaveLength(1);
    cluster.deliver(...cluster.take("AppendEntriesAccepted"), ...refused);
    cluster.run();
    expect(commitsOf(cluster)).toEqual([2, 1, 2, 1, 1]);
  });

  test("but not again and again to a peer that never answers", () => {
    const cluster = new Cluster({ size: 3 });
    const leader = cluster.elect(1);
    cluster.node(3).expectCommits();
    cluster.heartbeat();
    cluster.cut(1, 3);
    const before = cluster.sent.length;
    leader.unreachable(3);
    for (const text of ["a", "b", "c"]) {
      leader.propose(text);
      cluster.run();
    }
    const sent = cluster.sent.slice(before).filter(({ to }) => to === 3);
    expect(sent).toEqual([]);
  });
});

describe("a follower with readers", () => {
  /** The leader knows that readers wait at node 3. `sent` lists what it sends there from now on. */
  function withReaders(size: number) {
    const cluster = new Cluster({ size });
    const leader = cluster.elect(1);
    cluster.node(3).expectCommits();
    cluster.heartbeat();
    const before = cluster.sent.length;
    const sent = () => cluster.sent.slice(before).flatMap(({ type, to }) => (to === 3 ? [type] : []));
    return { cluster, leader, sent };
  }

  test("commits before the leader, and every later read covers that entry", () => {
    const { cluster, leader } = withReaders(3);
    leader.propose("a");
    cluster.deliver(...cluster.take("LeaderDurable"), ...cluster.take("AppendEntries", { to: 3 }));
    cluster.loseAll();
    expect(commitsOf(cluster)).toEqual([1, 1, 2]);
    leader.read();
    cluster.run();
    expect(leader.reads).toMatchObject([{ index: 2 }]);
  });

  test.each([
    [3, "LeaderDurable"],
    [5, "AppendEntries"],
  ])("gets one message after its entries: with %i voters, %s", (size, type) => {
    const { cluster, leader, sent } = withReaders(size);
    leader.propose("a");
    // This sends a heartbeat, which still has the old commit index.
    leader.read();
    cluster.run();
    expect(sent().sort()).toEqual(["AppendEntries", "AppendEntries", type]);
  });

  test("hears of the commit if that message was lost", () => {
    const { cluster, leader } = withReaders(3);
    cluster.cut(1, 2);
    leader.propose("a");
    cluster.loseAll();
    leader.unreachable(3);
    cluster.heartbeat();
    expect(commitsOf(cluster)).toEqual([2, 1, 2]);
  });

  test("does not wait for a heartbeat if only that message has failed", () => {
    const { cluster, leader } = withReaders(3);
    leader.propose("a");
    cluster.take("LeaderDurable");
    leader.unreachable(3);
    cluster.run();
    expect(commitsOf(cluster)).toEqual([2, 1, 2]);
  });
});
