/** A pin stops no writes while there is room, and writers that outrun a copy are slowed down. */

import { describe, expect, test, vi } from "vitest";
import { copyStart, isCopyStart } from "../../../src/backup/changes.ts";
import { defaultStoreOptions } from "../../../src/base/store-options.ts";
import { narrowAnswer } from "../../../src/protocol/transport/answers.ts";
import type { ScriptedCluster } from "../../simulation/scripted/cluster.ts";
import { testOptions } from "../../simulation/scripted/world.ts";
import { run, shardWith, storeAt, times } from "../../support/node/compacting.ts";
import { appendTo } from "../../support/node/database/fixture.ts";
import { asking, doing, stepOf } from "../../support/node/splitting.ts";
import { noBlobs } from "../../support/store/changes.ts";
import { DistantShard, MB } from "./distant-shard.ts";

describe("while writers are faster than a snapshot,", () => {
  /** Node 3 gets 0.6 MB/s. */
  function slowCopy(storageBytesMax: number): DistantShard {
    const store = { ...defaultStoreOptions, chunkBytes: 100_000 };
    const shard = new DistantShard({ storageBytesMax, store, inflightMax: 1 });
    shard.leaveBehind(3 * MB);
    shard.spread();
    shard.writeUntil(MB, () => shard.catchUpOf(3) !== undefined);
    return shard;
  }

  test("none is held back as long as there is much room", () => {
    const shard = slowCopy(1_000 * MB);
    const end = shard.now + 10_000;
    shard.writeUntil(MB, () => shard.now > end || shard.status?.writes?.reason === "copy");
    expect([shard.now > end, shard.catchUpOf(3)?.by]).toEqual([true, "snapshot"]);
    expect(shard.outcomes()).toEqual(["appended"]);
  });

  test("they are slowed down, so that it ends before the room does", () => {
    const shard = slowCopy(30 * MB);
    const states = new Set<string | undefined>();
    const { lastIndex } = storeAt(shard, 1).log;
    shard.writeUntil(MB, () => {
      states.add(shard.status?.writes?.state);
      return shard.serves(3, lastIndex);
    });
    expect([...states]).toEqual([undefined, "slowed"]);
    expect(shard.outcomes()).toEqual(["appended", "waits-for-copy"]);
    shard.pass(5_000);
    expect([shard.status?.writes, shard.status?.load.queuedBytes]).toEqual([undefined, 0]);
  });
});

/** A split that waits for a node, in a shard with room for 750 kB. */
function stalledSplit(bytes: number): ScriptedCluster {
  const split = { ...testOptions.split, afterMs: 180_000 };
  // One batch stands for many small ones here, which a pin keeps twice.
  const store = { ...defaultStoreOptions, ...noBlobs };
  const cluster = shardWith({ storageBytesMax: MB, uncommittedBytesMax: MB, split, store });
  cluster.isolate("main~8/3");
  cluster.ask(1, { kind: "split" });
  run(cluster, appendTo("a", { bytes }));
  cluster.pass(500);
  return cluster;
}

describe("while writes wait for their turn,", () => {
  function slowed() {
    const cluster = stalledSplit(100_000);
    const answers = times(3, appendTo("a", { bytes: 7_000 })).map((one) => cluster.send(1, doing(one)));
    cluster.pass(10);
    expect(answers.flat()).toHaveLength(1);
    expect(cluster.node(1).status()?.writes).toEqual({ state: "slowed", reason: "copy" });
    return { cluster, answers };
  }

  test("reads and deletions don't", () => {
    const { cluster, answers } = slowed();
    run(cluster, { kind: "delete", name: "b" });
    expect(cluster.ask(1, asking({ kind: "describe", name: "a" }))).toMatchObject({ result: { tail: 2 } });
    expect(answers.flat()).toHaveLength(1);
  });

  test("a later one does not overtake them, even if the copy is over", () => {
    const { cluster } = slowed();
    storeAt(cluster, 1).pins.holdFrom(() => null);
    run(cluster, { kind: "close", name: "a", producer: null });
    expect(cluster.ask(1, asking({ kind: "describe", name: "a" }))).toMatchObject({ result: { tail: 4 } });
  });

  test.each(["a", "missing"])("one tenant's large batch for the log %s holds up no other tenant", (log) => {
    const cluster = stalledSplit(100_000);
    const append = (tenant: string, name: string, bytes: number) =>
      cluster.ask(1, { ...doing(appendTo(name, { bytes })), tenant });
    append(log, log, 100_000);
    expect(append(log, log, 10)).toMatchObject({ reason: "waits-for-copy" });
    expect(append("b", "b", 10)).toMatchObject({ outcome: { kind: "appended" } });
  });

  test("one that finds no permit is told of the copy", () => {
    const { cluster } = slowed();
    expect(cluster.ask(1, doing(appendTo("a", { bytes: 499_000 })))).toMatchObject({
      reason: "waits-for-copy",
    });
  });
});

describe("while the pin of a split is full,", () => {
  test("an append is refused for that reason, but a deletion and the split go on", () => {
    const cluster = stalledSplit(450_000);
    expect(cluster.ask(1, doing(appendTo("a")))).toMatchObject({ reason: "waits-for-copy" });
    expect(cluster.node(1).status()?.writes).toEqual({ state: "refused", reason: "copy" });
    run(cluster, { kind: "delete", name: "b" });
    cluster.heal();
    cluster.until(() => stepOf(cluster) === undefined);
    expect(cluster.node(1).status()?.splitPoints).toHaveLength(1);
  });

  test("a stall cancels it soon, so that writes go on", () => {
    const cluster = stalledSplit(450_000);
    cluster.pass(11 * cluster.options.electionTimeoutMs);
    run(cluster, appendTo("a"));
  });
});

test.each([
  [1, 5],
  [1, 2.5],
  [2, 5],
])("a backup of 4 MB/s from node %i ends, although clients send %d MB/s", (source, rate) => {
  const shard = new DistantShard({
    store: { ...defaultStoreOptions, replayMax: { rows: 100, bytes: 100_000 } },
  });
  shard.fill(4 * MB);
  let from = copyStart;
  let scans = 0;
  for (let parts = 0; from.key !== null || from.index < storeAt(shard, source).appliedIndex; parts += 1) {
    expect(parts).toBeLessThan(60);
    const end = shard.now + 100;
    shard.writeUntil(rate * MB, () => shard.now >= end);
    const query = { kind: "backup", from, bytesMax: 410_000, withMoved: false } as const;
    const request = { kind: "query", query, consistency: "local", minIndex: from.index } as const;
    const answer = narrowAnswer(request, shard.ask(source, request));
    if (answer.kind === "failure") throw new Error(answer.reason);
    scans += Number(isCopyStart(answer.result.changes.from));
    from = answer.result.changes.to;
  }
  expect([scans, shard.status?.writes]).toEqual([1, { state: "slowed", reason: "copy" }]);
  shard.pass(3_000);
  shard.fill(MB);
  expect(shard.status?.writes).toBeUndefined();
});

test("a write that waits for a checkpoint in vain is told so", () => {
  const cluster = shardWith();
  vi.spyOn(storeAt(cluster, 1), "step").mockReturnValue(false);
  while (!storeAt(cluster, 1).lacksMemory) run(cluster, appendTo("a", { bytes: 500_000 }));
  expect(cluster.ask(1, doing(appendTo("b")))).toMatchObject({ reason: "waits-for-checkpoint" });
  expect(cluster.node(1).status()?.writes).toMatchObject({ reason: "checkpoint" });
});
