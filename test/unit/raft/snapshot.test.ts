import { describe, expect, test } from "vitest";
import { encodeConfiguration, initialConfiguration } from "../../../src/raft/configuration.ts";
import { createEntry } from "../../../src/raft/messages.ts";
import { lastIndexWithTermAtMost, termAt } from "../../../src/raft/state.ts";
import { type Entry, toIndex } from "../../../src/raft/types.ts";
import { Cluster } from "../../support/raft/cluster.ts";
import { entriesOf, times } from "../../support/raft/entries.ts";
import { partStarts, SECOND_PART, THIRD_PART } from "../../support/raft/map.ts";
import { between } from "../../support/raft/messages.ts";
import type { TestNode } from "../../support/raft/node.ts";

/**
 * Node 1 leads three nodes. It has compacted up to 9 of 10 committed entries. Node 2 has no entries.
 * Node 4 can be added.
 */
function behind(): {
  cluster: Cluster;
  leader: TestNode;
  peer: TestNode;
} {
  const cluster = new Cluster({ size: 4, voters: 3, logs: { 1: times(9, 1), 3: times(9, 1) } });
  const leader = cluster.win(1, [3]);
  cluster.deliver(...cluster.take("AppendEntries", { to: 3 }));
  cluster.deliver(...cluster.take("AppendEntriesAccepted"));
  cluster.loseAll();
  leader.compact(9);
  return { cluster, leader, peer: cluster.node(2) };
}

/** Like `behind`, with the first chunk in flight. */
function sending(): ReturnType<typeof behind> {
  const all = behind();
  all.cluster.clock.now += all.cluster.options.heartbeatMs;
  all.leader.wake();
  all.cluster.deliver(...all.cluster.take("AppendEntries", { to: 2 }));
  all.cluster.deliver(...all.cluster.take("AppendEntriesRejected"));
  return all;
}

/** Like `behind`, after node 2 has stored the first chunk. */
function halfInstalled(): ReturnType<typeof behind> {
  const all = sending();
  all.cluster.deliver(...all.cluster.take("InstallSnapshot"));
  all.cluster.loseAll();
  return all;
}

/** Where the chunks began that a node has sent. */
const startsFrom = ({ sent }: Cluster, from: number): readonly string[] =>
  sent.flatMap((message) =>
    message.type === "InstallSnapshot" && message.from === from ? message.chunk.start : [],
  );

/**
 * A follower in node 1's term 3 with entries of these terms. It knows those up to `commitIndex` as committed.
 */
function follower(terms: readonly number[], commitIndex: number): TestNode {
  const node = new Cluster({ size: 3, logs: { 2: terms }, currentTerms: { 2: 3 } }).node(2);
  const prevTerm = terms[commitIndex - 1] ?? 0;
  node.step(between(1, 2).in(3).append({ prevIndex: commitIndex, prevTerm, commitIndex }));
  return node;
}

const { chunk } = between(1, 2).in(3);

/** All chunks of the snapshot that stands for these entries. */
const chunksFor = (entries: readonly Entry[]) => partStarts.map((start) => chunk(entries, start));

