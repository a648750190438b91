import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { contentsOf } from "../../../src/core/backup/contents.ts";
import { frame, framesOf } from "../../../src/core/backup/frames.ts";
import { theEnd } from "../../../src/core/backup/restore-point.ts";
import { pack } from "../../../src/core/log/packed.ts";
import { slotOf } from "../../../src/core/log/slot.ts";
import { createCommand } from "../../../src/core/log/state.ts";
import type { RestoreCommand } from "../../../src/core/log/types.ts";
import type { Request } from "../../../src/protocol/transport/requests.ts";
import { sectionsIn, shardsInFile } from "../../../src/tools/cli/backup/sections-in.ts";
import { appendTo } from "../../node/storage/fixture.ts";
import type { Harness } from "../../worker/api/harness.ts";
import { backedUp, clusterWith, dataOf, done, fileOf, nameIn, restore, stepsIn } from "./files.ts";
import { inPieces } from "./rounds.ts";
import { Splitting } from "./splitting.ts";

const [low, middle, high] = [nameIn(0, "low"), nameIn(1, "middle"), nameIn(3, "high")];
/** Forks whose names belong to the other half. The last name had a plain log before. */
const [ofHigh, ofLow, reused] = [nameIn(0, "fork"), nameIn(2, "fork"), nameIn(0, "reused")];
const names = [low, middle, high, ofHigh, ofLow, reused];

async function lived(): Promise<Splitting> {
  const cluster = new Splitting();
  const { api } = cluster;
  const make = async (name: string, source?: string): Promise<void> => {
    await done(api.sendJson("PUT", `/v1/logs/${name}`, source === undefined ? {} : { fork: { source } }));
    await done(api.appendRecords(name, { data: name }));
  };
  for (const name of [reused, low, middle, high]) await make(name);
  await make(ofHigh, high);
  await make(ofLow, low);
  await done(api.send("DELETE", `/v1/logs/${reused}`));
  await make(reused, high);
  await done(api.sendJson("PUT", `/v1/logs/${high}/consumers/reader`, { position: 1 }));
  await done(api.sendJson("PUT", "/v1/cluster/tenants/t/limits", { logs: 7 }));
  return cluster;
}

/** What clients see of the logs. */
async function seen(api: Harness): Promise<unknown> {
  const all = [];
  for (const name of names) {
    const { status, json: log } = await api.sibling().send("GET", `/v1/logs/${name}`);
    const { json: consumer } = await api.send("GET", `/v1/logs/${name}/consumers/reader`);
    all.push([name, status, log.fork, consumer.position, (await api.read(name)).json.records]);
  }
  return all;
}

async function expectWhole(api: Harness, files: readonly string[], shards: readonly string[]): Promise<void> {
  const contents = await contentsOf(sectionsIn(files), theEnd);
  expect(contents.shards.map(({ head }) => head.shard)).toEqual(shards);
  expect(contents.logs.map(({ name }) => name).sort()).toEqual(names.toSorted());
  expect(await seen(await restore(clusterWith(1), files))).toEqual(await seen(api));
}

function nameAt(slot: number): string {
  for (let at = 0; ; at += 1) if (slotOf(`edge${at}`) === slot) return `edge${at}`;
}

const kindOf = (request: Request): string => (request.kind === "query" ? request.query.kind : request.kind);

/** Runs `interrupt` once, before the request of this kind that has this number, from 1. */
function ahead(cluster: Splitting, kind: string, number: number, interrupt: () => void): void {
  let count = 0;
  cluster.before = (request) => {
    if (kindOf(request) === kind && ++count === number) interrupt();
  };
}

