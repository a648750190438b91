import { describe, expect, test, vi } from "vitest";
import { defaultStoreOptions } from "../../../src/base/store-options.ts";
import { createCommand } from "../../../src/log/state.ts";
import { defaultMemoryLimits } from "../../../src/store/memory.ts";
import { EqualMaps } from "../../simulation/checks/equal-maps.ts";
import type { ScriptedCluster } from "../../simulation/scripted/cluster.ts";
import { appendTo } from "../../support/node/database/fixture.ts";
import { rowsContaining, storedBatches } from "../../support/node/database/stored.ts";
import {
  batch,
  described,
  doing,
  filled,
  grow,
  high,
  isInitialized,
  low,
  newNodes,
  options,
  otherHigh,
  otherLow,
  splitWithout,
  stepOf,
} from "../../support/node/splitting.ts";

const patient = { ...options, split: { ...options.split, afterMs: 600_000 } };
const storeOf = (cluster: ScriptedCluster, node: string) => cluster.machine(node).storage.store;

function untilInitialized(cluster: ScriptedCluster): void {
  cluster.heal();
  cluster.until(() => newNodes.every((node) => isInitialized(cluster, node)));
}

/** The new shard will have nothing to clear, and so no reason of its own to compact its log. */
function withOneLog(): ScriptedCluster {
  const cluster = filled({ ...options, store: defaultStoreOptions, sleepAfterMs: 0 });
  cluster.ask("main/1", doing({ kind: "delete", name: low }));
  return cluster;
}

/** Plans a split, and lets only the first two new nodes scan. */
function scanWithoutThird(cluster: ScriptedCluster): void {
  cluster.isolate("main~8/3");
  cluster.ask("main/1", { kind: "split" });
  cluster.until(() => cluster.node("main/1").status()?.split?.waitsFor.join() === "3");
}

test("new nodes that scan at different times start with equal maps, without the records that stay", () => {
  const cluster = filled();
  for (const name of [otherLow, otherHigh]) cluster.ask("main/1", doing(createCommand(name)));
  scanWithoutThird(cluster);
  for (const name of [low, high]) {
    cluster.ask("main/1", batch(name, 3));
    cluster.ask("main/1", doing({ kind: "trim", name, before: 1 }));
  }
  for (const name of [otherLow, otherHigh])
    for (const command of [appendTo(name), { kind: "delete", name } as const, createCommand(name)])
      cluster.ask("main/1", doing(command));
  untilInitialized(cluster);
  const maps = new EqualMaps();
  for (const node of newNodes) maps.check(node, storeOf(cluster, node));
  expect(maps.comparisons).toBe(2);
  // Three of its own, and the one that an entry has brought.
  expect(storedBatches(cluster.machine("main~8/3").database)).toHaveLength(4);
});

test("a scan goes on where it was, after restarts at both ends", () => {
  const cluster = filled();
  cluster.ask("main/1", { kind: "split" });
  const scannedTo = () => cluster.machine("main~8/2").storage.load()?.incomingSnapshot?.next;
  cluster.until(() => scannedTo() !== undefined);
  cluster.isolate("main~8/2");
  cluster.pass(50);
  const place = scannedTo();
  for (const node of ["main/1", "main/2", "main/3", "main~8/2"]) cluster.restart(node);
  const asks = vi.spyOn(cluster.machine("main~8/2"), "ask");
  untilInitialized(cluster);
  expect(asks.mock.calls[0]?.[1]).toMatchObject({ query: { place } });
  expect(cluster.ask("main~8/2", described(high))).toMatchObject({ result: { tail: 3 } });
});

