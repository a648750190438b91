import { describe, expect, test } from "vitest";
import { defaultStoreOptions } from "../../../src/base/store-options.ts";
import { Connection } from "../../../src/client/connection.ts";
import { downloadBackup } from "../../../src/client/download-backup.ts";
import { createCommand } from "../../../src/log/state.ts";
import { schema } from "../../../src/log/state-machine/schema.ts";
import type { LogId } from "../../../src/log/types.ts";
import type { NodeOptions } from "../../../src/protocol/platform/node-options.ts";
import type { Request } from "../../../src/protocol/transport/requests.ts";
import { toIndex } from "../../../src/raft/types.ts";
import { BackupFile } from "../../../src/tools/cli/backup/back-up.ts";
import { salvageReport } from "../../../src/tools/cli/backup/salvage.ts";
import { ScriptedCluster } from "../../simulation/scripted/cluster.ts";
import { ScriptedNodes } from "../../simulation/scripted/nodes.ts";
import { clusterWith, dataOf, done, fileOf, nameIn, restore } from "../../support/backup/files.ts";
import { appendTo, persist } from "../../support/node/database/fixture.ts";
import {
  type Change,
  containing,
  lostRow,
  storedMap,
  wipedData,
  withKey,
} from "../../support/node/database/stored.ts";
import { options } from "../../support/node/leader.ts";
import { loseDecommissions } from "../../support/node/lost-decommissions.ts";
import { MemoryBucket } from "../../support/node/memory-bucket.ts";
import { stepOf } from "../../support/node/splitting.ts";
import { beginSplit, loseMajority, newIsolate, splitShard } from "../../support/routing/running-nodes.ts";

const [low, high] = [nameIn(0, "low"), nameIn(3, "high")];
/** A fork of `high` whose name belongs to the other half. */
const fork = nameIn(0, "fork");

/** Each key has a page of its own. */
const store = { ...defaultStoreOptions, pageBytes: 1 };

/** Nodes with an archive, which a test damages and salvages. Each request goes to a new isolate. */
class ArchivingNodes extends ScriptedNodes {
  readonly bucket: MemoryBucket;

  constructor(others: Partial<NodeOptions> = {}, bucket = new MemoryBucket()) {
    super(new ScriptedCluster({ options: { sleepAfterMs: 200, store, ...others }, archive: bucket }));
    this.bucket = bucket;
  }

  async append(name: string, ...texts: readonly string[]): Promise<void> {
    for (const data of texts) await done(newIsolate(this).appendRecords(name, { data }));
  }

  wipe(shard: string, ...ids: readonly number[]): void {
    for (const id of ids) this.cluster.wipe(`${shard}/${id}`);
  }

  /** Runs `happen` before the second part that a survivor gives. */
  inTheMiddle(happen: () => void): void {
    const matches = (request: Request): boolean => request.kind === "salvage" && request.from.key !== "";
    this.events.push({ when: "before", matches, happen });
  }

  /** Salvages in parts of a few keys, and restores the file into a new cluster. */
  async salvage() {
    const ask = this.ask.bind(this);
    this.ask = (to, request, terms) =>
      ask(to, request.kind === "salvage" ? { ...request, bytesMax: 300 } : request, terms);
    const url = "http://timberline.localhost";
    const fetch = (to: string) => newIsolate(this).request("GET", to.slice(url.length), {});
    const path = fileOf();
    const file = await BackupFile.open(path);
    await downloadBackup(new Connection({ url, fetch }), file, { salvage: true }).finally(() => file.close());
    const { facts, text } = await salvageReport(path);
    const copy = await restore(clusterWith(2), path);
    const logs: Record<string, readonly string[]> = {};
    for (const { name } of (await copy.send("GET", "/v1/logs")).json.logs)
      logs[name] = await dataOf(copy, name);
    return { shards: facts.salvaged, text, logs };
  }

  /** Damages the page or the row of the log that has this text. The node then restarts, and may notice. */
  damage(node: string, text: string, place: "page" | "log", change: Change = wipedData): void {
    if (place === "page") this.cluster.compact(node);
    this.cluster.damageRows(node, containing(text), change);
    this.cluster.restart(node);
  }

  markDamaged(node: string): void {
    this.cluster.damage(node, "UPDATE node SET damage = 'found'");
    this.cluster.restart(node);
  }
}

