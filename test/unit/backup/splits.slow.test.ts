import { describe, expect, test } from "vitest";
import { pack } from "../../../src/base/packed.ts";
import { readBackup } from "../../../src/handlers/backup/read-backup.ts";
import { shardNameAt, slotOf } from "../../../src/log/slot.ts";
import { createCommand } from "../../../src/log/state.ts";
import type { RestoreCommand } from "../../../src/log/types.ts";
import type { Request } from "../../../src/protocol/transport/requests.ts";
import { readFileSections } from "../../../src/tools/cli/backup/sections-in.ts";
import { eagerStore } from "../../simulation/scripted/world.ts";
import {
  backedUp,
  clusterWith,
  dataOf,
  done,
  nameIn,
  restore,
  resumed,
  stepsIn,
} from "../../support/backup/files.ts";
import { appendTo } from "../../support/node/database/fixture.ts";
import { MemoryBucket } from "../../support/node/memory-bucket.ts";
import { stepOf } from "../../support/node/splitting.ts";
import { newIsolate, runningNodes } from "../../support/routing/running-nodes.ts";
import type { Harness } from "../../support/worker/api/harness.ts";

const [low, middle, high] = [nameIn(0, "low"), nameIn(1, "middle"), nameIn(3, "high")];
/** Forks whose names belong to the other half. The last name had a plain log before. */
const [ofHigh, ofLow, reused] = [nameIn(0, "fork"), nameIn(2, "fork"), nameIn(0, "reused")];
const names = [low, middle, high, ofHigh, ofLow, reused];

/** The API of a new cluster, in whose backups a part has about three keys. */
function withSmallPages(archive = new MemoryBucket()): Harness {
  const nodes = runningNodes({ options: { requestsMax: 1_000, store: eagerStore }, archive });
  const ask = nodes.ask.bind(nodes);
  nodes.ask = (to, request, options) => {
    const isPage = request.kind === "query" && request.query.kind === "backup";
    return ask(to, isPage ? { ...request, query: { ...request.query, bytesMax: 300 } } : request, options);
  };
  return newIsolate(nodes);
}

/** Splits a shard, until both halves have deleted the logs of the other. No isolate hears of it. */
function split({ cluster }: Harness, shard = "main"): void {
  const answer = cluster.ask(`${shard}/1`, { kind: "split" });
  if (answer.kind !== "split") throw new Error(`${shard} did not split: ${JSON.stringify(answer)}`);
  cluster.until(() => stepOf(cluster, `${shard}/1`) === undefined);
  // The new shard is initialized asleep.
  const newLeader = `${shardNameAt("main", answer.at)}/1`;
  cluster.ask(newLeader, { kind: "read-index" });
  cluster.until(() => stepOf(cluster, newLeader) === undefined);
}

