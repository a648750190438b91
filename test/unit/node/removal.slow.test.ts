import { describe, expect, it } from "vitest";
import { createCommand } from "../../../src/log/state.ts";
import type { Command } from "../../../src/log/types.ts";
import { ScriptedCluster } from "../../simulation/scripted/cluster.ts";
import { ids, run, shardWith, sizeAt, times } from "../../support/node/compacting.ts";
import { appendTo } from "../../support/node/database/fixture.ts";
import { append, options } from "../../support/node/leader.ts";

const removals: readonly Command[] = [
  { kind: "trim", name: "a", before: 3 },
  { kind: "delete", name: "a" },
];

describe.each([
  ["the log", 0],
  ["the log", 200],
  ["pages", 0],
  ["pages", 200],
])("large records in %s, with sleepAfterMs %i,", (where, sleepAfterMs) => {
  it.each(removals)("free their space soon after a $kind, although nothing else is written", (command) => {
    const cluster = shardWith({ sleepAfterMs });
    run(cluster, ...times(3, appendTo("a", { bytes: 60_000 })));
    cluster.pass(1_000);
    if (where === "pages") cluster.compact(...ids);
    const before = sizeAt(cluster, 1);
    run(cluster, command);
    expect(cluster.node(1).measures?.storageObsoleteBytes).toBeGreaterThan(179_000);
    cluster.pass(10_000);
    for (const id of ids) {
      expect(before - sizeAt(cluster, id)).toBeGreaterThan(160_000);
      expect(cluster.node(id).measures?.storageObsoleteBytes).toBe(0);
    }
  });
});

it("a node frees a large range in steps, and pauses between them", () => {
  const cluster = shardWith({ store: { ...options.store, stepBytes: 50_000 } });
  run(cluster, ...times(40, appendTo("a", { bytes: 30_000 })));
  cluster.compact(1);
  run(cluster, { kind: "delete", name: "a" });
  cluster.pass(0);
  expect(sizeAt(cluster, 1)).toBeGreaterThan(900_000);
  cluster.pass(1_000);
  expect(sizeAt(cluster, 1)).toBeLessThan(200_000);
});

it("a cluster that was full, and fell asleep after a trim, has room again", () => {
  const cluster = new ScriptedCluster({
    manual: true,
    options: { sleepAfterMs: 200, storageBytesMax: 1_000_000 },
  });
  cluster.elect(1);
  const ask = (command: Command): string => {
    const answers = cluster.send(1, { kind: "command", command });
    cluster.deliver();
    if (answers.length === 0) cluster.heartbeat(1);
    return JSON.stringify(answers);
  };
  ask(createCommand("a"));
  while (!ask(appendTo("a", { bytes: 30_000 })).includes("storage-full"));
  expect(cluster.node(1).measures?.storageIsFull).toBe(true);
  ask({ kind: "trim", name: "a", before: 20 });
  while (cluster.node(1).status()?.asleep !== true) cluster.heartbeat(1);
  for (let pauses = 0; pauses < 20; pauses += 1) {
    cluster.pass(options.heartbeatMs);
    cluster.deliver();
  }
  expect(cluster.node(1).measures?.storageIsFull).toBe(false);
});

it("a shard says that it is full only once it has no room left to free", () => {
  const cluster = shardWith({ storageBytesMax: 4_000_000 });
  let stored = 0;
  while (cluster.ask(1, append(100_000)).kind === "outcome") stored += 1;
  cluster.pass(20_000);
  expect(stored).toBeGreaterThan(26);
  expect(cluster.ask(1, append(100_000))).toMatchObject({ reason: "storage-full" });
});
