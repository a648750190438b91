import { describe, expect, test } from "vitest";
import { Connection } from "../../../src/client/connection.ts";
import { download } from "../../../src/client/download-backup.ts";
import { contentsOf } from "../../../src/core/backup/contents.ts";
import { theEnd } from "../../../src/core/backup/restore-point.ts";
import { createCommand } from "../../../src/core/log/state.ts";
import { toIndex } from "../../../src/core/raft/types.ts";
import type { NodeOptions } from "../../../src/protocol/platform/node-options.ts";
import type { Request } from "../../../src/protocol/transport/requests.ts";
import { BackupFile } from "../../../src/tools/cli/backup/back-up.ts";
import { reportOn } from "../../../src/tools/cli/backup/salvage.ts";
import { sectionsIn } from "../../../src/tools/cli/backup/sections-in.ts";
import { options } from "../../node/leader.ts";
import { MemoryBucket } from "../../node/memory-bucket.ts";
import { stepOf } from "../../node/splitting.ts";
import { appendTo, persist } from "../../node/storage/fixture.ts";
import { beginSplit, loseMajority, newIsolate, splitShard } from "../../routing/running-nodes.ts";
import { ScriptedCluster } from "../../simulation/scripted/cluster.ts";
import { ScriptedNodes } from "../../simulation/scripted/nodes.ts";
import { clusterWith, dataOf, done, fileOf, nameIn, restore } from "./files.ts";

const [low, high] = [nameIn(0, "low"), nameIn(3, "high")];
/** A fork of `high` whose name belongs to the other half. */
const fork = nameIn(0, "fork");

/** Whole nodes with an archive, and what an operator does with them. Each request comes to a new isolate. */
class Scene extends ScriptedNodes {
  readonly bucket: MemoryBucket;

  constructor(others: Partial<NodeOptions> = {}, bucket = new MemoryBucket()) {
    super(
      new ScriptedCluster({ options: { sleepAfterMs: 200, trailingEntries: 2, ...others }, archive: bucket }),
    );
    this.bucket = bucket;
  }

  async append(name: string, ...texts: readonly string[]): Promise<void> {
    for (const data of texts) await done(newIsolate(this).appendRecords(name, { data }));
  }

  wipe(shard: string, ...ids: readonly number[]): void {
    for (const id of ids) this.cluster.wipe(`${shard}/${id}`);
  }

  /** Runs `happen` before the second page that a survivor gives. */
  inTheMiddle(happen: () => void): void {
    const matches = (request: Request): boolean => request.kind === "salvage" && request.after > 0;
    this.events.push({ when: "before", matches, happen });
  }

  /** Salvages in pages of three rows, and restores the file into a new cluster. */
  async salvage() {
    const ask = this.ask.bind(this);
    this.ask = (to, request, terms) =>
      ask(to, request.kind === "salvage" ? { ...request, countMax: 3 } : request, terms);
    const url = "http://timberline.localhost";
    const fetch = (to: string) => newIsolate(this).request("GET", to.slice(url.length), {});
    const path = fileOf();
    const file = await BackupFile.open(path, []);
    await download(new Connection({ url, fetch }), file, { salvage: true }).finally(() => file.close());
    const { facts, text } = await reportOn(path);
    const copy = await restore(clusterWith(2), [path]);
    const logs: Record<string, readonly string[]> = {};
    for (const { name } of (await copy.send("GET", "/v1/logs")).json.logs)
      logs[name] = await dataOf(copy, name);
    return { shards: facts.salvaged, text, logs, path };
  }

  /** Changes a column of the row that has this text. The node then starts again, and may find that. */
  damage(node: string, text: string, change = "data = x'00'"): void {
    this.cluster.damage(node, `UPDATE entries SET ${change} WHERE instr(data, CAST(? AS BLOB)) > 0`, text);
    this.cluster.restart(node);
  }
}

async function lived(others: Partial<NodeOptions> = {}): Promise<Scene> {
  const scene = new Scene(others);
  for (const name of [low, high]) await done(newIsolate(scene).send("PUT", `/v1/logs/${name}`));
  await scene.append(low, "l0", "l1");
  await scene.append(high, "h0");
  await done(newIsolate(scene).sendJson("PUT", `/v1/logs/${fork}`, { fork: { source: high } }));
  await scene.append(fork, "f1");
  scene.cluster.pass(1_000);
  return scene;
}

const all = { [low]: ["l0", "l1"], [high]: ["h0"], [fork]: ["h0", "f1"] };

