import { describe, expect, test, vi } from "vitest";
import { createCommand } from "../../../src/log/state.ts";
import { nodeOptionsFrom } from "../../../src/protocol/platform/node-options.ts";
import { ScriptedCluster } from "../../simulation/scripted/cluster.ts";
import { run } from "../../support/node/compacting.ts";
import { appendTo } from "../../support/node/database/fixture.ts";

const create = { kind: "command", command: createCommand("a") } as const;
const hourMs = 3_600_000;

const losses = {
  wiped: (cluster: ScriptedCluster, id: number) => cluster.wipe(id),
  down: (cluster: ScriptedCluster, id: number) => cluster.stop(id),
};

/** The platform evicts an object after ten seconds without an event. Returns the calls and alarms. */
function billedRequestsIn(cluster: ScriptedCluster, id: number, ms: number): number {
  const machine = cluster.machine(id);
  const spies = [vi.spyOn(machine, "send"), vi.spyOn(machine, "forward"), vi.spyOn(machine.alarm, "set")];
  const count = (): number => spies.reduce((sum, { mock }) => sum + mock.calls.length, 0);
  for (let passedMs = 0; passedMs < ms; passedMs += 10_000) {
    const before = count();
    cluster.pass(10_000);
    if (count() === before && machine.isInMemory) machine.crash(0);
  }
  return count();
}

describe.each([1, 3])("node %i, once the others are", (survivor) => {
  test.each(Object.entries(losses))("%s, backs off while nobody asks it anything", (_, lose) => {
    const cluster = new ScriptedCluster({ options: nodeOptionsFrom({}) });
    for (const id of [1, 2, 3]) if (id !== survivor) lose(cluster, id);
    expect(cluster.ask(survivor, create).kind).toBe("failure");
    cluster.pass(120_000);
    const requests = billedRequestsIn(cluster, survivor, hourMs);
    expect(requests).toBeGreaterThan(0);
    expect(requests).toBeLessThan(360);
  });
});

test("a survivor also backs off while its daily vacuum is due", () => {
  const cluster = new ScriptedCluster({ options: nodeOptionsFrom({}) });
  for (const command of [create.command, appendTo("a"), { kind: "delete", name: "a" } as const])
    run(cluster, command);
  cluster.pass(23.9 * hourMs);
  for (const id of [1, 2]) cluster.stop(id);
  expect(cluster.ask(3, create).kind).toBe("failure");
  cluster.pass(120_000);
  expect(billedRequestsIn(cluster, 3, hourMs)).toBeLessThan(360);
});

describe("after an hour in which all nodes were cut off", () => {
  /** Returns a cluster whose next campaign is at least a minute away. */
  function healed(): ScriptedCluster {
    const cluster = new ScriptedCluster({ options: nodeOptionsFrom({}) });
    cluster.isolate(1, 2, 3);
    for (const id of [1, 2, 3]) cluster.send(id, create, 1_000);
    cluster.pass(hourMs);
    const isPaused = () => cluster.machines.every(({ alarm }) => (alarm.at ?? 0) > cluster.now + 60_000);
    cluster.until(isPaused, hourMs);
    cluster.pass(10_000);
    cluster.heal();
    expect(cluster.leader()).toBeNull();
    return cluster;
  }

  test.each<[string, number, (cluster: ScriptedCluster) => unknown]>([
    ["a request", 100, (cluster) => cluster.send(3, create)],
    ["a look at the status", 100, (cluster) => cluster.node(3).keepAlarm()],
    ["nothing", 125_000, () => {}],
  ])("%s leads to an election within %i ms", (_, ms, happen) => {
    const cluster = healed();
    happen(cluster);
    cluster.pass(ms);
    expect(cluster.leader()).not.toBeNull();
  });
});

test("a former leader that keeps dying in its campaigns waits for its election timeout", () => {
  const cluster = new ScriptedCluster();
  cluster.network.latencyMs = 10;
  const machine = cluster.machine(1);
  // It dies before each pre-vote is answered.
  for (let crashes = 0; crashes < 4; crashes++) {
    cluster.restart(1);
    machine.load().keepAlarm();
    cluster.pass(2);
    expect(machine.load().status()?.role).toBe(crashes < 3 ? "pre-candidate" : "follower");
  }
});