async function lived(others: Partial<NodeOptions> = {}): Promise<ArchivingNodes> {
  const nodes = new ArchivingNodes(others);
  for (const name of [low, high]) await done(newIsolate(nodes).send("PUT", `/v1/logs/${name}`));
  await nodes.append(low, "l0", "l1");
  await nodes.append(high, "h0");
  await done(newIsolate(nodes).sendJson("PUT", `/v1/logs/${fork}`, { fork: { source: high } }));
  await nodes.append(fork, "f1");
  nodes.cluster.pass(1_000);
  return nodes;
}

const all = { [low]: ["l0", "l1"], [high]: ["h0"], [fork]: ["h0", "f1"] };

describe("a salvage of one shard", () => {
  test("reads it as usual if it has a leader, and writes nothing", async () => {
    const nodes = await lived();
    const { lastIndex } = nodes.cluster.node("main/1").status() ?? {};
    expect(await nodes.salvage()).toMatchObject({
      logs: all,
      shards: [{ from: "leader", index: lastIndex }],
      text: expect.stringContaining("none needed a salvage"),
    });
  });

  test("reads a restarted survivor to its last index, beyond what it knows to be committed", async () => {
    const nodes = await lived({ sleepAfterMs: 0 });
    nodes.wipe("main", 1, 2);
    nodes.cluster.restart("main/3");
    const { commitIndex = 0, lastIndex = 0 } = nodes.cluster.node("main/3").status() ?? {};
    expect(commitIndex).toBeLessThan(lastIndex);
    const { logs, text } = await nodes.salvage();
    expect(logs).toEqual(all);
    expect(text).toMatch(
      /^Shard 0: read from node 3, .* only the lost nodes had are missing.* never acknowledged/,
    );
  });

  test("reads the newest log although it has a damaged row, and reports the gap", async () => {
    const nodes = await lived({ sleepAfterMs: 0 });
    nodes.down.add("main/2");
    await nodes.append(low, "rotten", "l2");
    nodes.wipe("main", 3);
    nodes.damage("main/1", "rotten", "page");
    nodes.markDamaged("main/1");
    nodes.down.clear();
    expect(await nodes.salvage()).toMatchObject({
      logs: { ...all, [low]: ["l2"] },
      shards: [{ from: 1, losses: [{ logs: [low] }], gaps: [{ log: low, earliest: 3 }] }],
    });
  });

  test("names a silent node, which may be newer than a survivor that was replaced long ago", async () => {
    loseDecommissions();
    const nodes = await lived({ sleepAfterMs: 0 });
    nodes.markDamaged("main/3");
    nodes.cluster.pass(3_000);
    await nodes.append(low, "l2");
    nodes.bootstrapRecords.set("main", { shards: 1, lastId: 4 });
    nodes.wipe("main", 1, 2);
    nodes.down.add("main/4");
    expect((await nodes.salvage()).text).toContain("Node 4 did not answer");
    nodes.down.clear();
    expect((await nodes.salvage()).logs).toEqual({ ...all, [low]: ["l0", "l1", "l2"] });
  });

  test("names a new shard whose only survivor is silent", async () => {
    const nodes = await lived({ sleepAfterMs: 0 });
    beginSplit(nodes);
    nodes.down.add("main~8/3");
    nodes.cluster.pass(2_000);
    nodes.wipe("main", 1, 2);
    nodes.wipe("main~8", 1, 3);
    nodes.down.delete("main~8/3");
    nodes.down.add("main~8/2");
    expect((await nodes.salvage()).text).toContain("The new shard 8 has no survivor that answers");
  });

  test("takes the newest last term, not the longest log", async () => {
    const nodes = await lived({ sleepAfterMs: 0 });
    nodes.down.add("main/1");
    for (let at = 0; at < 5; at += 1)
      nodes.cluster
        .node("main/1")
        .request({ kind: "command", command: createCommand(`lost${at}`) }, 100, false, () => {});
    nodes.cluster.pass(5_000);
    nodes.cluster.ask("main/2", { kind: "command", command: appendTo(low) });
    nodes.wipe("main", 2);
    nodes.down.clear();
    nodes.cluster.network.passes = () => false;
    const [stale = 0, newer = 0] = [1, 3].map((id) => nodes.cluster.node(`main/${id}`).status()?.lastIndex);
    expect(stale).toBeGreaterThan(newer);
    expect(await nodes.salvage()).toMatchObject({
      logs: { [low]: expect.toSatisfy(({ length }) => length === 3) },
      shards: [{ from: 3 }],
    });
  });

  test("goes on if the survivor restarts, or gets a trim and compacts", async () => {
    const nodes = await lived({ sleepAfterMs: 0 });
    nodes.cluster.compact("main/1");
    nodes.leaderless.add("main");
    const matches = (request: Request): boolean => request.kind === "salvage-summary";
    nodes.events.push({ when: "before", matches, happen: () => nodes.leaderless.clear() });
    nodes.inTheMiddle(() => {
      nodes.cluster.ask("main/1", { kind: "command", command: { kind: "trim", name: low, before: 1 } });
      nodes.cluster.compact("main/1");
      nodes.cluster.restart("main/1");
      nodes.cluster.network.passes = () => false;
    });
    expect(await nodes.salvage()).toMatchObject({
      logs: { ...all, [low]: ["l1"] },
      shards: [{ from: 1, gaps: [] }],
    });
  });

  test("by mistake harms nobody, and notices that a new leader may have replaced entries", async () => {
    const nodes = await lived();
    loseMajority(nodes);
    nodes.inTheMiddle(() => {
      nodes.down.delete("main/2");
      nodes.cluster.pass(5_000);
    });
    await expect(nodes.salvage()).rejects.toMatchObject({ fault: "other" });
    nodes.down.clear();
    await nodes.append(low, "l2");
  });

  test("waits for a silent node if no other has a log", async () => {
    const nodes = await lived();
    nodes.wipe("main", 1, 2);
    nodes.down.add("main/3");
    const { json } = await newIsolate(nodes).send("GET", "/v1/cluster/backup?salvage=true");
    expect(json.type).toContain("no-leader");
  });

  test.each([
    ["a damaged page", "page", wipedData, `may be missing or incomplete: ${high}.`],
    ["a missing page", "page", lostRow, `may be missing or incomplete: ${high}.`],
    ["a damaged row of the log", "log", wipedData, "on are unreadable"],
  ] as const)(
    "reports %s, and saves what follows it and all other logs",
    async (_, place, change, report) => {
      const nodes = await lived();
      await nodes.append(high, "rotten", "h2");
      nodes.cluster.pass(1_000);
      nodes.wipe("main", 1, 2);
      nodes.damage("main/3", "rotten", place, change);
      const { logs, text } = await nodes.salvage();
      // The fork only shares the record before the gap.
      expect(logs).toEqual({ ...all, [high]: ["h2"] });
      expect(text).toContain(report);
      expect(text).toContain(`${high} has a gap. Restored, it begins at record 2.`);
      expect(text).not.toContain(low);
    },
  );

  test.each([
    [
      "prefers a sound survivor to a damaged one with the same log",
      [1],
      { from: 3, losses: [] },
      ["h0", "rotten", "h2"],
    ],
    ["reads a node that knows that it is damaged", [1, 3], { from: 2, losses: [{ logs: [high] }] }, ["h2"]],
  ])("%s", async (_, lost, shard, records) => {
    const nodes = await lived();
    await nodes.append(high, "rotten", "h2");
    nodes.cluster.pass(1_000);
    nodes.wipe("main", ...lost);
    nodes.damage("main/2", "rotten", "page");
    nodes.markDamaged("main/2");
    expect(nodes.cluster.node("main/2").status()?.damage).toBeDefined();
    expect(await nodes.salvage()).toMatchObject({ logs: { [high]: records }, shards: [shard] });
  });

  test("reads a node whose last row is damaged, so that its store can't be opened, and writes nothing", async () => {
    const nodes = await lived({ sleepAfterMs: 0 });
    await nodes.append(high, "rotten");
    nodes.cluster.pass(1_000);
    nodes.wipe("main", 1, 2);
    nodes.damage("main/3", "rotten", "log");
    expect(nodes.cluster.node("main/3").status()?.lastIndex).toBe(0);
    const written = () => nodes.cluster.machine("main/3").database.sql.exec("SELECT total_changes()").one();
    const before = written();
    expect(await nodes.salvage()).toMatchObject({
      logs: all,
      shards: [{ losses: [{ cause: "damaged-log" }] }],
    });
    expect(written()).toEqual(before);
  });

  test.each([
    ["checkpoint", []],
    ["raft_metadata", []],
    ["wal_directory", [{ cause: "damaged-log" }]],
  ])("reads the pages although the table %s is damaged", async (table, losses) => {
    const nodes = await lived();
    nodes.wipe("main", 1, 2);
    nodes.cluster.compact("main/3");
    nodes.cluster.damage("main/3", `UPDATE ${table} SET data = x'00'`);
    nodes.cluster.restart("main/3");
    expect(await nodes.salvage()).toMatchObject({ logs: all, shards: [{ losses }] });
  });

  test.each([
    ["last batch", (log: LogId) => schema.batches(log).at(1), { [high]: [], [fork]: ["f1"] }],
    ["state", schema.incarnation, { [fork]: ["f1"] }],
    ["tail", schema.tail, all],
  ])("saves a fork's own records without its source's %s", async (_, keyOf, saved) => {
    const nodes = await lived();
    nodes.wipe("main", 1, 2);
    nodes.cluster.compact("main/3");
    const log = schema
      .names()
      .at(high)
      .get(storedMap(nodes.cluster.machine("main/3").database));
    nodes.cluster.damageRows("main/3", withKey(keyOf(log ?? toIndex(0)).key), wipedData);
    const { logs, shards } = await nodes.salvage();
    expect(logs).toEqual({ [low]: all[low], ...saved });
    expect(shards[0]?.losses[0]?.logs).toContain(high);
  });

  test("says if the survivor was receiving a snapshot, and does not apply its old log", async () => {
    const nodes = await lived();
    nodes.cluster.compact("main/3");
    await nodes.append(low, "only in the log");
    nodes.cluster.pass(1_000);
    nodes.wipe("main", 1, 2);
    const incoming = { baseIndex: toIndex(50), next: "z", consistentIndex: toIndex(60) };
    nodes.cluster
      .machine("main/3")
      .storage.write(persist({ snapshot: { kind: "progress", incoming, data: null } }));
    nodes.cluster.restart("main/3");
    expect(await nodes.salvage()).toMatchObject({
      logs: all,
      shards: [{ losses: [{ cause: "partial-snapshot" }] }],
    });
  });
});

