import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { pack } from "../../../src/base/packed.ts";
import { readBackup } from "../../../src/handlers/backup/read-backup.ts";
import { createCommand } from "../../../src/log/state.ts";
import { readFileSections } from "../../../src/tools/cli/backup/sections-in.ts";
import {
  backedUp,
  clusterWith,
  dataOf,
  done,
  fileOf,
  framesIn,
  nameIn,
  restore,
  resumed,
} from "../../support/backup/files.ts";
import { deep, fileOfShards, fileWithHiddenLog, fillsOf, gone } from "../../support/backup/shard-files.ts";
import { SmallShard } from "../../support/backup/small-shard.ts";
import { run } from "../../support/log/state-machine/machine.ts";
import { appendTo, forkOf } from "../../support/node/database/fixture.ts";
import { type Harness, problem } from "../../support/worker/api/harness.ts";

const [a, b] = [nameIn(0, "a"), nameIn(1, "b")];
/** The key of the first fork's alias looks like that of a consumer. */
const [fork, deeper, orphan] = [nameIn(3, "c:"), nameIn(0, "deeper"), nameIn(1, "orphan")];
/** A plain log under the name of a deleted fork. */
const reused = nameIn(2, "reused");
const names = [a, b, gone, fork, deeper, orphan, reused];

async function lived(shards: number): Promise<Harness> {
  const api = clusterWith(shards);
  const make = async (name: string, source?: string): Promise<void> => {
    await done(api.sendJson("PUT", `/v1/logs/${name}`, source === undefined ? {} : { fork: { source } }));
    for (const at of [1, 2]) await done(api.appendRecords(name, { data: `${name} ${at}` }));
  };
  for (const name of [a, b, gone]) await make(name);
  await make(fork, b);
  await make(deeper, fork);
  await make(orphan, gone);
  await make(reused, a);
  for (const name of [gone, reused]) await done(api.send("DELETE", `/v1/logs/${name}`));
  await make(reused);
  await done(api.appendRecords(b, { data: "after the fork" }));
  for (const name of [a, fork])
    await done(api.sendJson("PUT", `/v1/logs/${name}/consumers/reader`, { position: 1 }));
  await done(api.sendJson("PUT", "/v1/cluster/tenants/c:/limits", { logs: 7 }));
  return api;
}

/** What clients see of the logs. */
async function seen(api: Harness): Promise<unknown> {
  const all = names.map(async (name) => {
    const { status, json: log } = await api.sibling().send("GET", `/v1/logs/${name}`);
    const { json: consumer } = await api.send("GET", `/v1/logs/${name}/consumers/reader`);
    return [name, status, log.fork, consumer.position, (await api.read(name)).json.records];
  });
  return Promise.all(all);
}

test.each([
  [4, 1],
  [1, 4],
  [4, 2],
  [2, 16],
])("a backup of %i shards is restored into %i, and twice as once", async (from, to) => {
  const original = await lived(from);
  const file = await backedUp(original);
  const contents = await readBackup(readFileSections(file));
  expect(contents.shards).toHaveLength(from);
  expect(contents.logs.map(({ name }) => name).sort()).toEqual(names.toSorted());
  expect(contents.limits).toMatchObject([["c:", { logs: 7 }]]);
  const copy = clusterWith(to);
  for (let time = 0; time < 2; time += 1)
    expect(await seen(await restore(copy, file))).toEqual(await seen(original));
  await done(copy.sibling().appendRecords(deeper, { data: "new" }));
  expect(await dataOf(copy, deeper)).toHaveLength(7);
});

test("one log comes from its own shard, though logs of other shards have the same ids", async () => {
  const original = await lived(4);
  const file = await backedUp(original);
  for (const name of [a, b, deeper, orphan])
    expect(await dataOf(await restore(clusterWith(2), file, name), "copy")).toEqual(
      await dataOf(original, name),
    );
});

test("archived records come from the archive of their own shard", async () => {
  const archives = [a, gone].map((name, shard) => {
    const archive = new SmallShard();
    const appends = [0, 1, 2, 3, 4, 5].map((at) => appendTo(name, { fill: 10 * shard + at }));
    run(archive, [createCommand(name), ...appends, forkOf(name, `${name}-fork`, 3)]);
    for (let segment = 0; segment <= shard; segment += 1) archive.take(name, 2_000);
    archive.compact();
    return archive;
  });
  const file = await fileOfShards(archives);
  const { logs } = await readBackup(readFileSections(file));
  expect(logs.filter(({ state }) => state.archived > state.start)).toHaveLength(2);
  const copy = await restore(clusterWith(4), file);
  expect(await fillsOf(copy, a)).toEqual([0, 1, 2, 3, 4, 5]);
  expect(await fillsOf(copy, gone)).toEqual([10, 11, 12, 13, 14, 15]);
  expect(await fillsOf(copy, `${gone}-fork`)).toEqual([10, 11, 12]);
  expect(await fillsOf(await restore(copy, file, `${gone}-fork`), "copy")).toEqual([10, 11, 12]);
});

