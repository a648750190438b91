import { expect, it } from "vitest";
import { createCommand } from "../../src/core/log/state.ts";
import type { Command } from "../../src/core/log/types.ts";
import { toIndex } from "../../src/core/raft/types.ts";
import { ScriptedCluster } from "../simulation/scripted/cluster.ts";
import { append, create, Leader, options } from "./leader.ts";
import { appendTo } from "./storage/fixture.ts";

it("a leader removes obsolete rows in steps, and pauses between them", () => {
  const leader = new Leader({ voters: 3 });
  const rows = (): number => leader.machine.storage.rows(toIndex(1), toIndex(1_000_000), 1e9, 1e6).length;
  const commit = (): void => {
    leader.flush();
    leader.acknowledge();
    leader.flush();
  };
  leader.send(create);
  commit();
  for (let count = 0; count < 10 * options.obsoleteRowsMax; count += 1) {
    leader.send(append());
    commit();
  }
  leader.send({ kind: "command", command: { kind: "delete", name: "a" } });
  commit();
  for (let beats = 0; beats < 40; beats += 1) {
    leader.fireAlarm(500);
    leader.acknowledge();
    const before = rows();
    // No time passes. At most two writes were in flight, and what waited for them removes rows too.
    leader.flush();
    expect(before - rows()).toBeLessThanOrEqual(2 * options.obsoleteRowsMax);
  }
  expect(rows()).toBeLessThan(10);
});

it("a cluster that was full, and fell asleep after a trim, has room again", () => {
  const cluster = new ScriptedCluster({
    manual: true,
    options: { sleepAfterMs: 200, storageBytesMax: 1_000_000 },
  });
  cluster.elect(1);
  const run = (command: Command): string => {
    const answers = cluster.send(1, { kind: "command", command });
    cluster.deliver();
    if (answers.length === 0) cluster.heartbeat(1);
    return JSON.stringify(answers);
  };
  run(createCommand("a"));
  while (!run(appendTo("a", { bytes: 30_000 })).includes("storage-full"));
  expect(cluster.node(1).measures?.storageIsFull).toBe(true);
  run({ kind: "trim", name: "a", before: 20 });
  while (cluster.node(1).status()?.asleep !== true) cluster.heartbeat(1);
  for (let pauses = 0; pauses < 20; pauses += 1) {
    cluster.pass(options.heartbeatMs);
    cluster.deliver();
  }
  expect(cluster.node(1).measures?.storageIsFull).toBe(false);
});
