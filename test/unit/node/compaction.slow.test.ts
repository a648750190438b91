import { describe, expect, it, vi } from "vitest";
import { defaultStoreOptions } from "../../../src/base/store-options.ts";
import { createCommand } from "../../../src/log/state.ts";
import { OrderedMap } from "../../../src/store/ordered-map.ts";
import type { ScriptedCluster } from "../../simulation/scripted/cluster.ts";
import { eagerStore } from "../../simulation/scripted/world.ts";
import { hasHadSnapshot, ids, run, shardWith, storeAt, times } from "../../support/node/compacting.ts";
import { appendTo, forkOf } from "../../support/node/database/fixture.ts";
import { isPage, storedEntries, storedRows } from "../../support/node/database/stored.ts";
import { page } from "../../support/node/leader.ts";
import { asking, doing } from "../../support/node/splitting.ts";

it.each([
  ["rows", 300, 4, 80],
  ["bytes", 20, 100_000, 5],
])("each node keeps its log short, by its %s", (_, count, bytes, entriesMax) => {
  const cluster = shardWith({ store: eagerStore });
  for (const command of times(count, appendTo("a", { bytes }))) {
    run(cluster, command);
    // Without a pause, the third copies would share their rows.
    cluster.pass(cluster.options.heartbeatMs);
  }
  cluster.pass(1_000);
  for (const { database } of cluster.machines)
    expect(storedEntries(database).length).toBeLessThan(entriesMax);
  for (const id of ids) cluster.restart(id);
  cluster.pass(3_000);
  expect(cluster.ask(1, page({ at: "tail" }))).toMatchObject({ result: { tail: count } });
});

it("a lone append pays for no checkpoint, and yet a wake replays little", () => {
  const cluster = shardWith({ sleepAfterMs: 200 });
  const checkpoints = vi.spyOn(OrderedMap.prototype, "beginCheckpoint");
  for (const command of times(100, appendTo("a"))) {
    run(cluster, command);
    cluster.pass(1_000);
    for (const id of ids)
      expect(storeAt(cluster, id).space.replaySize.rows).toBeLessThan(
        defaultStoreOptions.replayAsleepMax.rows,
      );
  }
  expect(checkpoints.mock.calls.length).toBeLessThanOrEqual(2 * ids.length);
  checkpoints.mockRestore();
});

describe("a short outage costs no snapshot", () => {
  const store = { ...eagerStore, catchUpMax: { rows: 100, bytes: 1_000_000 } };

  function expectToCatchUp(cluster: ScriptedCluster): void {
    cluster.pass(12_000);
    cluster.isolate(1);
    cluster.until(() => storeAt(cluster, 3).appliedIndex > storeAt(cluster, 1).log.lastIndex);
    expect(hasHadSnapshot(cluster, 3)).toBe(false);
  }

  it("if the leader is lost when it ends", () => {
    const cluster = shardWith({ store });
    cluster.isolate(3);
    run(cluster, ...times(40, appendTo("a")));
    expectToCatchUp(cluster);
  });

  it("if much is deleted meanwhile", () => {
    const cluster = shardWith({ store });
    run(cluster, ...times(4, appendTo("a", { bytes: 200_000 })));
    cluster.isolate(3);
    run(cluster, { kind: "delete", name: "a" });
    expectToCatchUp(cluster);
  });
});

/** Node 3 misses that "a" is made again, and that "b" is forked and deleted. It gets half of a snapshot. */
function halfInstalled(cluster: ScriptedCluster): void {
  cluster.isolate(3);
  run(cluster, appendTo("a", { count: 7 }), ...times(9, appendTo("b", { bytes: 500 })), forkOf("b", "f"));
  run(cluster, { kind: "delete", name: "a" }, { kind: "delete", name: "b" }, createCommand("a"));
  cluster.compact(1);
  cluster.heal();
  cluster.until(() => storedRows(cluster.machine(3).database, isPage).length > 3);
  cluster.isolate(3);
  expect(storeAt(cluster, 3).stored.incomingSnapshot).not.toBeNull();
}

