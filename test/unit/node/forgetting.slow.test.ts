import { describe, expect, it, vi } from "vitest";
import { ALIASES_LOG, FORGOTTEN_LOG } from "../../../src/log/limits.ts";
import { consumerKey, ITEM_BYTES } from "../../../src/log/metadata.ts";
import { aliasCommand, slotOf } from "../../../src/log/slot.ts";
import { createCommand } from "../../../src/log/state.ts";
import { CleanupStep } from "../../../src/log/state-machine/cleanup.ts";
import type { Command } from "../../../src/log/types.ts";
import { defaultForgetting } from "../../../src/protocol/platform/node-options.ts";
import { pageQuery } from "../../simulation/cluster/answers.ts";
import { ScriptedCluster } from "../../simulation/scripted/cluster.ts";
import { appendTo } from "../../support/node/database/fixture.ts";
import { storedKeys } from "../../support/node/database/stored.ts";
import { A_WEEK_MS, age, tombstonesAt } from "../../support/node/forgetting.ts";
import { asking, described, doing, forkOf, high, low, options, split } from "../../support/node/splitting.ts";

const deletion = (name: string): Command => ({ kind: "delete", name });
const setKey = (name: string, key: string, value: Uint8Array | null = Uint8Array.of(1)): Command => ({
  kind: "metadata",
  name,
  key,
  value,
  expectedVersion: null,
});
const filling = (name: string, count = 3): Command => appendTo(name, { count, creates: "untyped" });
const refused = (refusal: object) => ({ outcome: { refusal } });

function run(cluster: ScriptedCluster, ...commands: readonly Command[]): ScriptedCluster {
  for (const command of commands)
    expect(cluster.ask(1, doing(command))).toMatchObject({
      outcome: { kind: expect.not.stringMatching("refused") },
    });
  return cluster;
}

const after = (...commands: readonly Command[]) => run(new ScriptedCluster({ options }), ...commands);

describe("a deleted log", () => {
  it("loses its tombstone after a week, on each node, and no longer counts as usage", () => {
    const cluster = after(filling("a"), deletion("a"));
    const usage = () => cluster.ask(1, asking({ kind: "usage", prefix: "a", after: null }));
    age(cluster, A_WEEK_MS - defaultForgetting.everyMs);
    expect(usage()).toMatchObject({ result: { rows: 1, bytes: ITEM_BYTES } });
    age(cluster, defaultForgetting.everyMs);
    expect(usage()).toMatchObject({ result: { rows: 0, bytes: 0 } });
    expect([1, 2, 3].flatMap((node) => tombstonesAt(cluster, node))).toEqual([]);
  });

  it("still counts as deleted then", () => {
    const cluster = after(createCommand("a"), deletion("a"), createCommand(ALIASES_LOG));
    age(cluster);
    expect(tombstonesAt(cluster, 1)).toEqual([]);
    expect(cluster.ask(1, doing(filling("a")))).toMatchObject(refused({ deleted: true }));
    expect(cluster.ask(1, doing(aliasCommand("a", 1)))).toMatchObject(refused({ reason: "name-taken" }));
    const read = asking({ ...pageQuery("a", { at: "earliest" }), allowMissing: true });
    expect(cluster.ask(2, read)).toMatchObject({ result: { kind: "log-not-found" } });
  });

  it("is continued by each later log of its name, while a new name starts at 0", () => {
    const cluster = after(createCommand("a"));
    for (const tail of [3, 6]) {
      age(run(cluster, filling("a"), deletion("a")));
      expect(tombstonesAt(cluster, 1)).toEqual([]);
      expect(cluster.ask(1, doing(createCommand("a")))).toMatchObject({ outcome: { tail } });
    }
    expect(cluster.ask(1, doing(filling("b")))).toMatchObject({ outcome: { start: 0 } });
  });

  it("keeps its tombstone while a fork reads it", () => {
    const cluster = after(filling("a"), forkOf("fork", "a"), deletion("a"));
    age(cluster);
    expect(tombstonesAt(cluster, 1)).toEqual(["a"]);
    age(run(cluster, deletion("fork")));
    expect(tombstonesAt(cluster, 1)).toEqual([]);
  });
});

it("counts a forgotten, empty log as a predecessor, for creations and for late appends", () => {
  const cluster = after(createCommand("a"), deletion("a"));
  const beganAt = cluster.now;
  age(cluster);
  expect(tombstonesAt(cluster, 1)).toEqual([]);
  expect(cluster.ask(1, doing(createCommand("a", { onlyFirst: true })))).toMatchObject(
    refused({ reason: "log-not-found", deleted: true }),
  );
  run(cluster, createCommand("a"));
  expect(cluster.ask(1, { kind: "command", command: filling("a"), beganAt })).toMatchObject(
    refused({ reason: "overtaken" }),
  );
});

