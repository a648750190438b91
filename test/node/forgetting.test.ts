import { describe, expect, it, vi } from "vitest";
import { ALIASES_LOG } from "../../src/core/log/limits.ts";
import { consumerKey, ITEM_BYTES } from "../../src/core/log/metadata.ts";
import { aliasCommand, slotOf } from "../../src/core/log/slot.ts";
import { createCommand } from "../../src/core/log/state.ts";
import type { Command } from "../../src/core/log/types.ts";
import { defaultForgetting } from "../../src/protocol/platform/node-options.ts";
import { ScriptedCluster } from "../simulation/scripted/cluster.ts";
import { pageQuery } from "../simulation/splits/answers.ts";
import { A_WEEK_MS, age, tombstonesAt } from "./forgetting.ts";
import { asking, described, doing, forkOf, high, low, options, split } from "./splitting.ts";
import { appendTo } from "./storage/fixture.ts";
import { storedEntries } from "./storage/stored.ts";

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

it("keeps the tombstone of a key while it holds the time of its log", () => {
  const cluster = after(filling("a"), setKey("a", "k"), setKey("a", "k", null), filling("b"), deletion("b"));
  age(cluster);
  expect(tombstonesAt(cluster, 1)).toEqual(["k"]);
  age(run(cluster, { kind: "trim", name: "a", before: 1 }));
  expect(tombstonesAt(cluster, 1)).toEqual([]);
});

it("brings nothing back at a member that has missed the tombstones", () => {
  const trim = { kind: "trim", name: "b", before: 3 } as const;
  const cluster = after(filling("a"), filling("b"), forkOf("fork", "b"), setKey("b", "k"), trim);
  cluster.untilAsleep();
  cluster.isolate(3);
  age(run(cluster, setKey("b", "k", null), filling("b"), deletion("a"), deletion("fork")));
  expect(tombstonesAt(cluster, 1)).toEqual([]);
  cluster.heal();
  age(cluster, 0);
  const rowsAt = (node: number) =>
    storedEntries(cluster.machine(node).database, ({ log }) => Number(log) > 0).map(({ index }) => index);
  expect(rowsAt(3)).toEqual(rowsAt(1));
});

it("makes no pass while nothing was compacted and no tombstone is due, even after a restart", () => {
  const cluster = after(filling("a"), deletion("a"));
  age(cluster, defaultForgetting.everyMs);
  cluster.restart(1);
  const inventory = vi.spyOn(cluster.machine(1).storage, "inventory");
  age(cluster, defaultForgetting.everyMs);
  expect(inventory).not.toHaveBeenCalled();
  age(cluster);
  expect(inventory).toHaveBeenCalled();
});

it("drops each tombstone on time, but reads the pages of old logs only once a week", () => {
  const forgetting = { ...defaultForgetting, pageRows: 50 };
  const cluster = new ScriptedCluster({ options: { ...options, forgetting } });
  const pass = (ms: number): void => {
    for (const jump of [ms, 0, 0, 0]) age(cluster, jump);
  };
  const churn = (name: string) => run(cluster, filling(name), deletion(name));
  const commands = Array.from({ length: 400 }, (_, at) => createCommand(`old-${at}`));
  cluster.ask(1, { kind: "commands", commands });
  churn("a");
  pass(forgetting.everyMs);
  const inventory = vi.spyOn(cluster.machine(1).storage, "inventory");
  churn("b");
  pass(forgetting.everyMs);
  expect(inventory.mock.calls.length).toBe(0);
  pass(A_WEEK_MS - 2 * forgetting.everyMs);
  expect(tombstonesAt(cluster, 1)).toEqual(["b"]);
  expect(inventory.mock.calls.flatMap(([rows]) => rows).length).toBeLessThanOrEqual(forgetting.pageRows);
  pass(forgetting.everyMs);
  expect(tombstonesAt(cluster, 1)).toEqual([]);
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
