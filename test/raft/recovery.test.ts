import { describe, expect, test } from "vitest";
import { decodeConfiguration } from "../../src/raft/configuration.ts";
import { Cluster, defaults } from "./harness/cluster.ts";
import type { TestNode } from "./harness/node.ts";

const timeout = defaults.electionTimeoutMs;

/** Node 3 holds one entry more than was committed, and nodes 1 and 2 are gone. */
function bereft(): { readonly cluster: Cluster; readonly survivor: TestNode } {
  const cluster = new Cluster({ size: 3, logs: { 3: [1, 1] } });
  const survivor = cluster.node(3);
  cluster.node(1).crash();
  cluster.node(2).crash();
  cluster.clock.now += 10 * timeout;
  return { cluster, survivor };
}

describe("a survivor that is told that all others are lost", () => {
  test("continues alone with all that it holds, and takes proposals", () => {
    const { cluster, survivor } = bereft();
    expect(survivor.recover([1, 2])).toMatchObject({ index: 3 });
    expect(survivor.role).toBe("leader");
    expect(survivor.state.configuration).toMatchObject({ voters: [3], nextId: 4 });
    expect(survivor.propose("a")).toMatchObject([{ index: 5 }]);
    expect(survivor.state.commitIndex).toBe(5);
    expect(survivor.terms.slice(0, 2)).toEqual([1, 1]);
    expect(cluster.pool).toEqual([]);
  });

  test("records in its log which nodes were given up, and when", () => {
    const { survivor } = bereft();
    survivor.recover([2, 1]);
    const entry = survivor.log[2];
    expect(entry?.kind).toBe("configuration");
    expect(decodeConfiguration(entry?.data ?? new Uint8Array()).forced).toEqual({
      lost: [2, 1],
      timestamp: 1_000,
    });
  });

  test("goes on in terms that no election of the others reaches, and no other survivor has", () => {
    const { survivor } = bereft();
    survivor.recover([1, 2]);
    expect(survivor.state).toMatchObject({ currentTerm: 1_001, configuration: { recoveryTerm: 1_001 } });
  });

  test("completes it after a crash before it led", () => {
    const { cluster, survivor } = bereft();
    survivor.holdWrites = true;
    survivor.recover([1, 2]);
    survivor.letOut();
    survivor.crash();
    survivor.holdWrites = false;
    survivor.restart();
    cluster.pass(3 * timeout);
    expect(survivor.role).toBe("leader");
    expect(survivor.state.configuration.voters).toEqual([3]);
  });

  test("ignores the nodes that it gave up", () => {
    const { cluster, survivor } = bereft();
    survivor.recover([1, 2]);
    cluster.node(1).restart();
    cluster.node(2).restart();
    cluster.pass(5 * timeout);
    expect(survivor.role).toBe("leader");
    const answers = cluster.sent.filter(({ from }) => from === 3);
    expect(new Set(answers.map(({ type }) => type))).toEqual(new Set(["Removed"]));
    expect(cluster.leaders).toEqual([survivor]);
  });

  test("ignores them even if they know a newer configuration, of which it never heard", () => {
    const cluster = new Cluster({ size: 4, voters: 3 });
    const leader = cluster.elect(1);
    cluster.heartbeat();
    cluster.partition([1, 2, 4], [3]);
    leader.change({ add: [4] });
    cluster.pass(3 * timeout);
    expect(leader.state.configurationIndex).toBeGreaterThan(cluster.node(3).state.lastIndex);
    for (const id of [1, 2, 4]) cluster.node(id).crash();
    cluster.heal();
    const survivor = cluster.node(3);
    cluster.clock.now += 10 * timeout;
    survivor.recover([1, 2]);
    survivor.propose("precious");
    const { commitIndex } = survivor.state;
    for (const id of [1, 2, 4]) cluster.node(id).restart();
    cluster.pass(10 * timeout);
    expect(survivor.role).toBe("leader");
    expect(survivor.state.commitIndex).toBe(commitIndex);
    survivor.restart();
    cluster.pass(10 * timeout);
    expect(survivor.role).toBe("leader");
    expect(survivor.log.some(({ data }) => new TextDecoder().decode(data) === "precious")).toBe(true);
  });

  test("adds new nodes, and grows to a cluster again, which may lose its majority too", () => {
    const cluster = new Cluster({ size: 5, voters: 3 });
    cluster.elect(1);
    cluster.node(1).crash();
    cluster.node(2).crash();
    const survivor = cluster.node(3);
    cluster.clock.now += 10 * timeout;
    survivor.recover([1, 2]);
    expect(survivor.change({ add: [4, 5] })).toMatchObject({ term: survivor.state.currentTerm });
    cluster.pass(2 * timeout);
    expect(survivor.state.configuration).toMatchObject({ voters: [3, 4, 5], forced: null });
    expect(cluster.node(5).log).toEqual(survivor.log);
    for (const id of [3, 5]) cluster.node(id).crash();
    cluster.clock.now += 10 * timeout;
    expect(cluster.node(4).recover([3, 5])).toMatchObject({ term: 2_001 });
    expect(cluster.node(4).state.configuration).toMatchObject({ voters: [4], recoveryTerm: 2_001 });
  });
});

