import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { decide } from "../../../../src/log/decide.ts";
import { createCommand } from "../../../../src/log/state.ts";
import { Placement } from "../../../../src/node/tasks/placement.ts";
import { nodeOptionsFrom } from "../../../../src/protocol/platform/node-options.ts";
import type { ScriptedCluster } from "../../../simulation/scripted/cluster.ts";
import { HandlerApp } from "../../../support/handlers/leader/handler-app.ts";
import { hasHadSnapshot, ids, run, shardWith, storeAt, times } from "../../../support/node/compacting.ts";
import {
  bugs,
  filled,
  forceSnapshot,
  garbleRecords,
  store,
} from "../../../support/node/comparison/planted.ts";
import { appendTo } from "../../../support/node/database/fixture.ts";
import { rowsContaining } from "../../../support/node/database/stored.ts";
import { asking, doing } from "../../../support/node/splitting.ts";

beforeEach(() => void vi.spyOn(console, "error").mockReturnValue());
afterEach(() => void vi.restoreAllMocks());

const blamedAt = (cluster: ScriptedCluster, id: number) => cluster.node(id).deps?.divergence.divergedNodes;
const progressOf = (cluster: ScriptedCluster) => storeAt(cluster, cluster.leader() ?? 1).comparison.progress;
const localRead = asking({ kind: "describe", name: "b" }, "local");

/** Lets time pass, with an append every 100 ms. */
function work(cluster: ScriptedCluster, ms: number): void {
  for (let left = ms; left > 0; left -= 100) {
    cluster.send(cluster.leader() ?? 1, doing(appendTo("a")));
    cluster.pass(100);
  }
}

/** A minute later, new instances serve one request, and fall asleep. */
function wakeBriefly(cluster: ScriptedCluster, command = appendTo("b")): void {
  cluster.pass(60_000);
  for (const id of ids) cluster.restart(id);
  run(cluster, command);
  cluster.untilAsleep();
}

function withDiverged(id: number): ScriptedCluster {
  const cluster = filled();
  bugs["a page goes back to an older version"](cluster, id);
  cluster.until(() => cluster.node(id).hasDiverged);
  cluster.restart(id);
  cluster.pass(500);
  return cluster;
}

describe.each(Object.entries(bugs))("a running cluster finds that %s", (_, plant) => {
  it.each([1, 3])("on node %i, and replaces nobody", (victim) => {
    const cluster = filled();
    plant(cluster, victim);
    work(cluster, 12_000);
    expect(ids.map((id) => blamedAt(cluster, id))).toEqual([[victim], [victim], [victim]]);
    expect(ids.filter((id) => id !== victim)).toContain(cluster.leader());
    expect(cluster.node(victim).configuration?.voters).toEqual(ids);
  });
});

describe("a node that has diverged", () => {
  it("serves no reads, and all answers tell the Worker to avoid it", () => {
    const cluster = withDiverged(2);
    expect(cluster.ask(2, localRead)).toMatchObject({ kind: "failure", sick: [2] });
    expect(cluster.ask(3, localRead)).toMatchObject({ kind: "result", sick: [2] });
  });

  it("still votes, and decides nothing if it is elected", () => {
    const cluster = withDiverged(2);
    cluster.stop(1);
    cluster.until(() => cluster.leader() === 2);
    const { deps } = cluster.node(2);
    const decision = deps && decide(appendTo("b"), deps.storage.latest, cluster.now);
    if (decision?.kind !== "propose") throw new Error("no entry");
    expect(deps?.propose({ by: "task", name: "b", entry: decision.entry })).toBe("not-leader");
    expect(cluster.ask(2, doing(createCommand("b")))).toMatchObject({ reason: "not-leader" });

    cluster.until(() => cluster.leader() === 3, 500);
    run(cluster, appendTo("b"));
    expect(cluster.ask(3, localRead)).toMatchObject({ result: { tail: 2 } });
  });

  it("gives no record to a handler while it leads", async () => {
    const app = await new HandlerApp().deploy({}, () => expect.fail("try again"));
    app.append("in/a", 1);
    await app.pass(100);
    const { divergence, raft, tasks } = app.cluster.node(1).deps ?? expect.fail("no member");
    const placement = tasks.find((task) => task instanceof Placement) ?? expect.fail("no placement");
    divergence.add([2, 3].map((high) => ({ low: 1, high, copies: [] })));
    const handOver = vi.spyOn(placement, "beforeReplication").mockReturnValue();
    await app.pass(20_000);
    expect([raft.state.role.name, app.calls.length]).toEqual(["leader", 1]);
    handOver.mockRestore();
    await app.until(() => app.calls.length > 1);
  });

  it("does not get the leadership for being near the writers", () => {
    const cluster = withDiverged(2);
    for (let left = 100; left > 0; left -= 1) {
      cluster.ask(2, doing(appendTo("a")));
      cluster.pass(100);
    }
    expect(cluster.node(1).status()).toMatchObject({ role: "leader", currentTerm: 1 });
  });

  it("stays known through restarts, until it is replaced", () => {
    const cluster = withDiverged(3);
    for (const id of ids) cluster.restart(id);
    expect(ids.map((id) => blamedAt(cluster, id))).toEqual([[3], [3], [3]]);
    cluster.wipe(3);
    work(cluster, 15_000);
    expect(cluster.node(1).configuration?.voters).toEqual([1, 2, 4]);
    expect(cluster.node(1).status()?.differing).toBeUndefined();
  });

  it("sends no snapshot, and waits for a successor that needs none", () => {
    const cluster = withDiverged(2);
    forceSnapshot(cluster, 3);
    cluster.stop(1);
    cluster.until(() => cluster.leader() === 2);
    cluster.pass(20_000);
    expect(hasHadSnapshot(cluster, 3)).toBe(false);

    cluster.restart(1);
    cluster.until(() => hasHadSnapshot(cluster, 3));
    cluster.pass(1_000);
    expect(cluster.ask(3, localRead)).toMatchObject({ result: { tail: 2 } });
  });

  it("stays blamed while a healthy node is replaced", () => {
    const cluster = shardWith();
    // The maps are equal, as they are in all ranges but one. So no pass can bring the blame back.
    cluster.node(1).deps?.divergence.add([1, 2].map((low) => ({ low, high: 3, copies: [] })));
    work(cluster, 500);
    cluster.wipe(2);
    cluster.until(() => {
      expect([blamedAt(cluster, 1), blamedAt(cluster, 3)]).toEqual([[3], [3]]);
      return String(cluster.node(3).configuration?.voters) === "1,3,4";
    });
    work(cluster, 1_000);
    expect([1, 3, 4].map((id) => blamedAt(cluster, id))).toEqual([[3], [3], [3]]);
  });

  it("hears of it before the shard sleeps", () => {
    const cluster = shardWith({ sleepAfterMs: 200 });
    garbleRecords(cluster, 3);
    wakeBriefly(cluster, appendTo("b", { bytes: 20 }));
    expect(blamedAt(cluster, 3)).toEqual([3]);
  });
});