describe("a follower that lacks compacted entries", () => {
  test("gets a snapshot, and then entries", () => {
    const { cluster, leader, peer } = behind();
    cluster.heartbeat();
    expect(peer.state).toMatchObject({ lastIndex: 10, commitIndex: 10, snapshot: { index: 10, term: 2 } });
    expect(leader.progressOf(2)).toMatchObject({ mode: "replicate", matchIndex: 10, snapshot: null });
    leader.propose("more");
    cluster.run();
    expect(peer.log).toEqual(leader.log);
  });

  test("gets one burst at a time", () => {
    const { cluster, leader } = sending();
    for (let round = 0; round < 6; round++) leader.wake();
    expect(startsFrom(cluster, 1)).toEqual([""]);
    cluster.run();
    expect(startsFrom(cluster, 1)).toEqual(partStarts);
  });

  test("is told of no commit between chunks, although readers wait there", () => {
    const { cluster, leader } = sending();
    leader.readFor(2, leader.state.currentTerm);
    cluster.deliver(...cluster.take("AppendEntries", { to: 2 }));
    cluster.deliver(...cluster.take("AppendEntriesRejected"));
    expect(cluster.inFlight("AppendEntries", { to: 2 })).toEqual([]);
  });

  test("gets one from a leader that has compacted its whole log", () => {
    const { cluster, leader, peer } = behind();
    leader.compact(10);
    cluster.heartbeat();
    leader.propose("more");
    cluster.run();
    cluster.heartbeat();
    expect(peer.state).toMatchObject({ commitIndex: 11, snapshot: { index: 10, term: 2 } });
  });

  test("gets one from a leader that compacts during each probe", () => {
    const { cluster, leader } = behind();
    cluster.clock.now += cluster.options.heartbeatMs;
    leader.wake();
    leader.compact(10);
    leader.wake();
    cluster.run();
    expect(startsFrom(cluster, 1)).toEqual(partStarts);
  });

  test("counts for a commit with the entries of the snapshot", () => {
    const { cluster, leader } = behind();
    cluster.partition([1, 2], [3]);
    leader.propose("more");
    cluster.loseAll();
    cluster.heartbeat();
    cluster.heartbeat();
    expect(leader.state.commitIndex).toBe(11);
  });

  test("and is a learner, is promoted once it has caught up", () => {
    const cluster = new Cluster({ size: 4, voters: 3 });
    const leader = cluster.elect(1);
    leader.propose("a", "b", "c");
    cluster.run();
    cluster.heartbeat();
    leader.compact(3);
    leader.change({ add: [4] });
    cluster.run();
    cluster.heartbeat();
    expect(cluster.node(4).log).toEqual(leader.log);
    expect(cluster.sent.some(({ type, to }) => type === "InstallSnapshot" && to === 4)).toBe(true);
    expect(leader.state.configuration).toMatchObject({ voters: [1, 2, 3, 4], outgoing: [], learners: [] });
  });
});

describe("an older snapshot never rewinds", () => {
  test.each([2, 3, 4])(
    "a snapshot whose base %i is committed, or even compacted, changes nothing",
    (base) => {
      const node = follower([1, 1, 1, 2, 2], 4);
      node.compact(3);
      const writes = [...node.writes];
      node.step(...chunksFor(node.log.slice(0, base)));
      expect(node.state).toMatchObject({ lastIndex: 5, commitIndex: 4, snapshot: { index: 3 } });
      expect(node.writes).toEqual(writes);
    },
  );

  test("nor does a repeated or late chunk", () => {
    const { cluster, peer } = behind();
    cluster.heartbeat();
    const writes = [...peer.writes];
    cluster.deliver(...cluster.sent.filter(({ type }) => type === "InstallSnapshot"));
    expect([peer.writes, peer.state.commitIndex]).toEqual([writes, 10]);
  });

  test("a chunk of an older term is refused, and its sender learns the newer term", () => {
    const cluster = new Cluster({ size: 3, currentTerms: { 2: 4 } });
    cluster.node(2).step(chunk(entriesOf([1, 1])));
    expect(cluster.node(2).writes).toEqual([]);
    expect(cluster.inFlight("AppendEntriesRejected", { to: 1 })).toMatchObject([{ term: 4, round: 0 }]);
  });
});

describe("a conflicting suffix is dropped, a matching one kept", () => {
  test("conflicting: it stays until the write that ends the scan", () => {
    const node = follower([1, 1, 2, 2, 2], 2);
    const entries = entriesOf([1, 1, 1, 3]);
    node.step(chunk(entries));
    expect(node.state).toMatchObject({ lastIndex: 5, lastTerm: 2, commitIndex: 2 });
    node.step(...chunksFor(entries).slice(1));
    expect(node.state).toMatchObject({ lastIndex: 4, lastTerm: 3, commitIndex: 4 });
    expect(node.log).toEqual(entries);
  });

  test("matching: nothing is written, and nothing after the base is acknowledged", () => {
    const cluster = new Cluster({ size: 3, logs: { 2: [1, 1, 2, 2, 3] } });
    const node = cluster.node(2);
    node.step(chunk(node.log.slice(0, 4)));
    expect([node.writes, node.state.lastIndex]).toEqual([[], 5]);
    expect(cluster.pool).toMatchObject([{ type: "AppendEntriesAccepted", matchIndex: 4 }]);
  });
});

test("a chunk that does not continue the scan is refused, with the place where one must start", () => {
  const cluster = new Cluster({ size: 3, currentTerms: { 2: 3 } });
  cluster.node(2).step(chunk(entriesOf([1, 1]), SECOND_PART));
  expect(cluster.node(2).durable).toMatchObject({ log: [], parts: [] });
  expect(cluster.pool).toMatchObject([{ type: "SnapshotProgress", baseIndex: 2, next: "" }]);
});