describe("a leader that was given up", () => {
  /** Nodes 1 and 2 go on as if nothing had happened, and so does node 3, alone. */
  function split(): { readonly cluster: Cluster; readonly leader: TestNode; readonly survivor: TestNode } {
    const cluster = new Cluster({ size: 3 });
    const leader = cluster.elect(1);
    cluster.heartbeat();
    cluster.partition([1, 2], [3]);
    cluster.pass(3 * timeout);
    const survivor = cluster.node(3);
    survivor.recover([1, 2]);
    survivor.propose("b");
    leader.propose("a");
    cluster.run();
    expect([leader.state.commitIndex, leader.role, survivor.role]).toEqual([2, "leader", "leader"]);
    return { cluster, leader, survivor };
  }

  test("hears it from the survivor, whose state does not change, and is out for good with its followers", () => {
    const { cluster, leader, survivor } = split();
    const { currentTerm, commitIndex, lastIndex } = survivor.state;
    cluster.heal();
    cluster.heartbeat(leader);
    expect([leader.role, leader.state.isRemoved]).toEqual(["follower", true]);
    for (const id of [1, 2, 1, 2]) {
      cluster.node(id).restart();
      cluster.pass(5 * timeout);
    }
    expect(cluster.leaders).toEqual([survivor]);
    expect(survivor.state).toMatchObject({ currentTerm, commitIndex, lastIndex });
    expect([1, 2].map((id) => cluster.node(id).state.lastIndex)).toEqual([2, 2]);
  });

  test("can go on alone itself if the survivor is lost too, also after a restart", () => {
    const { cluster, leader } = split();
    cluster.heal();
    cluster.heartbeat(leader);
    cluster.partition([1], [2], [3]);
    leader.restart();
    cluster.pass(3 * timeout);
    leader.recover([2, 3]);
    leader.restart();
    cluster.pass(3 * timeout);
    expect([leader.role, leader.state.isRemoved]).toEqual(["leader", false]);
    expect(leader.propose("c")).toMatchObject({});
    cluster.run();
    expect(leader.state.commitIndex).toBe(leader.state.lastIndex);
  });

  test("obeys only a proof: a removal that knows no later recovery, or comes from a stranger, changes nothing", () => {
    const { leader } = split();
    const said = { type: "Removed", to: 1, term: 0 } as const;
    leader.step({ ...said, from: 3, recoveryTerm: 0 }, { ...said, from: 9, recoveryTerm: 1_000 });
    expect([leader.role, leader.state.isRemoved]).toEqual(["leader", false]);
    leader.step({ ...said, from: 3, recoveryTerm: 1_000 });
    expect(leader.role).toBe("follower");
  });

  test("gets no answer to its answers", () => {
    const { cluster, survivor } = split();
    survivor.step({ type: "Removed", from: 1, to: 3, term: 0, recoveryTerm: 0 });
    expect(cluster.pool).toEqual([]);
  });
});

describe("a recovery is refused", () => {
  test("while a leader is heard, and by the leader itself", () => {
    const cluster = new Cluster({ size: 3 });
    const leader = cluster.elect(1);
    cluster.heartbeat();
    expect(cluster.node(2).recover([1, 3])).toBe("has-leader");
    expect(leader.recover([2, 3])).toBe("has-leader");
    expect(cluster.node(2).state.currentTerm).toBe(1);
  });

  test("by a node that has just started, or just woken: it has not listened long enough to know", () => {
    const cluster = new Cluster({ size: 3, options: { sleepAfterMs: timeout } });
    cluster.elect(1);
    cluster.heartbeat();
    const restarted = cluster.node(2);
    restarted.restart();
    expect(restarted.recover([1, 3])).toBe("has-leader");
    cluster.pass(5 * timeout);
    const woken = cluster.node(3);
    expect(woken.state.sleepMark).not.toBeNull();
    expect(woken.recover([1, 2])).toBe("has-leader");
    expect(cluster.leader.id).toBe(1);
  });

  test.each([[[]], [[1]], [[1, 2, 4]], [[1, 3]]])("if %j are given up: those are not all others", (lost) => {
    const { survivor } = bereft();
    const { currentTerm, lastIndex } = survivor.state;
    expect(survivor.recover(lost)).toBe("other-members");
    expect(survivor.state).toMatchObject({ currentTerm, lastIndex });
  });
});