describe("a salvage of one shard", () => {
  test("reads it as usual if it has a leader, and writes nothing", async () => {
    const scene = await lived();
    const { lastIndex } = scene.cluster.node("main/1").status() ?? {};
    expect(await scene.salvage()).toMatchObject({
      logs: all,
      shards: [{ from: "leader", index: lastIndex }],
      text: expect.stringContaining("none needed a salvage"),
    });
  });

  test("reads a restarted survivor to its last index, beyond what it knows to be committed", async () => {
    const scene = await lived({ sleepAfterMs: 0 });
    scene.wipe("main", 1, 2);
    scene.cluster.restart("main/3");
    const { commitIndex = 0, lastIndex = 0 } = scene.cluster.node("main/3").status() ?? {};
    expect(commitIndex).toBeLessThan(lastIndex);
    const { logs, text } = await scene.salvage();
    expect(logs).toEqual(all);
    expect(text).toMatch(
      /^Shard 0: read from node 3, .* only the lost nodes had are missing.* never acknowledged/,
    );
  });

  test("reads a damaged row of the newest log from another survivor", async () => {
    const scene = await lived({ sleepAfterMs: 0 });
    scene.down.add("main/2");
    await scene.append(low, "l2");
    scene.wipe("main", 3);
    scene.damage("main/1", "l1");
    scene.cluster.damage("main/1", "UPDATE node SET damage = 'found'");
    scene.cluster.restart("main/1");
    scene.down.clear();
    expect(await scene.salvage()).toMatchObject({
      logs: { ...all, [low]: ["l0", "l1", "l2"] },
      shards: [{ from: 1, losses: [], gaps: [] }],
    });
  });

  test("names a silent node, which may be newer than a survivor that was replaced long ago", async () => {
    const scene = await lived({ sleepAfterMs: 0 });
    scene.damage("main/3", "h0");
    scene.cluster.pass(3_000);
    await scene.append(low, "l2");
    scene.bootstrapRecords.set("main", { shards: 1, lastId: 4 });
    scene.wipe("main", 1, 2);
    scene.down.add("main/4");
    expect((await scene.salvage()).text).toContain("Node 4 did not answer");
    scene.down.clear();
    expect((await scene.salvage()).logs).toEqual({ ...all, [low]: ["l0", "l1", "l2"] });
  });

  test("names a new shard whose only survivor is silent", async () => {
    const scene = await lived({ sleepAfterMs: 0 });
    beginSplit(scene);
    scene.down.add("main~8/3");
    scene.cluster.pass(2_000);
    scene.wipe("main", 1, 2);
    scene.wipe("main~8", 1, 3);
    scene.down.delete("main~8/3");
    scene.down.add("main~8/2");
    expect((await scene.salvage()).text).toContain("The new shard 8 has no survivor that answers");
  });

  test("takes the newest last term, not the longest log", async () => {
    const scene = await lived({ sleepAfterMs: 0 });
    scene.down.add("main/1");
    for (let at = 0; at < 5; at += 1)
      scene.cluster
        .node("main/1")
        .request({ kind: "command", command: createCommand(`lost${at}`) }, 100, false, () => {});
    scene.cluster.pass(5_000);
    scene.cluster.ask("main/2", { kind: "command", command: appendTo(low) });
    scene.wipe("main", 2);
    scene.down.clear();
    scene.cluster.network.passes = () => false;
    const [stale = 0, newer = 0] = [1, 3].map((id) => scene.cluster.node(`main/${id}`).status()?.lastIndex);
    expect(stale).toBeGreaterThan(newer);
    expect(await scene.salvage()).toMatchObject({
      logs: { [low]: expect.toSatisfy(({ length }) => length === 3) },
      shards: [{ from: 3 }],
    });
  });

  test("goes on if the survivor restarts, or gets a trim and compacts", async () => {
    const scene = await lived({ sleepAfterMs: 0 });
    scene.leaderless.add("main");
    const matches = (request: Request): boolean => request.kind === "salvage";
    scene.events.push({ when: "before", matches, happen: () => scene.leaderless.clear() });
    scene.inTheMiddle(() => {
      scene.cluster.ask("main/1", { kind: "command", command: { kind: "trim", name: low, before: 1 } });
      scene.cluster.pass(11_000);
      scene.cluster.restart("main/1");
      scene.cluster.network.passes = () => false;
    });
    expect(await scene.salvage()).toMatchObject({
      logs: { ...all, [low]: ["l1"] },
      shards: [{ from: 1, gaps: [] }],
    });
  });

  test("by mistake harms nobody, and notices that a new leader may have replaced entries", async () => {
    const scene = await lived();
    loseMajority(scene);
    scene.inTheMiddle(() => {
      scene.down.delete("main/2");
      scene.cluster.pass(5_000);
    });
    await expect(scene.salvage()).rejects.toMatchObject({ fault: "other" });
    scene.down.clear();
    await scene.append(low, "l2");
  });

  test("waits for a silent node if no other has a log", async () => {
    const scene = await lived();
    scene.wipe("main", 1, 2);
    scene.down.add("main/3");
    const { json } = await newIsolate(scene).send("GET", "/v1/cluster/backup?salvage=true");
    expect(json.type).toContain("no-leader");
  });

  test("names a log with an unreadable row, and saves what follows that row and all other logs", async () => {
    const scene = await lived();
    await scene.append(high, "rotten", "h2");
    scene.wipe("main", 1, 2);
    scene.damage("main/3", "rotten");
    const { logs, text, shards, path } = await scene.salvage();
    expect(logs).toEqual({ ...all, [high]: ["h2"], [fork]: ["f1"] });
    expect(text).toContain(`${high} has an unreadable row`);
    expect(text).toContain(`${high} has a gap. Restored, it begins at record 2.`);
    expect(text).not.toContain(low);
    const before = await contentsOf(sectionsIn([path]), {
      ...theEnd,
      index: (shards[0]?.losses[0]?.at ?? 0) - 1,
    });
    expect(before.logs.find(({ name }) => name === high)).toMatchObject({ tail: 1, state: { earliest: 0 } });
  });

  test.each([
    [
      "prefers a sound survivor to a damaged one with the same log",
      [1],
      { from: 3, losses: [] },
      ["h0", "rotten", "h2"],
    ],
    ["reads a node that knows that it is damaged", [1, 3], { from: 2, losses: [{ log: high }] }, ["h2"]],
  ])("%s", async (_, lost, shard, records) => {
    const scene = await lived();
    await scene.append(high, "rotten", "h2");
    scene.cluster.pass(1_000);
    scene.wipe("main", ...lost);
    scene.damage("main/2", "rotten", "term = 77");
    expect(scene.cluster.node("main/2").status()?.damage).toBeDefined();
    expect(await scene.salvage()).toMatchObject({ logs: { [high]: records }, shards: [shard] });
  });

  test("names the log of a last row whose term is damaged", async () => {
    const scene = await lived();
    await scene.append(high, "rotten");
    scene.cluster.pass(1_000);
    scene.wipe("main", 1, 2);
    scene.damage("main/3", "rotten", "term = 77");
    expect(await scene.salvage()).toMatchObject({ logs: all, shards: [{ losses: [{ log: high }] }] });
  });

  test.each([
    ["the last batch of its source", "kind = 'append' AND count > 0", { [high]: [] }],
    ["the state of its source", "kind = 'create'", {}],
  ])("saves a fork's own records without %s", async (_, isRow, source) => {
    const scene = await lived();
    scene.wipe("main", 1, 2);
    const ofSource = `log = (SELECT log FROM entries WHERE name = '${high}')`;
    scene.cluster.damage(
      "main/3",
      `UPDATE entries SET checksum = checksum + 1 WHERE ${isRow} AND ${ofSource}`,
    );
    const { logs, text } = await scene.salvage();
    expect(logs).toEqual({ [low]: all[low], [fork]: ["f1"], ...source });
    expect(text).toContain(`${high} has an unreadable row`);
  });

  test("says if the survivor has only the beginning of a Raft snapshot", async () => {
    const scene = await lived();
    scene.wipe("main", 1, 2);
    const { storage } = scene.cluster.machine("main/3");
    const { lastIndex = 0, lastTerm: term = 0 } = storage.load() ?? {};
    const metadata = { index: toIndex(lastIndex + 5), term, readableIndex: toIndex(lastIndex + 9) };
    storage.write(persist({ snapshot: { metadata, rows: [] } }));
    scene.cluster.restart("main/3");
    expect(await scene.salvage()).toMatchObject({
      logs: all,
      shards: [{ losses: [{ cause: "partial-snapshot" }] }],
    });
  });
});