describe("a backup", () => {
  test("after splits has each log once, from its own shard, and the limits of the first shard", async () => {
    const cluster = await lived();
    const { api } = cluster;
    cluster.split();
    cluster.split();
    const { json: appended } = await api.appendRecords(high, { data: "after" });
    await done(api.appendRecords(high, { data: "last" }));
    cluster.ask("main/1", {
      kind: "command",
      command: { kind: "metadata", name: "_tenants", key: "t", value: null, expectedVersion: null },
    });
    const file = await backedUp(api);
    await expectWhole(api, [file], ["main", "main~4", "main~8"]);
    expect(await dataOf(await restore(clusterWith(1), [file], ofHigh), "copy")).toEqual([high, ofHigh]);
    const { logs, limits } = await contentsOf(sectionsIn([file]), { ...theEnd, index: appended.index });
    expect(logs.find(({ name }) => name === high)).toMatchObject({
      shard: "main~8",
      tail: 2,
      deleted: false,
    });
    expect(limits).toEqual([]);
  });

  test("has the logs on both sides of a border that a cancelled split has shifted", async () => {
    const cluster = new Splitting();
    const sides = [nameAt(0x8000), nameAt(0x8001)];
    for (const name of sides) await done(cluster.api.send("PUT", `/v1/logs/${name}`));
    cluster.ask("main/1", { kind: "split" });
    cluster.ask("main/1", { kind: "split", cancel: 0x8000 });
    cluster.split();
    for (const name of sides) await done(cluster.api.appendRecords(name, { data: name }));
    const files = [await backedUp(cluster.api)];
    const { logs } = await contentsOf(sectionsIn(files), theEnd);
    expect(logs.map(({ shard }) => shard)).toEqual(["main", "main~8001"]);
    const restored = await restore(clusterWith(2), files);
    for (const name of sides) expect(await dataOf(restored, name)).toEqual([name]);
  });

  test("follows a split between two of its pages", async () => {
    const cluster = await lived();
    ahead(cluster, "rows", 4, () => cluster.split());
    await expectWhole(cluster.api, [await backedUp(cluster.api)], ["main", "main~8"]);
  });

  test("that was cut off goes on after a split", async () => {
    const cluster = await lived();
    const sections: Uint8Array[] = [];
    for await (const payload of framesOf(inPieces([readFileSync(await backedUp(cluster.api))])))
      sections.push(frame(payload));
    cluster.split();
    await done(cluster.api.appendRecords(ofHigh, { data: "after" }));
    const file = await backedUp(cluster.api, [], fileOf(Buffer.concat(sections.slice(0, -1))));
    await expectWhole(cluster.api, [file], ["main", "main~8"]);
  });

  test("goes on from an earlier one in the shards that it had, and has new shards whole", async () => {
    const cluster = await lived();
    const files = [await backedUp(cluster.api)];
    for (const shard of ["main", "main", "main~8"]) {
      cluster.split(shard);
      for (const name of [middle, high, ofLow]) await done(cluster.api.appendRecords(name, { data: shard }));
      files.push(await backedUp(cluster.api, await shardsInFile(files.at(-1) ?? "")));
    }
    await expectWhole(cluster.api, files, ["main", "main~4", "main~8", "main~c"]);
  });

  test("does not bring back an old log whose name now has a fork in the other half", async () => {
    const cluster = await lived();
    const { api } = cluster;
    const monday = await backedUp(api);
    await done(api.send("DELETE", `/v1/logs/${middle}`));
    await done(api.sendJson("PUT", `/v1/logs/${middle}`, { fork: { source: high } }));
    // The first shard's clock was ahead, so the times of the two incarnations can't tell which is newer.
    cluster.split();
    for (const id of [1, 2, 3]) cluster.cluster.machine(`main~8/${id}`).jumpClock(-900_000);
    await done(api.send("DELETE", `/v1/logs/${middle}`));
    const { logs } = await contentsOf(
      sectionsIn([monday, await backedUp(api, await shardsInFile(monday))]),
      theEnd,
    );
    expect(logs.filter(({ name }) => name === middle)).toMatchObject([{ shard: "main~8", deleted: true }]);
  });

  /** A cluster in which `high` has twelve records, most of them in the archive. */
  function archived(): Splitting {
    const cluster = new Splitting();
    const command = createCommand(high);
    const settings = { ...command.settings, archive: { afterBytes: 1, afterAgeMs: null } };
    cluster.ask("main/1", { kind: "command", command: { ...command, settings } });
    for (let at = 0; at < 12; at += 1) {
      cluster.ask("main/1", { kind: "command", command: appendTo(high, { bytes: 60 }) });
      cluster.cluster.pass(100);
    }
    expect(cluster.bucket.objects.size).toBeGreaterThan(1);
    return cluster;
  }

  test("reads no segment of a log that has moved, even if the split comes after the segment's row was read", async () => {
    const cluster = archived();
    ahead(cluster, "archived", 1, () => {
      cluster.split();
      cluster.ask("main~8/1", { kind: "command", command: { kind: "delete", name: high } });
      cluster.bucket.objects.clear();
    });
    const { logs } = await contentsOf(sectionsIn([await backedUp(cluster.api)]), theEnd);
    expect(logs).toMatchObject([{ name: high, shard: "main~8", deleted: true }]);
  });

  test("does not take along the slot that a log stores", async () => {
    const cluster = await lived();
    cluster.split();
    await done(cluster.api.send("DELETE", `/v1/logs/${ofHigh}`));
    await done(cluster.api.send("PUT", `/v1/logs/${ofHigh}`));
    const stateIn = async (file: string) =>
      (await contentsOf(sectionsIn([file]), theEnd)).logs.find(({ name }) => name === ofHigh);
    const file = await backedUp(cluster.api);
    expect(await stateIn(file)).toMatchObject({ shard: "main~8", state: { slot: slotOf(high) } });
    const copy = await stateIn(await backedUp(await restore(clusterWith(2), [file])));
    expect([copy?.shard, copy?.state.slot]).toEqual(["main", undefined]);
  });
});

describe("a restore", () => {
  const send = (api: Harness, steps: readonly object[]) =>
    api.send("POST", "/v1/cluster/restore", { body: new Uint8Array(pack(steps)) });

  test("follows splits that come between its calls", async () => {
    const { api: original } = await lived();
    const steps: RestoreCommand[] = [];
    for await (const step of await stepsIn([await backedUp(original)])) steps.push(step);
    const expected = await seen(original);
    for (const number of [1, 3]) {
      const copy = new Splitting();
      copy.split();
      await done(copy.api.send("GET", "/v1/logs"));
      ahead(copy, "commands", number, () => {
        for (const shard of ["main", "main~8"]) copy.split(shard);
      });
      expect((await send(copy.api, steps)).status).toBe(204);
      expect(copy.cluster.node("main~c/1").identity).not.toBeNull();
      expect(await seen(copy.api)).toEqual(expected);
    }
  });

  test("begins no log at the slot of another log's alias", async () => {
    const cluster = new Splitting();
    const { api } = cluster;
    const begin = (name: string, sourceName?: string) => {
      const fork = sourceName === undefined ? null : { sourceName, anchor: 0, subOffset: 0 };
      const step = { kind: "begin", start: 0, beyond: 0, createdAt: 1, contentType: null, fork };
      return { kind: "restore", name, from: "file", step };
    };
    cluster.split();
    await done(send(api, [begin(low), begin(ofLow, low)]));
    cluster.split();
    await done(send(api, [{ ...begin(ofLow), step: { kind: "skip", to: 5 } }, begin(middle)]));
    expect((await api.sibling().send("GET", `/v1/logs/${middle}`)).status).toBe(200);
  });
});