describe("a pass", () => {
  it("finds no difference between maps in other pages, while they change", () => {
    const cluster = filled();
    for (const id of [1, 2, 3, 2]) {
      work(cluster, 3_000);
      cluster.compact(id);
    }
    expect(progressOf(cluster).last).toMatchObject({ missed: [] });
    expect(progressOf(cluster).pass).toBeGreaterThan(2);
    expect(storeAt(cluster, 1).differences).toEqual([]);
  });

  it("follows each snapshot once, although the shard is idle", () => {
    const cluster = filled({ sleepAfterMs: 200 });
    const { pass } = progressOf(cluster);
    forceSnapshot(cluster, 3);
    cluster.pass(10_000);
    expect(hasHadSnapshot(cluster, 3)).toBe(true);
    wakeBriefly(cluster);
    expect(progressOf(cluster).last).toMatchObject({ pass: pass + 1, missed: [] });
  });

  it("is repeated only once for a member that never gives its hash", () => {
    const cluster = filled({ sleepAfterMs: 200 });
    const { pass } = progressOf(cluster);
    forceSnapshot(cluster, 3);
    vi.spyOn(storeAt(cluster, 3), "watch").mockReturnValue();
    cluster.pass(30_000);
    // Each fast pass takes the place of a slow one, which had a number too.
    expect(progressOf(cluster)).toMatchObject({ isFast: false, last: { pass: pass + 3, missed: [3] } });
    cluster.untilAsleep();
  });

  it("goes on at the next leader", () => {
    const cluster = filled();
    cluster.until(() => progressOf(cluster).bytes > 6_000);
    cluster.makeLeader(2);
    expect(progressOf(cluster).bytes).toBeGreaterThan(4_000);
  });

  it("resumes after each sleep and eviction, and stores no name for that", () => {
    const cluster = shardWith({ store, sleepAfterMs: 200 });
    const names = Array.from({ length: 30 }, (_, nth) => `${"customer".repeat(25)}-${nth}`);
    run(cluster, ...names.map((name) => createCommand(name)));
    cluster.pass(1_000);
    const { pass } = progressOf(cluster);
    cluster.compact(...ids);
    const rows = rowsContaining(cluster.machine(1).database, "customer");
    for (let wakes = 0; wakes < 18; wakes += 1) wakeBriefly(cluster);
    expect(progressOf(cluster).last).toMatchObject({ pass, missed: [] });
    expect(rowsContaining(cluster.machine(1).database, "customer")).toBe(rows);
  });

  it("costs a short wake no call, alarm or row", () => {
    const cluster = filled({ sleepAfterMs: 200 });
    const counters = () => ids.map((id) => cluster.node(id).status()?.counters);
    wakeBriefly(cluster);
    wakeBriefly(cluster);
    const [withRange, progress] = [counters(), progressOf(cluster)];
    cluster.pass(5_000);
    for (const id of ids) cluster.restart(id);
    run(cluster, appendTo("b"));
    cluster.untilAsleep();
    expect(progressOf(cluster)).toEqual(progress);
    expect(counters()).toEqual(withRange);
  });

  it("covers 5 GB a day in a shard that stays awake, and 2 MB a second on request", () => {
    const cluster = shardWith(nodeOptionsFrom({}));
    run(cluster, ...times(800, appendTo("a", { bytes: 5_000 })));
    work(cluster, 20_500);
    expect((progressOf(cluster).bytes / 20.5) * 86_400).toBeGreaterThan(5e9);

    cluster.untilAsleep();
    cluster.ask(2, { kind: "compare" });
    cluster.until(() => !progressOf(cluster).isFast, 2_100);
    expect(progressOf(cluster).last).toMatchObject({ missed: [] });
    cluster.untilAsleep();
  });
});