describe("a salvage of archived records", () => {
  const texts = Array.from({ length: 12 }, (_, at) => `${at}`.padEnd(50, "."));

  async function archived(): Promise<Scene> {
    const rule = { afterBytes: 1, afterAgeMs: null };
    const scene = await lived({ archive: { ...options.archive, rule, segmentBytes: 200, blockBytes: 100 } });
    await scene.append(low, ...texts);
    scene.cluster.until(() => scene.bucket.objects.size >= 3);
    scene.cluster.pass(12_000);
    return scene;
  }

  test("has them all, and does not take an archive that is down for an empty one", async () => {
    const scene = await archived();
    scene.wipe("main", 1, 2);
    const matches = (request: Request): boolean => request.kind === "salvage-block";
    const setDown = (isDown: boolean) => () => Object.assign(scene.bucket, { isDown });
    scene.events.push(
      { when: "before", matches, happen: setDown(true) },
      { when: "after", matches, happen: setDown(false) },
    );
    expect((await scene.salvage()).logs).toEqual({ ...all, [low]: ["l0", "l1", ...texts] });
  });

  test.each([[[]], [[1, 2]]])("names the log of a deleted object, with the lost nodes %j", async (lost) => {
    const scene = await archived();
    scene.wipe("main", ...lost);
    scene.bucket.objects.delete([...scene.bucket.objects.keys()][1] ?? "");
    const { logs, shards } = await scene.salvage();
    const earliest = shards[0]?.gaps.find(({ log }) => log === low)?.earliest ?? 0;
    expect(earliest).toBeGreaterThan(2);
    expect(logs).toEqual({ ...all, [low]: texts.slice(earliest - 2) });
  });
});