describe("loss and crashes during a snapshot", () => {
  test("a lost chunk is sent again if a follower makes no progress", () => {
    const { cluster, leader, peer } = sending();
    cluster.loseAll();
    cluster.heartbeat();
    expect(startsFrom(cluster, 1)).toEqual([""]);
    cluster.pass(cluster.options.electionTimeoutMs);
    expect(peer.log).toEqual(leader.log);
  });

  test("a chunk that overtakes another is refused, and sent again", () => {
    const { cluster, leader, peer } = sending();
    cluster.deliver(...cluster.take("InstallSnapshot"));
    cluster.deliver(...cluster.take("SnapshotProgress"));
    cluster.deliver(...cluster.take("InstallSnapshot").toReversed());
    expect(peer.state.incomingSnapshot?.next).toBe(THIRD_PART);
    cluster.pass(2 * cluster.options.electionTimeoutMs);
    expect([startsFrom(cluster, 1), peer.log]).toEqual([[...partStarts, THIRD_PART], leader.log]);
  });

  test("a follower that can't be reached gets no chunks until it answers a heartbeat", () => {
    const { cluster, leader, peer } = sending();
    cluster.partition([1, 3]);
    leader.unreachable(2);
    cluster.pass(3 * cluster.options.electionTimeoutMs);
    expect(startsFrom(cluster, 1)).toEqual([""]);
    cluster.heal();
    cluster.heartbeat();
    expect(peer.log).toEqual(leader.log);
  });

  test("a follower continues after a restart from what it had stored", () => {
    const { cluster, leader, peer } = halfInstalled();
    peer.restart();
    cluster.heartbeat();
    expect(peer.log).toEqual(leader.log);
    expect(startsFrom(cluster, 1)).toEqual(partStarts);
  });

  test("a crash before a chunk is durable leaves the node as it was, and sends nothing", () => {
    const { cluster, peer } = sending();
    peer.holdWrites = true;
    cluster.run();
    expect(cluster.sent.some(({ type }) => type === "SnapshotProgress")).toBe(false);
    peer.restart();
    expect(peer.state).toMatchObject({ lastIndex: 0, incomingSnapshot: null });
  });

  test("a damaged chunk is dropped and counted", () => {
    const sound = chunk(entriesOf([1, 1]));
    const cluster = new Cluster({ size: 3, currentTerms: { 2: 3 } });
    const node = cluster.node(2);
    node.step(
      { ...sound, checksum: sound.checksum + 1 },
      { ...sound, base: { ...sound.base, term: 2 } },
      { ...sound, chunk: { ...sound.chunk, next: null } },
      { ...sound, chunk: { ...sound.chunk, data: sound.chunk.data.subarray(1) } },
    );
    expect([node.writes, node.raft.corruptEntries, cluster.sent]).toEqual([[], 4, []]);
    node.step(sound);
    expect(node.durable.parts).toHaveLength(1);
  });
});

describe("a new leader completes a snapshot that the old one began", () => {
  test.each([
    ["with the rest, although it could send entries", 0, 10, [SECOND_PART, THIRD_PART]],
    ["with the rest, if its log goes back to the base", 10, 10, [SECOND_PART, THIRD_PART]],
    ["from the start, if it has compacted more", 11, 11, partStarts],
  ])("%s", (_, compacted, index, starts) => {
    const { cluster, leader, peer } = halfInstalled();
    cluster.partition([1, 3]);
    leader.propose("more");
    cluster.run();
    cluster.heartbeat();
    leader.crash();
    cluster.heal();
    cluster.node(3).compact(compacted);
    cluster.elect(3);
    cluster.heartbeat();
    expect(peer.state).toMatchObject({ commitIndex: 12, snapshot: { index, consistentIndex: 11 } });
    expect(startsFrom(cluster, 3)).toEqual(starts);
  });
});

describe("a node with half of a snapshot", () => {
  test("does not campaign, not even when asked to, and votes", () => {
    const { cluster, peer } = halfInstalled();
    expect(peer.raft.wakeAt()).toBeNull();
    cluster.clock.now += 10 * cluster.options.electionTimeoutMs;
    peer.wake();
    const { lastIndex } = peer.state;
    peer.step({ type: "TimeoutNow", from: 1, to: 2, term: 2, lastIndex });
    expect([peer.role, cluster.pool]).toEqual(["follower", []]);
    cluster.win(3, [2]);
  });
});