describe("a salvage of archived records", () => {
  const texts = Array.from({ length: 12 }, (_, at) => `${at}`.padEnd(50, "."));

  async function archived(): Promise<ArchivingNodes> {
    const rule = { afterBytes: 1, afterAgeMs: null };
    const nodes = await lived({ archive: { ...options.archive, rule, segmentBytes: 200, blockBytes: 100 } });
    await nodes.append(low, ...texts);
    nodes.cluster.until(() => nodes.bucket.objects.size >= 3);
    nodes.cluster.pass(12_000);
    nodes.cluster.compact("main/3");
    return nodes;
  }

  test("has them all, and does not take an archive that is down for an empty one", async () => {
    const nodes = await archived();
    nodes.wipe("main", 1, 2);
    const matches = (request: Request): boolean => request.kind === "salvage-block";
    const setDown = (isDown: boolean) => () => Object.assign(nodes.bucket, { isDown });
    nodes.events.push(
      { when: "before", matches, happen: setDown(true) },
      { when: "after", matches, happen: setDown(false) },
    );
    expect((await nodes.salvage()).logs).toEqual({ ...all, [low]: ["l0", "l1", ...texts] });
  });

  test.each([[[]], [[1, 2]]])("names the log of a deleted object, with the lost nodes %j", async (lost) => {
    const nodes = await archived();
    nodes.wipe("main", ...lost);
    nodes.bucket.objects.delete([...nodes.bucket.objects.keys()][1] ?? "");
    const { logs, shards } = await nodes.salvage();
    const earliest = shards[0]?.gaps.find(({ log }) => log === low)?.earliest ?? 0;
    expect(earliest).toBeGreaterThan(2);
    expect(logs).toEqual({ ...all, [low]: texts.slice(earliest - 2) });
  });
});