describe("a reader is never shown half of a snapshot", () => {
  it.each([false, true])("and waits until all of it is there. The node restarts: %s", (restarts) => {
    const cluster = shardWith({ store: eagerStore });
    halfInstalled(cluster);
    if (restarts) cluster.restart(3);
    const described = cluster.send(3, asking({ kind: "describe", name: "a" }, "local"));
    const whole = {
      from: { at: "earliest" },
      until: null,
      recordsMax: 9,
      bytesMax: 9_999,
      waitMs: 0,
    } as const;
    const forked = cluster.send(3, asking({ kind: "page", name: "f", ...whole }, "local"));
    cluster.pass(300);
    expect([described, forked]).toEqual([[], []]);
    cluster.heal();
    cluster.pass(3_000);
    expect(described).toMatchObject([{ result: { tail: 7, state: { earliest: 7 } } }]);
    expect(forked).toMatchObject([{ result: { from: 0, next: 9 } }]);
  });

  it("not even one that waited for the log to change", () => {
    const cluster = shardWith({ store: eagerStore });
    cluster.pass(200);
    const answers = cluster.send(3, { ...page({ at: "tail" }, 30_000), consistency: "local" });
    halfInstalled(cluster);
    expect(answers).toEqual([]);
    cluster.heal();
    cluster.pass(3_000);
    expect(answers).toMatchObject([{ result: { kind: "page", from: 7, tail: 7 } }]);
  });
});

it("a deposed leader can't tell what became of its entry, once a snapshot covers it", () => {
  const cluster = shardWith({ checkQuorum: false });
  cluster.isolate(1);
  const answers = cluster.send(1, doing(appendTo("a")));
  cluster.until(() => cluster.leader() === 2);
  run(cluster, ...times(3, appendTo("b")));
  cluster.compact(2);
  cluster.heal();
  cluster.pass(3_000);
  expect([hasHadSnapshot(cluster, 1), answers]).toMatchObject([true, [{ reason: "outcome-unknown" }]]);
});

it("a backup that is abandoned loses its pin, even in a sleep", () => {
  const cluster = shardWith({ store: eagerStore, sleepAfterMs: 200 });
  const store = storeAt(cluster, 1);
  store.pins.addBackup(store.appliedIndex, cluster.node(1).deps?.now() ?? 0);
  run(cluster, ...times(30, appendTo("a")));
  cluster.pass(eagerStore.pinIdleMsMax - 1_000);
  expect(store.log.compacted.index).toBeLessThan(4);
  cluster.pass(2_000);
  expect(store.log.compacted.index).toBeGreaterThan(20);
  expect(cluster.machine(1).pendingTimers).toBe(0);
});

describe("while a checkpoint takes very long,", () => {
  const store = { ...defaultStoreOptions, replayMax: { rows: 4_096, bytes: 1_000_000 } };
  const large = appendTo("a", { bytes: 500_000 });
  const unapplied = (cluster: ScriptedCluster, id: number): number =>
    storeAt(cluster, id).log.lastIndex - storeAt(cluster, id).appliedIndex;

  it("a follower takes a bounded number of entries, and the others go on", () => {
    const cluster = shardWith({ store });
    const stall = vi.spyOn(storeAt(cluster, 3), "step").mockReturnValue(false);
    run(cluster, ...times(20, large));
    cluster.pass(1_000);
    expect(unapplied(cluster, 3)).toBeLessThanOrEqual(4);
    stall.mockRestore();
    cluster.until(() => storeAt(cluster, 3).appliedIndex === storeAt(cluster, 1).log.lastIndex);
    expect(hasHadSnapshot(cluster, 3)).toBe(false);
  });

  it("followers that take no entries still hold no election", () => {
    const cluster = shardWith({ store, uncommittedBytesMax: 16_000_000, requestsMax: 100, inflightMax: 50 });
    for (const id of [2, 3]) vi.spyOn(storeAt(cluster, id), "step").mockReturnValue(false);
    for (const command of [...times(20, large), ...times(40, appendTo("a"))]) {
      cluster.send(1, doing(command));
      cluster.pass(80);
    }
    expect([2, 3].map((id) => storeAt(cluster, id).isBacklogged)).toEqual([true, true]);
    expect(cluster.node(1).status()).toMatchObject({ role: "leader", currentTerm: 1 });
  });

  it("a leader lets requests wait, and takes no transaction once its backlog is long", () => {
    const cluster = shardWith({ store, uncommittedBytesMax: 16_000_000 });
    const stall = vi.spyOn(storeAt(cluster, 1), "step").mockReturnValue(false);
    run(cluster, ...times(8, large));
    const first = cluster.send(1, { kind: "commands", commands: times(5, large) });
    cluster.pass(300);
    const before = unapplied(cluster, 1);
    const second = cluster.send(1, doing(appendTo("b")));
    cluster.pass(50);
    expect([unapplied(cluster, 1), cluster.node(1).deps?.transaction(() => {})]).toEqual([before, false]);
    stall.mockRestore();
    cluster.pass(1_000);
    expect([first, second]).toMatchObject([[{ kind: "outcomes" }], [{ kind: "outcome" }]]);
  });
});