test.each([
  ["newer", [2_000, 1_000]],
  ["older", [1_000, 2_000]],
])("of two logs with one name, the one in the name's own shard keeps it if it is %s", async (_, times) => {
  const archives = times.map((now, shard) => {
    const machine = new SmallShard();
    const made = shard === 0 ? [createCommand(a)] : [createCommand(gone), forkOf(gone, a)];
    run(machine, made, { now });
    return machine;
  });
  const { logs } = await readBackup(readFileSections(await fileOfShards(archives)));
  expect(logs.filter(({ name }) => name === a)).toMatchObject([{ shard: "main" }]);
});

test("of forks with one name in other shards than the name's, the newest keeps it", async () => {
  const archives = [0, 1_000, 3_000, 2_000].map((now, shard) => {
    const [machine, source] = [new SmallShard(), nameIn(shard, "source")];
    run(machine, [createCommand(source), ...(shard === 0 ? [] : [forkOf(source, a)])], { now });
    return machine;
  });
  const { logs } = await readBackup(readFileSections(await fileOfShards(archives)));
  expect(logs.filter(({ name }) => name === a)).toMatchObject([{ shard: "main~8" }]);
});

test("of two logs with one name, one that was deleted later does not keep the other from being restored", async () => {
  const [home, other] = [new SmallShard(), new SmallShard()];
  run(other, [createCommand(gone), forkOf(gone, a)], { now: 1_000 });
  run(home, [createCommand(a)], { now: 2_000 });
  run(other, [{ kind: "delete", name: a }], { now: 3_000 });
  const file = await fileOfShards([home, other]);
  const { logs } = await readBackup(readFileSections(file));
  expect(logs.filter(({ name }) => name === a)).toMatchObject([{ shard: "main", deleted: false }]);
});

describe("a log that another log of its name hides", () => {
  test("still gives its records to its forks, although it is deleted", async () => {
    const copy = await restore(clusterWith(4), await fileWithHiddenLog(a, [{ kind: "delete", name: a }]));
    expect([await fillsOf(copy, a), await fillsOf(copy, deep)]).toEqual([[3], [1, 2]]);
    expect((await copy.send("GET", "/v1/logs")).json.logs).toHaveLength(3);
  });

  test.each([
    ["short", a],
    ["long", `${`${a}~`.padEnd(199, "x")}/${"y".repeat(55)}`],
  ])("is restored under a second name if its name is %s", async (_, name) => {
    const copy = await restore(clusterWith(4), await fileWithHiddenLog(name));
    const { logs } = (await copy.send("GET", "/v1/logs?contains=~hidden-8-")).json;
    expect(await fillsOf(copy, logs[0].name)).toEqual([1, 2]);
    expect(await fillsOf(copy, name)).toEqual([3]);
  });
});

describe("a backup of several shards", () => {
  test("is not whole after any of its sections but the last, and goes on from each", async () => {
    const original = await lived(4);
    const path = await backedUp(original);
    const { logs } = await readBackup(readFileSections(path));
    const sections = await framesIn(path);
    expect(sections).toHaveLength(25);
    const isFirstPage = ({ request }: (typeof original.nodes.asked)[number]): boolean =>
      request.kind === "query" && request.query.kind === "backup" && request.query.from.key === "";
    for (let count = 1; count < sections.length; count += 1) {
      const cut = fileOf(Buffer.concat(sections.slice(0, count)));
      await expect(readBackup(readFileSections(cut))).rejects.toThrow("end is missing");
      original.nodes.asked.length = 0;
      await backedUp(original, cut);
      expect((await readBackup(readFileSections(cut))).logs).toEqual(logs);
      // The server may have to repeat an end, but no earlier section is written again.
      const kept = Buffer.concat(sections.slice(0, count - 1));
      expect(readFileSync(cut).subarray(0, kept.length).equals(kept)).toBe(true);
      expect(original.nodes.asked.filter(isFirstPage)).toHaveLength(
        Math.max(0, 4 - Math.floor((count + 1) / 3)),
      );
    }
  });

  test("gets the changes of each shard in later rounds, but not those of another cluster", async () => {
    const original = await lived(4);
    const monday = await backedUp(original);
    for (const name of [orphan, fork]) await done(original.appendRecords(name, { data: "tuesday" }));
    const tuesday = await resumed(original, monday);
    await done(original.send("DELETE", `/v1/logs/${b}`));
    const wednesday = await resumed(original, tuesday);
    expect(await seen(await restore(clusterWith(2), wednesday))).toEqual(await seen(original));
    const other = clusterWith(4);
    other.cluster.pass(original.elapsedMs + 1);
    await done(other.send("GET", "/v1/logs"));
    await expect(resumed(other, monday)).rejects.toThrow("another backup");
  });
});