test("a new node that pulls more entries than fit into memory writes checkpoints meanwhile", () => {
  // Blobs take no memory, so these batches stand for many small ones.
  const cluster = filled({
    ...patient,
    store: { ...options.store, pageBytes: 32_768, blobBytesMin: Infinity },
  });
  scanWithoutThird(cluster);
  cluster.isolate(...newNodes);
  for (let count = 0; count < 40; count += 1)
    cluster.ask("main/1", doing(appendTo(high, { bytes: 500_000 })));
  cluster.isolate("main~8/3");
  const store = storeOf(cluster, "main~8/1");
  cluster.until(() => store.log.lastIndex === storeOf(cluster, "main/1").log.lastIndex);
  expect(store.log.sizeOf(store.appliedIndex, store.log.lastIndex).bytes).toBeLessThan(
    defaultMemoryLimits.changeBytes / 4,
  );
});

test("a record that is trimmed during the copy leaves no bytes on a new node", () => {
  const cluster = withOneLog();
  scanWithoutThird(cluster);
  cluster.ask("main/1", doing(appendTo(high, { fill: 0x51, bytes: 20 })));
  cluster.pass(500);
  const countRows = () => rowsContaining(cluster.machine("main~8/2").database, "QQQQQQQQ");
  expect(countRows()).toBeGreaterThan(0);
  cluster.ask("main/1", doing({ kind: "trim", name: high, before: 4 }));
  untilInitialized(cluster);
  cluster.pass(15_000);
  expect(countRows()).toBe(0);
});

describe("after the step `split`, the new nodes get their last entries", () => {
  function expectServed(cluster: ScriptedCluster): void {
    untilInitialized(cluster);
    expect(cluster.ask("main~8/1", batch(high, 3))).toMatchObject({ outcome: { start: 3 } });
  }

  test("although all old members have restarted and compacted", () => {
    const cluster = filled();
    splitWithout(cluster, newNodes);
    cluster.ask("main/1", batch(low, 3));
    for (const id of [1, 2, 3]) cluster.restart(id);
    cluster.pass(5_000);
    cluster.compact(1, 2, 3);
    expectServed(cluster);
  });

  test("although all old members were replaced by ones that got a snapshot", () => {
    const cluster = filled();
    cluster.compact(1, 2, 3);
    splitWithout(cluster, newNodes);
    grow(cluster, "main/1", [4, 5, 6]);
    cluster.makeLeader(4);
    cluster.pass(100);
    cluster.ask("main/4", { kind: "members", change: { add: [], remove: [1, 2, 3], expectedIndex: null } });
    cluster.pass(1_000);
    for (const id of [1, 2, 3]) cluster.wipe(id);
    expectServed(cluster);
  });
});

describe("a new node that stays away after the step `split`", () => {
  test("does not hold the old shard's log for ever, and catches up from its own shard", () => {
    const cluster = withOneLog();
    splitWithout(cluster, ["main~8/3"]);
    cluster.ask("main~8/1", batch(high, 3));
    cluster.until(() => stepOf(cluster) === undefined);
    cluster.pass(500);
    cluster.compact(1, 2, 3);
    const { log } = storeOf(cluster, "main/1");
    expect(log.compacted.index).toBe(log.lastIndex);
    cluster.network.latencyMs = 20;
    untilInitialized(cluster);
    cluster.pass(10_000);
    expect(cluster.ask("main~8/3", described(high))).toMatchObject({ result: { tail: 4 } });
    expect(cluster.node("main~8/1").configuration?.voters).toEqual([1, 2, 3]);
  });

  test("is not awaited once the pin is full", () => {
    const cluster = filled(patient);
    storeOf(cluster, "main/1").pins.limitBy((bytes) => bytes >= 5_000);
    splitWithout(cluster, ["main~8/3"]);
    cluster.pass(5_000);
    expect(stepOf(cluster)).toBe("bootstrapping");
    cluster.ask("main/1", doing(appendTo(low, { bytes: 5_000 })));
    cluster.pass(500);
    expect(stepOf(cluster)).toBeUndefined();
  });

  test("is awaited as long as the others are no majority", () => {
    const cluster = filled();
    splitWithout(cluster, ["main~8/2", "main~8/3"]);
    cluster.pass(2 * options.split.afterMs);
    expect(stepOf(cluster)).toBe("bootstrapping");
  });
});
