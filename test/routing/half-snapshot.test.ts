import { beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { Compaction } from "../../src/node/tasks/compaction.ts";
import { options } from "../node/leader.ts";
import { MemoryBucket } from "../node/memory-bucket.ts";
import { storedEntries, type Which } from "../node/storage/stored.ts";
import type { ScriptedNodes } from "../simulation/scripted/nodes.ts";
import type { Harness } from "../worker/api/harness.ts";
import { namesIn, newIsolate, runningNodes } from "./running-nodes.ts";

const [log = ""] = namesIn(3);
const members = "/v1/cluster/members";
const added = { region: "eeur" };

let nodes: ScriptedNodes;
let api: Harness;

const statusOf = (id: number) => nodes.cluster.node(`main/${id}`).status();
const countRecords = async () => (await newIsolate(nodes).read(log, "?from=0")).json.records?.length;

/** Node 3 is away while two logs get their records. Node 1 will compact them before node 2 does. */
beforeEach(async () => {
  for (const level of ["error", "warn"] as const) vi.spyOn(console, level).mockReturnValue();
  const archive = { ...options.archive, segmentBytes: 1_500, blockBytes: 1_500, orphanScanMs: 3_000 };
  const small = { sleepAfterMs: 0, appendBytesMax: 2_000, inflightMax: 1, archive };
  nodes = runningNodes({ options: small, archive: new MemoryBucket() });
  api = newIsolate(nodes);
  nodes.down.add("main/3");
  for (const name of [log, "other"]) await api.send("PUT", `/v1/logs/${name}`);
  for (const name of [log, "other"])
    for (let seq = 0; seq < 20; seq += 1) await api.appendRecords(name, { data: ".".repeat(500) });
  nodes.cluster.pass(7_000);
  nodes.cluster.restart("main/2");
  nodes.cluster.pass(1_500);
});

/**
 * Node 3 gets half of a snapshot from node 1, and the rest as entries from node 2. Then it leads. Its next
 * check for obsolete rows would end that state, so from here on no node checks.
 */
async function leadWithHalf(): Promise<void> {
  const { cluster, down } = nodes;
  await api.appendRecords("other", { data: "last" });
  cluster.until(() => Number(statusOf(1)?.snapshotIndex) > 40);
  cluster.pass(50);
  const check = vi.spyOn(Compaction.prototype, "check").mockReturnValue();
  onTestFinished(() => check.mockRestore());
  cluster.restart("main/3");
  down.clear();
  cluster.until(() => Number(statusOf(3)?.snapshotIndex) >= 20);
  down.add("main/1");
  cluster.until(() => statusOf(2)?.role === "leader" && statusOf(3)?.commitIndex === statusOf(2)?.lastIndex);
  down.clear();
  cluster.pass(300);
  await api.sendJson("POST", "/v1/cluster/leader", { node: 3 });
  const metadata = cluster.machine("main/3").storage.load()?.snapshot;
  expect(statusOf(3)?.role).toBe("leader");
  expect(metadata?.index).toBeLessThan(Number(metadata?.readableIndex));
}

describe("a leader whose snapshot lacks a log's state, because a later entry has replaced it,", () => {
  beforeEach(async () => {
    await api.sendJson("POST", `/v1/logs/${log}/fence`, { token: "writer" });
    await api.sendJson("POST", "/v1/logs/other/trim", { before: 1 });
    await leadWithHalf();
  });

  test("gives that log's records to new members, and they keep them", async () => {
    await api.sendJson("POST", members, { add: [added, added, added], remove: [1, 2, 3] });
    nodes.cluster.pass(60_000);
    expect([statusOf(4)?.configuration.voters, await countRecords()]).toEqual([[4, 5, 6], 20]);
  });

  test("gives them to a new member, from which a new shard copies them", async () => {
    await api.sendJson("POST", members, { add: [added], remove: [1] });
    nodes.cluster.pass(60_000);
    await api.send("POST", "/v1/cluster/shards/0/splits");
    nodes.cluster.pass(5_000);
    const isBatch: Which = ({ log, count }) => log === 2 && Number(count) > 0;
    const held = [1, 2, 3].map(
      (id) => storedEntries(nodes.cluster.machine(`main~8/${id}`).database, isBatch).length,
    );
    expect(held).toEqual([20, 20, 20]);
  });
});

test("such a leader keeps the log's segments while a new member has only that snapshot", async () => {
  const { cluster } = nodes;
  await api.sendJson("PUT", `/v1/logs/${log}`, { archive: { after_bytes: 1 } });
  cluster.pass(1_000);
  await leadWithHalf();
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

test("a node with half of a snapshot removes the records of a log that was deleted before that half ends", async () => {
  nodes = runningNodes({
    options: { sleepAfterMs: 200, appendBytesMax: 2_000, inflightMax: 1, trailingBytes: 8_000 },
  });
  api = newIsolate(nodes);
  const { cluster, down } = nodes;
  for (const name of [log, "other"]) await api.send("PUT", `/v1/logs/${name}`);
  await api.appendRecords(log, { data: "secret" });
  await api.appendRecords("other", { data: "first" });
  cluster.pass(100);
  down.add("main/3");
  await api.send("DELETE", `/v1/logs/${log}`);
  cluster.pass(15_000);
  for (let seq = 0; seq < 40; seq += 1) {
    await api.appendRecords("other", { data: ".".repeat(500) });
    // A restarted node counts its trailing entries anew, so it compacts later.
    if (seq === 20) cluster.restart("main/2");
  }
  cluster.pass(50);
  down.clear();
  cluster.until(() => Number(statusOf(3)?.snapshotIndex) >= 18);
  down.add("main/1");
  const { storage, database } = cluster.machine("main/3");
  const isBatch: Which = ({ log, count }) => log === 2 && Number(count) > 0;
  const countBatches = () => storedEntries(database, isBatch).length;
  const metadata = storage.load()?.snapshot;
  expect([Number(metadata?.index) < Number(metadata?.readableIndex), countBatches()]).toEqual([true, 1]);
  await newIsolate(nodes).appendRecords("other", { data: "last" });
  cluster.pass(11_000);
  expect(countBatches()).toBe(0);
});