describe("a request with steps for several shards", () => {
  const send = (api: Harness, steps: readonly object[]) =>
    api.send("POST", "/v1/cluster/restore", { body: new Uint8Array(pack(steps)) });
  const step = (name: string, one: object) => ({ kind: "restore", name, from: "file", step: one });
  const begin = (name: string, sourceName?: string) => {
    const forked = sourceName === undefined ? null : { sourceName, anchor: 0, subOffset: 0 };
    return step(name, { kind: "begin", start: 0, beyond: 0, createdAt: 1, contentType: null, fork: forked });
  };
  const skip = (name: string) => step(name, { kind: "skip", to: 5 });
  const many = Array.from({ length: 200 }, (_, at) => `log${at}`);
  const forks = [begin(a), ...many.map((name) => begin(name, a))];

  /**
   * Sends steps as the command line does, each time to a new isolate. Returns the calls to nodes of each
   * request.
   */
  async function callsFor(api: Harness, steps: readonly object[]): Promise<readonly number[]> {
    const calls: number[] = [];
    for (let left = steps; left.length > 0; ) {
      api.nodes.asked.length = 0;
      const { status, json } = await send(api.sibling(), left);
      expect(status === 204 || json.done > 0).toBe(true);
      calls.push(api.nodes.asked.length);
      left = left.slice(json?.done ?? left.length);
    }
    return calls;
  }

  test("makes one call to each shard, and one more in a new isolate", async () => {
    const [four, one] = [clusterWith(4), clusterWith(1)];
    for (const api of [four, one]) await api.send("GET", "/v1/logs");
    expect(await callsFor(four, [...many.map((name) => begin(name)), ...many.map(skip)])).toEqual([5]);
    expect(await callsFor(one, [...forks, ...many.map(skip)])).toEqual([1]);
  });

  test("makes progress with a bounded number of calls, however many forks and unknown aliases it has", async () => {
    const api = clusterWith(4);
    for (const steps of [forks, many.map(skip)]) {
      const calls = await callsFor(api, steps);
      expect(calls.length).toBeGreaterThan(1);
      expect(Math.max(...calls)).toBeLessThan(250);
    }
    const { logs } = (await api.send("GET", "/v1/logs?prefix=log&limit=1000")).json;
    expect(logs.map(({ tail }: { tail: number }) => tail)).toEqual(many.map(() => 5));
  });

  test("makes at most 16 calls in a turn, however many slots its aliases have", async () => {
    const api = clusterWith(4);
    const pairs = many.slice(0, 40).map((name) => [nameIn(0, `${name}-`), nameIn(1, `${name}-`)] as const);
    for (const [source, name] of pairs) await done(send(api, [begin(source), begin(name, source)]));
    const ask = api.nodes.ask.bind(api.nodes);
    let [open, most] = [0, 0];
    api.nodes.ask = (...args) => {
      most = Math.max(most, ++open);
      return ask(...args).finally(() => open--);
    };
    const skips = pairs.map(([, name]) => skip(name));
    expect([(await send(api, skips)).status, most]).toEqual([204, 16]);
  });

  test("answers in time if the shards are slow", async () => {
    const api = clusterWith(4);
    await api.send("GET", "/v1/logs");
    const ask = api.nodes.ask.bind(api.nodes);
    api.nodes.ask = (...args) => {
      api.cluster.pass(500);
      return ask(...args);
    };
    const before = api.cluster.now;
    expect(await send(api, forks)).toMatchObject({ status: 200, json: { done: expect.any(Number) } });
    expect(api.cluster.now - before).toBeLessThan(10_000);
  });

  test("begins a fork after the earlier steps of its source, and before the later ones", async () => {
    const api = clusterWith(4);
    await done(send(api, [begin(b), begin(fork, b), skip(b)]));
    expect((await api.send("GET", `/v1/logs/${fork}`)).json).toMatchObject({ earliest: 0, tail: 0 });
    const order = api.nodes.asked.flatMap(({ shard, request }) => {
      if (shard !== "main~4") return [];
      if (request.kind === "commands") return request.commands.map(({ name }) => name);
      return request.kind === "command" ? request.command.name : [];
    });
    expect(order).toEqual([b, fork, b]);
  });

  test("fails while a shard has no leader, and can be sent again", async () => {
    const api = clusterWith(4);
    await api.send("GET", "/v1/logs");
    api.nodes.leaderless.add("main~4");
    const steps = [begin(a), begin(b), begin(fork, b)];
    expect(await send(api, steps)).toMatchObject(problem(503, "no-leader"));
    api.nodes.leaderless.clear();
    expect((await send(api, steps)).status).toBe(204);
  });
});
