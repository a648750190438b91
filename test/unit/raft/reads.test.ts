import { describe, expect, test } from "vitest";
import { toIndex } from "../../../src/raft/types.ts";
import { Cluster } from "../../support/raft/cluster.ts";
import { between } from "../../support/raft/messages.ts";
import type { TestNode } from "../../support/raft/node.ts";

/** A leader of three. Its first entry is committed, and all know it. */
function settled(): { cluster: Cluster; leader: TestNode } {
  const cluster = new Cluster({ size: 3 });
  const leader = cluster.elect(1);
  cluster.heartbeat();
  return { cluster, leader };
}

/** The leader's messages reach these peers, and their answers come back. */
function answer(cluster: Cluster, ...peers: readonly number[]): void {
  for (const to of peers) cluster.deliver(...cluster.take("AppendEntries", { to }));
  cluster.deliver(...cluster.take("AppendEntriesAccepted"));
}

test.each([
  [2, [], 2],
  [3, [2], 3],
  [4, [2], 3],
  [5, [2, 3], 4],
])(
  "a read of %i nodes is confirmed by a read quorum that answers after it came in, without a write",
  (size, tooFew, last) => {
    const cluster = new Cluster({ size });
    const leader = cluster.elect(1);
    const writes = () => cluster.nodes.map((node) => node.writes.length);
    const before = writes();
    const context = leader.read();
    answer(cluster, ...tooFew);
    expect(leader.reads).toEqual([]);
    answer(cluster, last);
    expect(leader.reads).toEqual([{ context, index: 1 }]);
    expect(writes()).toEqual(before);
  },
);

describe("with only a majority, an entry confirms reads", () => {
  test("after the first heartbeat, then at once, until the silent peer answers again", () => {
    const { cluster, leader } = settled();
    cluster.partition([1, 2]);
    leader.read();
    cluster.run();
    expect([leader.reads.length, leader.state.lastIndex]).toEqual([0, 1]);
    cluster.heartbeat();
    expect([leader.reads.length, leader.state.lastIndex]).toEqual([1, 2]);
    leader.readTogether(10);
    cluster.run();
    expect([leader.reads.length, leader.state.lastIndex]).toEqual([11, 3]);
    cluster.heal();
    cluster.heartbeat();
    leader.read();
    cluster.run();
    expect([leader.reads.length, leader.state.lastIndex]).toEqual([12, 3]);
  });

  test("only if it was appended after the read came in", () => {
    const { cluster, leader } = settled();
    cluster.partition([1, 2]);
    leader.propose("before");
    leader.read();
    cluster.run();
    expect([leader.reads.length, leader.state.commitIndex]).toEqual([0, 2]);
    leader.propose("after");
    cluster.run();
    expect([leader.reads.length, leader.state.lastIndex]).toEqual([1, 3]);
  });

  test.each([1, 2])("so an old instance of node %i, which can't write, confirms none", (id) => {
    const { cluster, leader } = settled();
    cluster.partition([1, 2]);
    leader.read();
    cluster.run();
    cluster.node(id).holdWrites = true;
    cluster.pass(5 * cluster.options.heartbeatMs);
    expect(leader.reads).toEqual([]);
  });

  test("also during a transfer to the silent peer", () => {
    const { cluster, leader } = settled();
    cluster.partition([1, 2]);
    leader.transfer(3);
    leader.unreachable(3);
    leader.read();
    cluster.run();
    expect(leader.reads).toHaveLength(1);
  });

  test("a leader that can't commit appends one entry, however many reads come", () => {
    const { cluster, leader } = settled();
    cluster.partition();
    leader.unreachable(3);
    for (let i = 0; i < 5; i++) leader.read();
    expect(leader.state.lastIndex).toBe(2);
  });
});