describe("the configuration in force after a snapshot", () => {
  const configuration = initialConfiguration(["weur", "weur", "weur", "weur"]);
  const second = createEntry(toIndex(2), 1, "configuration", encodeConfiguration(configuration));

  test("is the one at its base", () => {
    const node = follower([1], 1);
    node.step(...chunksFor(entriesOf([1, 1, 2]).with(1, second)));
    expect(node.state).toMatchObject({ configurationIndex: 2, configuration: { voters: [1, 2, 3, 4] } });
  });

  test("is an older one, if the snapshot replaced a newer one that was never committed", () => {
    const node = follower([1], 1);
    node.step(
      between(1, 2)
        .in(3)
        .append({ prevIndex: 1, prevTerm: 1, entries: [second] }),
    );
    expect(node.state.configurationIndex).toBe(2);
    node.step(...chunksFor(entriesOf([1, 2, 2])));
    expect(node.state).toMatchObject({ configurationIndex: 0, configuration: { voters: [1, 2, 3] } });
  });
});

describe("compaction", () => {
  test("is safe with a full window: entries in flight may be compacted, and the peer is probed", () => {
    const cluster = new Cluster({ size: 3, options: { inflightMax: 2 } });
    const leader = cluster.elect(1);
    for (const text of ["a", "b", "c", "d"]) leader.propose(text);
    const held = cluster.take("AppendEntries", { to: 2 });
    cluster.run();
    expect(leader.state.commitIndex).toBe(5);
    leader.compact(5);
    cluster.loseAll();
    leader.wake();
    cluster.deliver(...held);
    cluster.run();
    cluster.heartbeat();
    expect(cluster.node(2).state).toMatchObject({ lastIndex: 5, commitIndex: 5 });
    expect(leader.progressOf(2)).toMatchObject({ mode: "replicate", matchIndex: 5 });
  });

  test("does not block appends during a snapshot: entries go to the others, and are committed", () => {
    const { cluster, leader } = sending();
    leader.propose("more");
    cluster.deliver(...cluster.take("AppendEntries", { to: 3 }));
    cluster.deliver(...cluster.take("AppendEntriesAccepted"));
    expect(leader.state.commitIndex).toBe(11);
    expect(leader.progressOf(2).mode).toBe("snapshot");
  });

  test("never passes the commit index, and never goes back", () => {
    const { leader } = behind();
    leader.compact(4);
    expect(leader.state.snapshot.index).toBe(9);
    leader.propose("more");
    expect(() => leader.compact(11)).toThrow("is not committed");
  });

  test("does not keep a leader from working, or from being elected", () => {
    const { cluster, leader } = behind();
    leader.restart();
    expect(leader.state).toMatchObject({ commitIndex: 9, lastIndex: 10, lastTerm: 2 });
    cluster.elect(1).propose("more");
    cluster.run();
    cluster.heartbeat();
    expect(cluster.nodes.slice(0, 3).map(({ state }) => state.commitIndex)).toEqual([12, 12, 12]);
  });

  test("a follower takes only the entries of an append that its snapshot does not cover", () => {
    const node = follower([1, 1, 1, 1], 3);
    node.compact(3);
    node.step(
      between(1, 2)
        .in(3)
        .append({ prevIndex: 1, prevTerm: 1, entries: entriesOf([1, 1, 1, 3], 2) }),
    );
    expect(node.writes).toMatchObject([{ truncateFrom: null, append: entriesOf([3], 5) }]);
  });
});

describe("the term of a compacted entry is never read as 0", () => {
  const compacted = (): TestNode => {
    const node = follower([1, 1, 2, 2, 3], 4);
    node.compact(4);
    return node;
  };

  test("it is unknown, except at the snapshot's end", () => {
    const terms = [0, 1, 3, 4, 5, 6].map((index) => termAt(compacted().state, toIndex(index)));
    expect(terms).toEqual([null, null, null, 2, 3, null]);
  });

  test("no search goes before the snapshot's end", () => {
    const { state } = compacted();
    expect([0, 1, 2, 3].map((term) => lastIndexWithTermAtMost(state, toIndex(5), term))).toEqual([
      4, 4, 4, 5,
    ]);
  });

  test("whether an entry is of a term is unknown once it is compacted", () => {
    const { raft } = compacted();
    const isOf = (index: number, term: number): boolean | null => raft.isOfTerm(toIndex(index), term);
    expect([isOf(1, 1), isOf(1, 0), isOf(4, 1), isOf(4, 2), isOf(5, 3)]).toEqual([
      null,
      null,
      false,
      true,
      true,
    ]);
  });
});