describe("a salvage during a split", () => {
  const isInitialized = (scene: Scene, id: number): boolean =>
    scene.cluster.node(`main~8/${id}`).status()?.phase === "started";
  const withNewRecords = { ...all, [high]: ["h0", "h1"] };

  /**
   * The new shard has acknowledged a record. Its node 3 is not initialized, so the old shard can't release
   * the split.
   */
  async function unreleased(): Promise<Scene> {
    const scene = await lived();
    beginSplit(scene);
    scene.down.add("main~8/3");
    scene.cluster.until(() => isInitialized(scene, 1) && isInitialized(scene, 2));
    await scene.append(high, "h1");
    expect(stepOf(scene.cluster, "main/1")).toBe("bootstrapping");
    return scene;
  }

  async function finished(): Promise<Scene> {
    const scene = await lived();
    splitShard(scene);
    await scene.append(high, "h1");
    scene.cluster.pass(1_000);
    return scene;
  }

  test("takes all logs from the old shard while the new one only copies", async () => {
    const scene = await lived();
    scene.down.add("main~8/3");
    scene.cluster.ask("main/1", { kind: "split" });
    await scene.append(high, "h1");
    expect(stepOf(scene.cluster, "main/1")).toBe("copying");
    scene.wipe("main", 1, 2);
    expect(await scene.salvage()).toMatchObject({ logs: withNewRecords, shards: [{ from: 3 }] });
  });

  test("lets the newer shard win, although the old survivor knows only the plan", async () => {
    const scene = await lived();
    scene.cluster.ask("main/1", { kind: "split" });
    scene.cluster.until(() => stepOf(scene.cluster, "main/1") === "bootstrapping");
    scene.down.add("main/3");
    scene.cluster.until(() => isInitialized(scene, 1) && isInitialized(scene, 2));
    await scene.append(high, "h1");
    scene.wipe("main", 1, 2);
    scene.down.clear();
    expect(stepOf(scene.cluster, "main/3")).toBe("copying");
    expect(await scene.salvage()).toMatchObject({
      logs: withNewRecords,
      shards: [{ from: 3 }, { from: "leader" }],
    });
  });

  test.each([
    ["before the release", unreleased],
    ["after the split", finished],
  ])("reads the new shard's survivor %s", async (_, begin) => {
    const scene = await begin();
    scene.wipe("main~8", 1, 3);
    expect(await scene.salvage()).toMatchObject({
      logs: withNewRecords,
      shards: [{ from: "leader" }, { from: 2 }],
    });
  });

  test.each([
    ["a leader", []],
    ["only a survivor", [1, 2]],
  ])("takes the logs of a new shard without a survivor from the old one, which has %s", async (_, lost) => {
    const scene = await unreleased();
    scene.wipe("main~8", 1, 2, 3);
    scene.wipe("main", ...lost);
    scene.down.clear();
    const { logs, text } = await scene.salvage();
    expect(logs).toEqual(all);
    expect(text).toContain(lost.length === 0 ? "new shard 8 has no survivor" : "only the lost nodes");
  });

  test("says that a released shard without a survivor is missing", async () => {
    const scene = await finished();
    scene.wipe("main~8", 1, 2, 3);
    const { logs, text } = await scene.salvage();
    expect(logs).toEqual({ [low]: all[low] });
    expect(text).toContain("Shard 8: no node holds anything");
  });

  test("finds the new shard although no node of the first shard is left to name it", async () => {
    const scene = await finished();
    scene.wipe("main", 1, 2, 3);
    const { logs, shards } = await scene.salvage();
    expect(logs).toEqual({ [high]: withNewRecords[high], [fork]: all[fork] });
    expect(shards).toMatchObject([{ from: "nobody" }, { shard: "8", from: "leader" }]);
  });
});

test("a backup of a healthy shard needs no leader of the first shard", async () => {
  const scene = await lived();
  splitShard(scene);
  scene.wipe("main", 1, 2);
  const answer = await newIsolate(scene).request("GET", "/v1/cluster/backup?shard=8", {});
  expect(answer.status).toBe(200);
  expect(await answer.text()).toContain("h0");
});
