import { describe, expect, test } from "vitest";
import { BUSY_STREAK, DEFERRED_MAX } from "../../../src/raft/third-copy.ts";
import type { Options } from "../../../src/raft/types.ts";
import { Cluster } from "../../support/raft/cluster.ts";

/** Node 1 leads, and node 2 has been the first to answer each entry. Messages are delivered in order. */
function busy(size = 3, entries = BUSY_STREAK, options: Partial<Options> = {}): Cluster {
  const cluster = new Cluster({ size, options });
  cluster.elect(1);
  cluster.heartbeat();
  for (let entry = 0; entry < entries; entry += 1) append(cluster);
  return cluster;
}

/** Appends an entry, and returns the nodes that it is sent to right away. */
function append(cluster: Cluster, text = "a"): readonly number[] {
  cluster.leader.propose(text);
  const sent = cluster.inFlight("AppendEntries").filter(({ entries }) => entries.length > 0);
  cluster.run();
  return sent.map(({ to }) => to);
}

describe("a busy leader of three", () => {
  test("commits with the faster follower, and sends the third copies with the next heartbeat", () => {
    const cluster = busy();
    const { leader } = cluster;
    expect([append(cluster), append(cluster), append(cluster)]).toEqual([[2], [2], [2]]);
    expect(leader.state.commitIndex).toBe(leader.state.lastIndex);
    const writes = cluster.node(3).writes.length;

    cluster.pass(cluster.options.heartbeatMs);
    expect(cluster.node(3).log).toEqual(leader.log);
    expect(cluster.node(3).state.commitIndex).toBe(leader.state.commitIndex);
    expect(cluster.node(3).writes).toHaveLength(writes + 1);
  });

  test("commits within a heartbeat if the faster follower hangs, and then no longer relies on it", () => {
    const cluster = busy();
    const { leader } = cluster;
    cluster.cut(1, 2);
    append(cluster);
    expect(leader.state.commitIndex).toBe(leader.state.lastIndex - 1);
    cluster.pass(cluster.options.heartbeatMs);
    expect(leader.state.commitIndex).toBe(leader.state.lastIndex);
    expect(append(cluster)).toContain(3);
  });

  test("sends the third copy as soon as a message to the faster follower fails", () => {
    const cluster = busy();
    const { leader } = cluster;
    leader.propose("a");
    cluster.loseAll();
    leader.unreachable(2);
    cluster.run();
    expect(leader.state.commitIndex).toBe(leader.state.lastIndex);
  });

  test("stops deferring once the other follower answers first", () => {
    const cluster = busy();
    cluster.clock.now += cluster.options.heartbeatMs - 1;
    append(cluster);
    cluster.clock.now += 1;
    cluster.leader.propose("b");
    cluster.deliver(...cluster.take("AppendEntries", { to: 3 }));
    cluster.deliver(...cluster.take("AppendEntriesAccepted", { from: 3 }));
    cluster.run();
    expect(append(cluster)).toEqual([2, 3]);
  });

  test.each([
    ["entries", "a", DEFERRED_MAX.entries],
    ["bytes", "a".repeat(DEFERRED_MAX.bytes / 4), 4],
  ])("defers only so many %s", (_, text, count) => {
    const cluster = busy(3, BUSY_STREAK, { appendBytesMax: 1e6, uncommittedBytesMax: 1e6 });
    const copies = Array.from({ length: count }, () => append(cluster, text).length);
    expect(copies).toEqual([...Array(count - 1).fill(1), 2]);
  });

  test("defers no more than one message can carry", () => {
    const cluster = busy();
    const text = "a".repeat(0.6 * cluster.options.appendBytesMax);
    expect([append(cluster, text), append(cluster, text)]).toEqual([[2], [2, 3]]);
  });

  test("hands over to the slower follower without waiting for a heartbeat", () => {
    const cluster = busy();
    append(cluster);
    cluster.leader.transfer(3);
    cluster.run();
    expect(cluster.leader.id).toBe(3);
  });
});

describe("every follower gets an entry right away", () => {
  test("until the shard is busy", () => {
    const cluster = busy(3, BUSY_STREAK - 1);
    expect([append(cluster), append(cluster)]).toEqual([[2, 3], [2]]);
  });

  test("if entries are further apart than heartbeats", () => {
    const cluster = busy();
    for (let entry = 0; entry <= BUSY_STREAK; entry += 1) {
      cluster.heartbeat();
      expect(append(cluster)).toEqual([2, 3]);
    }
  });

  test("if readers wait at the slower one", () => {
    const cluster = busy(3, BUSY_STREAK - 1);
    cluster.node(3).expectCommits();
    expect([append(cluster), append(cluster)]).toEqual([
      [2, 3],
      [2, 3],
    ]);
  });

  test("if there are five", () => {
    expect(append(busy(5))).toEqual([2, 3, 4, 5]);
  });
});