describe("a follower that forwards a read", () => {
  test("need not answer the round", () => {
    const { cluster, leader } = settled();
    const context = leader.readFor(2, leader.state.currentTerm);
    expect(leader.reads).toEqual([]);
    answer(cluster, 3);
    expect(leader.reads).toEqual([{ context, index: 1 }]);
  });

  test("hears at once of the commit that its reader waits for", () => {
    const { cluster, leader } = settled();
    leader.propose("a");
    cluster.deliver(...cluster.take("AppendEntries"));
    cluster.deliver(...cluster.take("AppendEntriesAccepted"));
    leader.readFor(2, leader.state.currentTerm);
    cluster.run();
    expect(leader.reads).toMatchObject([{ index: 2 }]);
    expect(cluster.node(2).state.commitIndex).toBe(2);
  });

  test("hears of it also if an answer from before the read arrives together with the question", () => {
    const { cluster, leader } = settled();
    leader.propose("a");
    cluster.deliver(...cluster.take("AppendEntries"));
    const late = cluster.take("AppendEntriesAccepted", { from: 2 });
    cluster.deliver(...cluster.take("AppendEntriesAccepted"));
    leader.raft.read(toIndex(0), { id: 2, term: leader.state.currentTerm });
    cluster.deliver(...late);
    cluster.run();
    expect(cluster.node(2).state.commitIndex).toBe(2);
  });

  test("does not confirm it if it was in another term", () => {
    const { cluster, leader } = settled();
    leader.readFor(2, leader.state.currentTerm - 1);
    answer(cluster, 3);
    expect(leader.reads).toEqual([]);
  });

  test("is only one of the read quorum, and confirms no other read", () => {
    const cluster = new Cluster({ size: 5 });
    const leader = cluster.elect(1);
    cluster.heartbeat();
    const first = leader.readFor(2, leader.state.currentTerm);
    leader.read();
    expect(leader.reads).toEqual([]);
    answer(cluster, 3, 4);
    expect(leader.reads).toEqual([{ context: first, index: 1 }]);
  });
});

test("a read covers all that was committed when it came in, and the index that the caller asks for", () => {
  const { cluster, leader } = settled();
  leader.propose("a");
  cluster.run();
  leader.read();
  cluster.run();
  expect(leader.reads).toMatchObject([{ index: 2 }]);

  leader.propose("b");
  leader.read(3);
  const { round } = leader.leadership.reads;
  const { accepted } = between(2, 1).in(1);
  leader.step(accepted(2, round), between(3, 1).in(1).accepted(2, round));
  expect(leader.reads).toHaveLength(1);
  leader.step(accepted(3, round));
  expect(leader.reads).toMatchObject([{ index: 2 }, { index: 3 }]);
});

test("only a leader accepts reads; without peers, it confirms them itself", () => {
  const { cluster } = settled();
  expect(cluster.node(2).read()).toBe("not-leader");
  const alone = new Cluster({ size: 1 }).elect(1);
  const context = alone.read();
  expect(alone.reads).toEqual([{ context, index: 1 }]);
});

test("a new leader answers only after a commit of its own term, even if all say that it leads", () => {
  const log = [1, 1];
  const cluster = new Cluster({ size: 3, logs: { 1: log, 2: log, 3: log } });
  const leader = cluster.win(1, [2]);
  leader.read();
  const { accepted } = between(2, 1).in(2);
  leader.step(accepted(2, 1), between(3, 1).in(2).accepted(2, 1));
  expect(leader.progressOf(2).ackedRound).toBe(leader.leadership.reads.round);
  expect(leader.reads).toEqual([]);
  leader.step(accepted(3, 1));
  expect(leader.reads).toMatchObject([{ index: 3 }]);
});

