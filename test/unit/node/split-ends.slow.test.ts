import { describe, expect, test } from "vitest";
import type { Request } from "../../../src/protocol/transport/requests.ts";
import type { ScriptedCluster } from "../../simulation/scripted/cluster.ts";
import {
  batch,
  filled,
  high,
  isInitialized,
  low,
  newNodes,
  splitWithout,
  stepOf,
} from "../../support/node/splitting.ts";

const cancel: Request = { kind: "split", cancel: 0x8000 };

test("the new nodes of a cancelled split are abandoned for good", () => {
  const cluster = filled();
  cluster.isolate("main~8/3");
  cluster.ask("main/1", { kind: "split" });
  cluster.pass(500);
  expect(cluster.ask("main/1", cancel)).toMatchObject({ kind: "split" });
  cluster.until(() => cluster.node("main~8/1").status()?.isRemoved === true);
  cluster.restart("main~8/1");
  expect(cluster.node("main~8/1").status()).toMatchObject({ isRemoved: true, lastIndex: 0 });
});

test.each([1, 2, 3])(
  "a new node that is evicted between its alarms hears of the cancellation from node %i",
  (id) => {
    const cluster = filled();
    const late = cluster.machine("main~8/1");
    cluster.isolate("main~8/3");
    cluster.ask("main/1", { kind: "split" });
    cluster.pass(500);
    cluster.stop(late.name);
    cluster.ask("main/1", cancel);
    cluster.pass(2_000);
    cluster.network.passes = (from, to) => from !== late.name || to === `main/${id}`;
    for (let alarms = 0; alarms < 3; alarms += 1) {
      cluster.restart(late.name);
      late.alarm.fire();
      cluster.pass(5_000);
    }
    expect(late.load().status()).toMatchObject({ isRemoved: true, lastIndex: 0 });
  },
);

test("a split is not cancelled once the logs have moved, even if all new nodes lose their storage", () => {
  const cluster = filled();
  cluster.ask("main/1", { kind: "split" });
  cluster.until(() => stepOf(cluster) === "bootstrapping");
  for (const node of newNodes) cluster.wipe(node);
  cluster.pass(60_000);
  expect(cluster.ask("main/1", cancel)).toMatchObject({ reason: "no-such-split" });
  expect(cluster.node("main/1").status()?.split).toMatchObject({
    step: "bootstrapping",
    waitsFor: [1, 2, 3],
  });
  expect(cluster.ask("main/1", batch(high, 3))).toMatchObject({ reason: "moved" });
  expect(cluster.ask("main/1", batch(low, 3))).toMatchObject({ outcome: { kind: "appended" } });
});

test("a new shard needs nothing of the old one after its initialization: it clears, and splits again", () => {
  const cluster = filled();
  cluster.ask("main/1", { kind: "split" });
  cluster.until(() => newNodes.every((node) => isInitialized(cluster, node)));
  cluster.isolate("main/1", "main/2", "main/3");
  cluster.until(() => stepOf(cluster, "main~8/1") === undefined);
  expect(cluster.ask("main~8/1", { kind: "split" })).toMatchObject({ kind: "split", at: 0xc000 });
  cluster.until(() => isInitialized(cluster, "main~c/1"));
});

describe("no member denies a split that has happened, because a salvage may have only that member", () => {
  const leads = (cluster: ScriptedCluster, node: string): boolean =>
    cluster.node(node).status()?.role === "leader";

  /**
   * The others go on for a while without one member. Returns whether a new shard runs, and whether that
   * member knows of a split.
   */
  function without(cluster: ScriptedCluster, member: string): readonly boolean[] {
    cluster.isolate(member);
    cluster.pass(4_000);
    return [isInitialized(cluster, "main~8/1"), stepOf(cluster, member) !== undefined];
  }

  test("if the old leader has answered only a heartbeat of the next one", () => {
    const cluster = filled();
    cluster.isolate(...newNodes);
    cluster.ask("main/1", { kind: "split" });
    cluster.pass(200);
    cluster.isolate("main/1");
    cluster.send("main/1", cancel);
    cluster.until(() => leads(cluster, "main/2"));
    cluster.pass(300);
    cluster.heal();
    cluster.until(() => (cluster.node("main/2").status()?.peers[0]?.matchIndex ?? 0) > 0);
    expect(without(cluster, "main/1")).not.toEqual([true, false]);
  });

  test("if a leader of a short term has never heard of the step `split`", () => {
    const cluster = filled();
    splitWithout(cluster, ["main/1"]);
    cluster.until(() => leads(cluster, "main/2"));
    cluster.isolate("main/2");
    cluster.send("main/2", cancel);
    expect(without(cluster, "main/2")).toEqual([true, true]);
  });
});
