import { beforeEach, describe, expect, test, vi } from "vitest";
import type { ScriptedNodes } from "../../simulation/scripted/nodes.ts";
import { eagerStore } from "../../simulation/scripted/world.ts";
import { rowsContaining, storedBatches } from "../../support/node/database/stored.ts";
import { options } from "../../support/node/leader.ts";
import { MemoryBucket } from "../../support/node/memory-bucket.ts";
import { namesIn, newIsolate, runningNodes } from "../../support/routing/running-nodes.ts";
import type { Harness } from "../../support/worker/api/harness.ts";

const [log = ""] = namesIn(3);
const members = "/v1/cluster/members";
const added = { region: "eeur" };

let nodes: ScriptedNodes;
let api: Harness;

const statusOf = (id: number) => nodes.cluster.node(`main/${id}`).status();
const countRecords = async () => (await newIsolate(nodes).read(log, "?from=0")).json.records?.length;

/** Node 3 is away while two logs get their records. */
beforeEach(async () => {
  for (const level of ["error", "warn"] as const) vi.spyOn(console, level).mockReturnValue();
  const archive = { ...options.archive, segmentBytes: 1_500, blockBytes: 1_500, orphanScanMs: 3_000 };
  const small = { sleepAfterMs: 0, appendBytesMax: 2_000, inflightMax: 1, archive, store: eagerStore };
  nodes = runningNodes({ options: small, archive: new MemoryBucket() });
  api = newIsolate(nodes);
  nodes.down.add("main/3");
  for (const name of [log, "other"]) await api.send("PUT", `/v1/logs/${name}`);
  for (const name of [log, "other"])
    for (let seq = 0; seq < 20; seq += 1) await api.appendRecords(name, { data: ".".repeat(500) });
});

const isInstalling = (): boolean =>
  Boolean(nodes.cluster.machine("main/3").storage.load()?.incomingSnapshot?.next);

/** Node 3 begins a snapshot under node 1, and ends it under node 2. */
function interruptSnapshot(): void {
  const { cluster, down } = nodes;
  cluster.compact(1);
  down.clear();
  cluster.until(isInstalling);
  down.add("main/1");
  cluster.until(() => statusOf(2)?.role === "leader");
  expect(isInstalling()).toBe(true);
  cluster.until(() => statusOf(3)?.commitIndex === statusOf(2)?.lastIndex);
  down.clear();
  cluster.pass(300);
}

async function leadAfterSnapshot(): Promise<void> {
  interruptSnapshot();
  await api.sendJson("POST", "/v1/cluster/leader", { node: 3 });
  expect(statusOf(3)?.role).toBe("leader");
}

describe("a leader that got its snapshot from two others", () => {
  beforeEach(async () => {
    await api.sendJson("POST", `/v1/logs/${log}/fence`, { token: "writer" });
    await api.sendJson("POST", "/v1/logs/other/trim", { before: 1 });
    await leadAfterSnapshot();
  });

  test("gives a log's records to new members, and they keep them", async () => {
    await api.sendJson("POST", members, { add: [added, added, added], remove: [1, 2, 3] });
    nodes.cluster.pass(60_000);
    expect([statusOf(4)?.configuration.voters, await countRecords()]).toEqual([[4, 5, 6], 20]);
  });

  test("gives them to a new member, from which a new shard copies them", async () => {
    await api.sendJson("POST", members, { add: [added], remove: [1] });
    nodes.cluster.pass(60_000);
    await api.send("POST", "/v1/cluster/shards/0/splits");
    nodes.cluster.pass(5_000);
    const held = [1, 2, 3].map(
      (id) => storedBatches(nodes.cluster.machine(`main~8/${id}`).database).filter((log) => log === 2).length,
    );
    expect(held).toEqual([20, 20, 20]);
  });
});

test("such a leader keeps the log's segments while a new member has only its snapshot", async () => {
  const { cluster } = nodes;
  await api.sendJson("PUT", `/v1/logs/${log}`, { archive: { after_bytes: 1 } });
  cluster.pass(1_000);
  await leadAfterSnapshot();
  const { passes } = cluster.network;
  let backAt: number | null = null;
  cluster.network.passes = (from, to, messages) => {
    if (statusOf(3)?.peers.some(({ id, matchIndex }) => id === 4 && matchIndex > 0))
      backAt ??= nodes.world.now() + 3_200;
    return (
      passes(from, to, messages) && (nodes.world.now() >= (backAt ?? 0) || ![from, to].includes("main/4"))
    );
  };
  await api.sendJson("POST", members, { add: [added] });
  cluster.pass(20_000);
  // The nodes must forget the blocks that they have read.
  for (const id of [1, 2, 3, 4]) cluster.restart(`main/${id}`);
  expect([backAt !== null, await countRecords()]).toEqual([true, 20]);
});

test("a node whose snapshot is interrupted removes the records of a log that was deleted while it was away", async () => {
  const { cluster, down } = nodes;
  down.clear();
  await api.appendRecords(log, { data: "secret" });
  const countRows = () => rowsContaining(cluster.machine("main/3").database, "secret");
  cluster.until(() => countRows() > 0 && statusOf(3)?.commitIndex === statusOf(1)?.lastIndex);
  cluster.pass(300);
  down.add("main/3");
  await api.send("DELETE", `/v1/logs/${log}`);
  interruptSnapshot();
  cluster.pass(11_000);
  expect(countRows()).toBe(0);
});