it("refuses late commands after their tombstones are gone, even if a wrong clock dropped them early", () => {
  const key = consumerKey("c");
  const cluster = after(filling("a"), filling("b"), setKey("b", key));
  const beganAt = cluster.now;
  cluster.pass(1_000);
  age(run(cluster, setKey("b", key, null), filling("b"), deletion("a")));
  cluster.jumpClocks(-A_WEEK_MS);
  expect(tombstonesAt(cluster, 1)).toEqual([]);
  const unconditional = { expectedVersion: null, holder: null, leaseMs: null };
  const move = { kind: "consumer", name: "b", consumer: "c", position: 1, ...unconditional } as const;
  for (const command of [createCommand("a"), setKey("b", key), move])
    expect(cluster.ask(1, { kind: "command", command, beganAt })).toMatchObject(
      refused({ reason: "overtaken" }),
    );
});

it("keeps the tombstone of a key for a week", () => {
  const cluster = after(filling("a"), setKey("a", "k"), setKey("a", "k", null));
  age(cluster, A_WEEK_MS - defaultForgetting.everyMs);
  expect(tombstonesAt(cluster, 1)).toEqual(["k"]);
  age(cluster, defaultForgetting.everyMs);
  expect(tombstonesAt(cluster, 1)).toEqual([]);
});

it("brings nothing back at a member that has missed the tombstones", () => {
  const trim = { kind: "trim", name: "b", before: 3 } as const;
  const cluster = after(filling("a"), filling("b"), forkOf("fork", "b"), setKey("b", "k"), trim);
  cluster.untilAsleep();
  cluster.isolate(3);
  age(run(cluster, setKey("b", "k", null), filling("b"), deletion("a"), deletion("fork")));
  expect(tombstonesAt(cluster, 1)).toEqual([]);
  cluster.compact(1, 2);
  cluster.heal();
  age(cluster, 0);
  expect(storedKeys(cluster.machine(3).database)).toEqual(storedKeys(cluster.machine(1).database));
});

describe("a pass of the cleanup", () => {
  /** A pass comes to the tombstone "last" after `count` other logs. */
  function withLogs(count: number, stepKeys: number, sleepAfterMs = options.sleepAfterMs): ScriptedCluster {
    const forgetting = { ...defaultForgetting, stepKeys };
    const cluster = new ScriptedCluster({
      regions: ["weur"],
      options: { ...options, forgetting, sleepAfterMs, uncommittedBytesMax: 10_000_000 },
    });
    const names = Array.from({ length: count }, (_, at) => `log-${at}`);
    cluster.ask(1, { kind: "commands", commands: names.map((name) => createCommand(name)) });
    run(cluster, filling("last"), deletion("last"));
    cluster.pass(5_000);
    return cluster;
  }

  it("runs once a day, even after a restart, and writes nothing if it finds nothing", () => {
    const cluster = after(filling("a"), deletion("a"));
    using steps = vi.spyOn(CleanupStep.prototype, "changes", "get");
    const counts = [0, 1, 2, 3].map(() => {
      age(cluster, defaultForgetting.everyMs / 2);
      cluster.restart(1);
      return steps.mock.calls.length;
    });
    expect(counts).toEqual([0, 1, 1, 2]);
    expect(storedKeys(cluster.machine(1).database).join()).not.toContain(FORGOTTEN_LOG);
  });

  it("wakes no shard, and keeps one awake only once it has taken a day", () => {
    const cluster = withLogs(60, 1);
    const leftAfterWake = (): number => {
      cluster.ask(1, described("a"));
      cluster.pass(defaultForgetting.everyMs);
      expect(cluster.node(1).status()?.asleep).toBe(true);
      return tombstonesAt(cluster, 1).length;
    };
    cluster.pass(2 * A_WEEK_MS);
    expect(tombstonesAt(cluster, 1)).toHaveLength(1);
    expect(leftAfterWake()).toBe(1);
    cluster.pass(60_000);
    expect(leftAfterWake()).toBe(0);
  });

  it("ends although each term is too short for it", () => {
    // The pass takes four steps, and each term has time for two.
    const cluster = withLogs(3_100, 8_192, 100 * A_WEEK_MS);
    cluster.jumpClocks(2 * A_WEEK_MS);
    using steps = vi.spyOn(CleanupStep.prototype, "changes", "get");
    for (const _ of [1, 2]) {
      expect(tombstonesAt(cluster, 1)).toEqual(["last"]);
      steps.mockClear();
      cluster.until(() => new Set(steps.mock.contexts).size === 2);
      run(cluster, filling("log-0")).restart(1);
    }
    expect(tombstonesAt(cluster, 1)).toEqual([]);
  });
});

describe("after a split", () => {
  it("the new shard knows the forgotten names", () => {
    const cluster = after(filling(high), deletion(high));
    age(cluster);
    split(cluster);
    expect(cluster.ask("main~8/1", doing(createCommand(high)))).toMatchObject({ outcome: { tail: 3 } });
  });

  it("the tombstone that leads to a fork in the other shard stays", () => {
    const cluster = after(filling(high), forkOf(low, high));
    split(cluster);
    age(cluster);
    expect(cluster.ask(1, described(low))).toMatchObject({ result: { kind: "moved", slot: slotOf(high) } });
  });
});