async function lived(): Promise<Harness> {
  const api = withSmallPages();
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
  return api;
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

async function expectWhole(api: Harness, file: string, shards: readonly string[]): Promise<void> {
  const contents = await readBackup(readFileSections(file));
  expect(contents.shards.map(({ head }) => head.shard)).toEqual(shards);
  expect(contents.logs.map(({ name }) => name).sort()).toEqual(names.toSorted());
  expect(await seen(await restore(clusterWith(1), file))).toEqual(await seen(api));
}

function nameAt(slot: number): string {
  for (let at = 0; ; at += 1) if (slotOf(`edge${at}`) === slot) return `edge${at}`;
}

const kindOf = (request: Request): string => (request.kind === "query" ? request.query.kind : request.kind);

/** Runs `interrupt` once, before the request of this kind that has this number, from 1. */
function ahead({ nodes }: Harness, kind: string, number: number, interrupt: () => void): void {
  let count = 0;
  const matches = (request: Request): boolean => kindOf(request) === kind && ++count === number;
  nodes.events.push({ when: "before", matches, happen: interrupt });
}

describe("a backup", () => {
  test("after splits has each log once, from its own shard, and the limits of the first shard", async () => {
    const api = await lived();
    split(api);
    split(api);
    await done(api.appendRecords(high, { data: "after" }));
    api.cluster.ask("main/1", {
      kind: "command",
      command: { kind: "metadata", name: "_tenants", key: "t", value: null, expectedVersion: null },
    });
    const file = await backedUp(api);
    await expectWhole(api, file, ["main", "main~4", "main~8"]);
    expect(await dataOf(await restore(clusterWith(1), file, ofHigh), "copy")).toEqual([high, ofHigh]);
    const { logs, limits } = await readBackup(readFileSections(file));
    expect(logs.find(({ name }) => name === high)).toMatchObject({
      shard: "main~8",
      tail: 2,
      deleted: false,
    });
    expect(limits).toEqual([]);
  });

  test("has the logs on both sides of a border that a cancelled split has shifted", async () => {
    const api = withSmallPages();
    const sides = [nameAt(0x8000), nameAt(0x8001)];
    for (const name of sides) await done(api.send("PUT", `/v1/logs/${name}`));
    api.cluster.ask("main/1", { kind: "split" });
    api.cluster.ask("main/1", { kind: "split", cancel: 0x8000 });
    split(api);
    for (const name of sides) await done(api.appendRecords(name, { data: name }));
    const file = await backedUp(api);
    const { logs } = await readBackup(readFileSections(file));
    expect(logs.map(({ shard }) => shard)).toEqual(["main", "main~8001"]);
    const restored = await restore(clusterWith(2), file);
    for (const name of sides) expect(await dataOf(restored, name)).toEqual([name]);
  });

  test("follows a split between two of its pages", async () => {
    const api = await lived();
    ahead(api, "backup", 4, () => split(api));
    await expectWhole(api, await backedUp(api), ["main", "main~8"]);
  });

  test("that was cut off goes on after a split", async () => {
    const api = await lived();
    const begun = await backedUp(api);
    split(api);
    await done(api.appendRecords(ofHigh, { data: "after" }));
    const file = await resumed(api, begun);
    await expectWhole(api, file, ["main", "main~8"]);
  });

  test("continues each round in the shards that it had, and has new shards whole", async () => {
    const api = await lived();
    let file = await backedUp(api);
    for (const shard of ["main", "main", "main~8"]) {
      split(api, shard);
      for (const name of [middle, high, ofLow]) await done(api.appendRecords(name, { data: shard }));
      file = await resumed(api, file);
    }
    await expectWhole(api, file, ["main", "main~4", "main~8", "main~c"]);
  });

  test("does not bring back an old log whose name now has a fork in the other half", async () => {
    const api = await lived();
    const monday = await backedUp(api);
    await done(api.send("DELETE", `/v1/logs/${middle}`));
    await done(api.sendJson("PUT", `/v1/logs/${middle}`, { fork: { source: high } }));
    // The first shard's clock was ahead, so the times of the two incarnations can't tell which is newer.
    split(api);
    for (const id of [1, 2, 3]) api.cluster.machine(`main~8/${id}`).jumpClock(-900_000);
    await done(api.send("DELETE", `/v1/logs/${middle}`));
    const { logs } = await readBackup(readFileSections(await resumed(api, monday)));
    expect(logs.filter(({ name }) => name === middle)).toMatchObject([{ shard: "main~8", deleted: true }]);
  });

  /** A cluster in which `high` has twelve records, most of them in the archive. */
  function archived(bucket: MemoryBucket): Harness {
    const api = withSmallPages(bucket);
    const command = createCommand(high);
    const settings = { ...command.settings, archive: { afterBytes: 1, afterAgeMs: null } };
    api.cluster.ask("main/1", { kind: "command", command: { ...command, settings } });
    for (let at = 0; at < 12; at += 1) {
      api.cluster.ask("main/1", { kind: "command", command: appendTo(high, { bytes: 60 }) });
      api.cluster.pass(100);
    }
    expect(bucket.objects.size).toBeGreaterThan(1);
    return api;
  }

  test("reads no segment of a log that has moved, even if the split comes after the segment's key was read", async () => {
    const bucket = new MemoryBucket();
    const api = archived(bucket);
    ahead(api, "archived", 1, () => {
      split(api);
      api.cluster.ask("main~8/1", { kind: "command", command: { kind: "delete", name: high } });
      bucket.objects.clear();
    });
    const { logs } = await readBackup(readFileSections(await backedUp(api)));
    expect(logs).toMatchObject([{ name: high, shard: "main~8", deleted: true }]);
  });

  test("does not take along the slot that a log stores", async () => {
    const api = await lived();
    split(api);
    await done(api.send("DELETE", `/v1/logs/${ofHigh}`));
    await done(api.send("PUT", `/v1/logs/${ofHigh}`));
    const stateIn = async (file: string) =>
      (await readBackup(readFileSections(file))).logs.find(({ name }) => name === ofHigh);
    const file = await backedUp(api);
    expect(await stateIn(file)).toMatchObject({ shard: "main~8", state: { slot: slotOf(high) } });
    const copy = await stateIn(await backedUp(await restore(clusterWith(2), file)));
    expect([copy?.shard, copy?.state.slot]).toEqual(["main", undefined]);
  });
});

describe("a restore", () => {
  const send = (api: Harness, steps: readonly object[]) =>
    api.send("POST", "/v1/cluster/restore", { body: new Uint8Array(pack(steps)) });

  test("follows splits that come between its calls", async () => {
    const original = await lived();
    const steps: RestoreCommand[] = [];
    for await (const step of await stepsIn(await backedUp(original))) steps.push(step);
    const expected = await seen(original);
    for (const number of [1, 3]) {
      const copy = withSmallPages();
      split(copy);
      await done(copy.send("GET", "/v1/logs"));
      ahead(copy, "commands", number, () => {
        for (const shard of ["main", "main~8"]) split(copy, shard);
      });
      expect((await send(copy, steps)).status).toBe(204);
      expect(copy.cluster.node("main~c/1").identity).not.toBeNull();
      expect(await seen(copy)).toEqual(expected);
    }
  });

  test("begins no log at the slot of another log's alias", async () => {
    const api = withSmallPages();
    const begin = (name: string, sourceName?: string) => {
      const fork = sourceName === undefined ? null : { sourceName, anchor: 0, subOffset: 0 };
      const step = { kind: "begin", start: 0, beyond: 0, createdAt: 1, contentType: null, fork };
      return { kind: "restore", name, from: "file", step };
    };
    split(api);
    await done(send(api, [begin(low), begin(ofLow, low)]));
    split(api);
    await done(send(api, [{ ...begin(ofLow), step: { kind: "skip", to: 5 } }, begin(middle)]));
    expect((await api.sibling().send("GET", `/v1/logs/${middle}`)).status).toBe(200);
  });
});