describe("delayed acknowledgements plus a retry never confirm a stale read", () => {
  test("contexts are unique, even if their reads are settled", () => {
    const { cluster, leader } = settled();
    const contexts = [...leader.readTogether(3), leader.read()];
    cluster.run();
    contexts.push(...leader.readTogether(2));
    expect(new Set(contexts).size).toBe(6);
  });

  test("an acknowledgement of an older round does not confirm this one, even if it comes often", () => {
    const { cluster, leader } = settled();
    const first = leader.read();
    cluster.deliver(...cluster.take("AppendEntries"));
    const late = cluster.take("AppendEntriesAccepted");

    cluster.partition([2, 3]);
    cluster.elect(2).propose("newer");
    cluster.run();
    expect(cluster.node(2).state.commitIndex).toBe(3);

    leader.read();
    cluster.run();
    cluster.deliver(...late, ...late);
    expect(leader.reads).toEqual([{ context: first, index: 1 }]);
    leader.read();
    cluster.run();
    cluster.deliver(...late);
    expect(leader.reads).toHaveLength(1);
  });

  test("nor does that of a heartbeat sent before the read came in", () => {
    const { cluster, leader } = settled();
    cluster.clock.now += cluster.options.heartbeatMs;
    leader.wake();
    cluster.deliver(...cluster.take("AppendEntries"));
    const late = cluster.take("AppendEntriesAccepted");
    leader.read();
    cluster.deliver(...late);
    expect(leader.reads).toEqual([]);
    cluster.run();
    expect(leader.reads).toHaveLength(1);
  });

  test("nor does a rejection of a round from an earlier term of this leader", () => {
    const { cluster, leader } = settled();
    for (let i = 0; i < 3; i++) {
      cluster.run();
      leader.read();
    }
    const late = cluster.take("AppendEntries");
    cluster.run();
    leader.reads.length = 0;

    cluster.stepDown(leader);
    cluster.elect(1);
    cluster.deliver(...late);
    cluster.run();
    expect(leader.role).toBe("leader");

    cluster.partition([2, 3]);
    cluster.elect(2).propose("newer");
    cluster.run();
    leader.read();
    cluster.run();
    expect(leader.reads).toEqual([]);
  });
});

describe("one round serves many reads", () => {
  test("reads that come in together", () => {
    const { cluster, leader } = settled();
    const contexts = leader.readTogether(100);
    expect(cluster.pool.map(({ to }) => to)).toEqual([2, 3]);
    cluster.run();
    expect(leader.reads.map(({ context }) => context)).toEqual(contexts);
  });

  test("reads that come in during a round share the next one", () => {
    const { cluster, leader } = settled();
    leader.read();
    const under = cluster.take("AppendEntries");
    for (let i = 0; i < 100; i++) leader.read();
    expect(cluster.pool).toEqual([]);
    cluster.deliver(...under);
    cluster.deliver(...cluster.take("AppendEntriesAccepted", { from: 2 }));
    expect(cluster.inFlight("AppendEntries").map(({ to }) => to)).toEqual([2, 3]);
    cluster.deliver(...cluster.take("AppendEntriesAccepted", { from: 3 }));
    expect(leader.reads).toHaveLength(1);
    cluster.run();
    expect(leader.reads).toHaveLength(101);
  });

  test("a lost round is repeated with the next heartbeat", () => {
    const { cluster, leader } = settled();
    leader.read();
    cluster.loseAll();
    leader.read();
    cluster.run();
    expect(leader.reads).toEqual([]);
    cluster.clock.now += cluster.options.heartbeatMs;
    leader.wake();
    cluster.deliver(...cluster.take("AppendEntries"));
    cluster.deliver(...cluster.take("AppendEntriesAccepted"));
    expect(leader.reads).toHaveLength(2);
    expect(cluster.pool).toEqual([]);
  });
});

test("an answer that arrives after a newer one has no effect", () => {
  const cluster = new Cluster({ size: 5 });
  const leader = cluster.elect(1);
  leader.read();
  const { round } = leader.leadership.reads;
  leader.step(
    between(2, 1).in(1).accepted(1, round),
    between(2, 1)
      .in(1)
      .accepted(1, round - 1),
    between(4, 1).in(1).accepted(1, round),
  );
  expect(leader.reads).toEqual([]);
  leader.step(between(3, 1).in(1).accepted(1, round));
  expect(leader.reads).toHaveLength(1);
});

test("a rejection of the round also shows that its sender still follows", () => {
  const { leader } = settled();
  leader.read();
  leader.step(between(2, 1).in(1).rejected(1, 0, 0, 1), between(3, 1).in(1).accepted(1, 1));
  expect(leader.reads).toHaveLength(1);
});

test("a demoted leader's pending reads are never confirmed, not even when it leads again", () => {
  const { cluster, leader } = settled();
  leader.read();
  cluster.deliver(...cluster.take("AppendEntries"));
  const late = cluster.take("AppendEntriesAccepted");
  leader.step(between(2, 1).in(7).rejected(1, 0, 0));
  cluster.deliver(...late);
  expect(leader.read()).toBe("not-leader");
  cluster.elect(1);
  cluster.deliver(...late);
  cluster.heartbeat();
  expect(leader.reads).toEqual([]);
});