describe("a salvage during a split", () => {
  const isInitialized = (nodes: ArchivingNodes, id: number): boolean =>
    nodes.cluster.node(`main~8/${id}`).status()?.phase === "started";
  const withNewRecords = { ...all, [high]: ["h0", "h1"] };

  /**
   * The new shard has acknowledged a record. Its node 3 is not initialized, so the old shard can't release
   * the split.
   */
  async function unreleased(): Promise<ArchivingNodes> {
    const nodes = await lived();
    beginSplit(nodes);
    nodes.down.add("main~8/3");
    nodes.cluster.until(() => isInitialized(nodes, 1) && isInitialized(nodes, 2));
    await nodes.append(high, "h1");
    expect(stepOf(nodes.cluster, "main/1")).toBe("bootstrapping");
    return nodes;
  }

  async function finished(): Promise<ArchivingNodes> {
    const nodes = await lived();
    splitShard(nodes);
    await nodes.append(high, "h1");
    nodes.cluster.pass(1_000);
    return nodes;
  }

  test("takes all logs from the old shard while the new one only copies", async () => {
    const nodes = await lived();
    nodes.down.add("main~8/3");
    nodes.cluster.ask("main/1", { kind: "split" });
    await nodes.append(high, "h1");
    expect(stepOf(nodes.cluster, "main/1")).toBe("copying");
    nodes.wipe("main", 1, 2);
    expect(await nodes.salvage()).toMatchObject({ logs: withNewRecords, shards: [{ from: 3 }] });
  });

  test("lets the newer shard win, although the old survivor knows only the plan", async () => {
    const nodes = await lived();
    nodes.cluster.ask("main/1", { kind: "split" });
    nodes.cluster.until(() => stepOf(nodes.cluster, "main/1") === "bootstrapping");
    nodes.down.add("main/3");
    nodes.cluster.until(() => isInitialized(nodes, 1) && isInitialized(nodes, 2));
    await nodes.append(high, "h1");
    nodes.wipe("main", 1, 2);
    nodes.down.clear();
    expect(stepOf(nodes.cluster, "main/3")).toBe("copying");
    expect(await nodes.salvage()).toMatchObject({
      logs: withNewRecords,
      shards: [{ from: 3 }, { from: "leader" }],
    });
  });

  test.each([
    ["before the release", unreleased],
    ["after the split", finished],
  ])("reads the new shard's survivor %s", async (_, begin) => {
    const nodes = await begin();
    nodes.wipe("main~8", 1, 3);
    expect(await nodes.salvage()).toMatchObject({
      logs: withNewRecords,
      shards: [{ from: "leader" }, { from: 2 }],
    });
  });

  test.each([
    ["a leader", []],
    ["only a survivor", [1, 2]],
  ])("takes the logs of a new shard without a survivor from the old one, which has %s", async (_, lost) => {
    const nodes = await unreleased();
    nodes.wipe("main~8", 1, 2, 3);
    nodes.wipe("main", ...lost);
    nodes.down.clear();
    const { logs, text } = await nodes.salvage();
    expect(logs).toEqual(all);
    expect(text).toContain(lost.length === 0 ? "new shard 8 has no survivor" : "only the lost nodes");
  });

  test("says that a released shard without a survivor is missing", async () => {
    const nodes = await finished();
    nodes.wipe("main~8", 1, 2, 3);
    const { logs, text } = await nodes.salvage();
    expect(logs).toEqual({ [low]: all[low] });
    expect(text).toContain("Shard 8: no node holds anything");
  });

  test("finds the new shard although no node of the first shard is left to name it", async () => {
    const nodes = await finished();
    nodes.wipe("main", 1, 2, 3);
    const { logs, shards } = await nodes.salvage();
    expect(logs).toEqual({ [high]: withNewRecords[high], [fork]: all[fork] });
    expect(shards).toMatchObject([{ from: "nobody" }, { shard: "8", from: "leader" }]);
  });
});

test("a backup of a healthy shard needs no leader of the first shard", async () => {
  const nodes = await lived();
  splitShard(nodes);
  nodes.wipe("main", 1, 2);
  const answer = await newIsolate(nodes).request("GET", "/v1/cluster/backup?shard=8", {});
  expect(answer.status).toBe(200);
  expect(await answer.text()).toContain("h0");
});
