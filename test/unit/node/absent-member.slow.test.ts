import { describe, expect, test, vi } from "vitest";
import { createCommand } from "../../../src/log/state.ts";
import { nodeOptionsFrom } from "../../../src/protocol/platform/node-options.ts";
import { ScriptedCluster } from "../../simulation/scripted/cluster.ts";
import { hasHadSnapshot, shardWith } from "../../support/node/compacting.ts";
import { evictIdleNodes, failWrites } from "../../support/node/quiet-shard.ts";

const minuteMs = 60_000;
const create = (name: string) => ({ kind: "command", command: createCommand(name) }) as const;

type Fault = (cluster: ScriptedCluster) => void;

const slowWrites =
  (writeMs: number): Fault =>
  (cluster) => {
    cluster.machine(3).symptoms = { writeMs };
  };

const slowLinks =
  (roundTripMs: number): Fault =>
  ({ network }) => {
    network.transferMs = ([first]) => (first?.from === 3 || first?.to === 3 ? roundTripMs / 2 : 0);
  };

const cut =
  (...ways: readonly string[]): Fault =>
  ({ network }) => {
    network.passes = (from, to) => !ways.includes(`${from} ${to}`);
  };

const faults: Record<string, Fault> = {
  "writes fail": (cluster) => failWrites(cluster.machine(3)),
  "writes take 2.5 s": slowWrites(2_500),
  "writes take 6 s": slowWrites(6_000),
  "writes take 15 s": slowWrites(15_000),
  "round trips take 2.5 s": slowLinks(2_500),
  "round trips take 7 s": slowLinks(7_000),
  "link to the leader is cut": cut("main/1 main/3", "main/3 main/1"),
  "messages to the leader are lost": cut("main/3 main/1"),
  "messages from the leader are lost": cut("main/1 main/3"),
};

/** The moments at which a fault can begin. */
const beginnings: Record<string, (cluster: ScriptedCluster, fault: Fault) => void> = {
  "before a write": (cluster, fault) => {
    fault(cluster);
    cluster.ask(1, create("a"));
  },
  "before a read": (cluster, fault) => {
    fault(cluster);
    cluster.ask(1, { kind: "read-index" });
  },
  "between writes": (cluster, fault) => {
    for (const name of ["a", "b"]) cluster.ask(1, create(name));
    fault(cluster);
    cluster.ask(1, create("c"));
  },
  "after the last write": (cluster, fault) => {
    for (const name of ["a", "b"]) cluster.ask(1, create(name));
    fault(cluster);
  },
};

function asleep(): ScriptedCluster {
  const cluster = new ScriptedCluster({ options: nodeOptionsFrom({}) });
  cluster.network.latencyMs = 30;
  cluster.network.dropsLateAnswers = true;
  cluster.pass(minuteMs);
  return cluster;
}

function heal(cluster: ScriptedCluster): void {
  cluster.heal();
  cluster.network.transferMs = () => 0;
  cluster.machine(3).symptoms = null;
  cluster.machine(3).faults.heal();
}

/** The calls and alarms of all nodes in the next `ms`. */
function requestsIn(cluster: ScriptedCluster, ms: number): number {
  const spies = cluster.machines.flatMap((machine) => [
    vi.spyOn(machine, "send"),
    vi.spyOn(machine, "forward"),
    vi.spyOn(machine.alarm, "set"),
  ]);
  cluster.pass(ms);
  const requests = spies.reduce((sum, { mock }) => sum + mock.calls.length, 0);
  for (const spy of spies) spy.mockRestore();
  return requests;
}

describe.each(Object.entries(faults))("a follower whose %s", (_, fault) => {
  describe.each(Object.entries(beginnings))("%s", (_, begin) => {
    test.each([true, false])("costs little, and catches up once it is well (evictions: %s)", (evicts) => {
      const cluster = asleep();
      if (evicts) evictIdleNodes(cluster, "isolate");
      begin(cluster, fault);
      cluster.pass(2 * minuteMs);
      expect(requestsIn(cluster, 5 * minuteMs) / 300).toBeLessThanOrEqual(0.2);

      heal(cluster);
      cluster.pass(minuteMs + 20_000);
      const rested = { asleep: true, currentTerm: 1, commitIndex: cluster.node(1).status()?.lastIndex };
      for (const id of [1, 2, 3]) expect(cluster.node(id).status()).toMatchObject(rested);
      expect(requestsIn(cluster, 5 * minuteMs)).toBe(0);
    });
  });

  test.each([2, 3])("helps to replace a dead leader once it is well, after a request to node %i", (id) => {
    const cluster = asleep();
    evictIdleNodes(cluster, "isolate");
    fault(cluster);
    cluster.ask(1, create("a"));
    cluster.pass(3.5 * minuteMs);
    cluster.stop(1);
    heal(cluster);
    cluster.send(id, create("b"));
    cluster.pass(10_000);
    expect(cluster.ask(id, create("a"))).toMatchObject({ outcome: { fresh: false } });
  });
});

test("a member that a snapshot has brought up to date can lead, and then sends heartbeats", () => {
  const cluster = shardWith();
  cluster.isolate(3);
  cluster.ask(1, create("c"));
  cluster.compact(1);
  // The last chunk is the last message that it gets from this leader.
  cluster.network.passes = (from) => from !== "main/1" || !hasHadSnapshot(cluster, 3);
  cluster.until(() => hasHadSnapshot(cluster, 3));
  cluster.stop(1);
  cluster.network.passes = (from, _, [first]) => from !== "main/2" || first?.type !== "PreVote";
  cluster.pass(2 * cluster.options.electionTimeoutMs);
  cluster.send(3, create("d"));
  cluster.until(() => cluster.leader() === 3);
  cluster.pass(5 * cluster.options.electionTimeoutMs);
  expect(cluster.node(2).status()).toMatchObject({ role: "follower", leader: 3, currentTerm: 2 });
});
