import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { SLOTS, shardNameAt, slotOf } from "../../../src/log/slot.ts";
import { createCommand } from "../../../src/log/state.ts";
import type { Env } from "../../../src/protocol/platform/env.ts";
import { createApi } from "../../../src/routing/context.ts";
import { firstShard } from "../../../src/routing/shard.ts";
import { Harness, oneRegion, problem, type Vars } from "../../support/worker/api/harness.ts";

const eight: Vars = { TIMBERLINE_LOCAL: "on", TIMBERLINE_SHARDS: "8" };
const eightNodes: Vars = { ...eight, ...oneRegion };

/** The shard of `main` that has the slot of a name. */
const homeOf = (name: string): string => shardNameAt("main", slotOf(name) - (slotOf(name) % (SLOTS / 8)));

/** Names that belong to different shards, in the order of the shards. */
const names = [
  ...new Map(
    Array.from({ length: 99 }, (_, at) => [homeOf(`log${at}`), `log${at}`] as const).toSorted(),
  ).values(),
];
const [, a = "", b = "", c = ""] = names;

const put = (api: Harness, name: string) => api.send("PUT", `/v1/logs/${name}`);
const fork = (api: Harness, name: string, source: string) =>
  api.sendJson("PUT", `/v1/logs/${name}`, { fork: { source } });
const dataOf = async (api: Harness, name: string, query = "") =>
  (await api.read(name, query)).json.records?.map(({ data }: { data: string }) => data);

/** The shards that were asked while `work` ran, in order. */
async function askedDuring(api: Harness, work: () => Promise<unknown>): Promise<readonly string[]> {
  api.nodes.asked.length = 0;
  await work();
  return api.nodes.asked.map(({ shard }) => shard);
}

async function withRecord(name: string, vars = eight): Promise<Harness> {
  const api = new Harness(vars);
  await put(api, name);
  await api.appendRecords(name, { data: "first" });
  return api;
}

describe("a cluster with eight shards", () => {
  test("gets all of them with its first request, and each log goes to the shard of its slot", async () => {
    const api = new Harness(eight);
    for (const name of names) expect((await put(api, name)).status).toBe(201);
    expect(names).toHaveLength(8);
    expect(api.nodes.touched.size).toBe(24);
    for (const name of names)
      expect(await askedDuring(api, () => api.appendRecords(name, { data: name }))).toEqual([homeOf(name)]);
    for (const name of names) expect(await dataOf(api, name)).toEqual([name]);
  });

  test("costs a new isolate one more call, which needs no leader", async () => {
    const api = (await withRecord(a)).sibling();
    api.cluster.isolate(1, 2, 3);
    api.cluster.restart(1);
    expect(api.cluster.leader()).toBeNull();
    expect(await askedDuring(api, () => dataOf(api, a))).toEqual(["main", homeOf(a)]);
    expect(await askedDuring(api, () => dataOf(api, a))).toEqual([homeOf(a)]);
  });

  test("serves the other shards while one has no leader", async () => {
    const api = await withRecord(a);
    api.nodes.leaderless.add(homeOf(b));
    expect(await put(api, b)).toMatchObject(problem(503, "no-leader"));
    expect((await api.appendRecords(a, { data: "x" })).status).toBe(200);
    expect(await api.send("GET", "/v1/logs")).toMatchObject(problem(503, "no-leader"));
  });

  test("completes a bootstrap that did not come to all shards", async () => {
    const api = new Harness(eight);
    api.nodes.down.add(`${homeOf(b)}/2`);
    await put(api, a);
    api.nodes.down.clear();
    expect((await put(api.sibling(), b)).status).toBe(201);
  });
});

test.each([
  ["8", "1"],
  ["8", "2"],
  ["8", "16"],
  ["1", "8"],
])(
  "a cluster that was made with TIMBERLINE_SHARDS=%s keeps its shards and logs under TIMBERLINE_SHARDS=%s",
  async (first, later) => {
    const before = new Harness({ TIMBERLINE_LOCAL: "on", TIMBERLINE_SHARDS: first });
    for (const name of names) await put(before, name);
    const after = () => new Harness({ TIMBERLINE_LOCAL: "on", TIMBERLINE_SHARDS: later }, before.nodes);
    for (const name of names) expect((await put(after(), name)).status).toBe(200);
    expect((await after().send("GET", "/v1/logs")).json.logs).toHaveLength(8);
    await after().bootstrap();
    expect(before.nodes.touched.size).toBe(3 * Number(first));
  },
);

test("a wrong TIMBERLINE_SHARDS is refused, and makes nothing", async () => {
  const api = new Harness({ TIMBERLINE_LOCAL: "on", TIMBERLINE_SHARDS: "3" });
  expect(await put(api, "a")).toMatchObject({ json: { type: "/problems/misconfigured" } });
  expect(api.nodes.touched.size).toBe(0);
});

test("the pages of a list have each log once, in order, however the logs are spread", async () => {
  const name = fc.oneof(
    fc.nat(300).map((at) => `n${at}`),
    fc.nat(300).map((at) => `n1~${at}`),
  );
  await fc.assert(
    fc.asyncProperty(
      fc.uniqueArray(name, { maxLength: 80 }),
      fc.integer({ min: 1, max: 50 }),
      async (all, limit) => {
        const api = new Harness(eightNodes);
        for (const one of all) await put(api, one);
        const listed: string[] = [];
        for (let cursor: string | null = ""; cursor !== null; ) {
          const { json } = await api
            .sibling()
            .send("GET", `/v1/logs?limit=${limit}${cursor && `&cursor=${cursor}`}`);
          expect(json.logs.length).toBeLessThanOrEqual(limit);
          listed.push(...json.logs.map((log: { name: string }) => log.name));
          cursor = json.cursor;
        }
        expect(listed).toEqual(all.toSorted());
      },
    ),
    { numRuns: 10 },
  );
});

describe("a fork whose name belongs to another shard", () => {
  test("lives with its source, where every isolate finds it", async () => {
    const api = await withRecord(a);
    expect((await fork(api, b, a)).status).toBe(201);
    expect((await fork(api.sibling(), b, a)).status).toBe(200);
    expect((await api.sibling().appendRecords(b, { data: "own" })).status).toBe(200);
    expect(await dataOf(api.sibling(), b)).toEqual(["first", "own"]);
    expect(await askedDuring(api, () => dataOf(api, b))).toEqual([homeOf(a)]);
    expect((await put(api.sibling(), b)).status).toBe(200);
    const listed = async (query: string) => (await api.send("GET", `/v1/logs${query}`)).json.logs;
    expect(await listed("")).toMatchObject([a, b].toSorted().map((name) => ({ name })));
    expect(await listed(`?forks_of=${a}`)).toMatchObject([{ name: b }]);
  });

  test("can have forks itself, also in the first shard", async () => {
    const api = await withRecord(a);
    await fork(api, b, a);
    for (const name of [c, names[0] ?? ""]) {
      expect((await fork(api.sibling(), name, b)).status).toBe(201);
      expect(await dataOf(api.sibling(), name)).toEqual(["first"]);
    }
  });

  test("leaves its name in that shard, so that a later log continues its sequence numbers", async () => {
    const api = await withRecord(a);
    await fork(api, b, a);
    await api.send("DELETE", `/v1/logs/${b}`);
    expect(await put(api.sibling(), b)).toMatchObject({ status: 201, json: { tail: 1 } });
    expect((await fork(api.sibling(), c, b)).status).toBe(201);
  });

  test("is refused if the name was used in another shard", async () => {
    const api = await withRecord(a);
    await put(api, c);
    await api.send("DELETE", `/v1/logs/${c}`);
    expect(await fork(api, c, a)).toMatchObject(problem(409, "name-taken"));
    await fork(api, b, a);
    await api.send("DELETE", `/v1/logs/${b}`);
    await put(api, `${b}~x`);
    await put(api, c);
    for (const source of [`${b}~x`, c])
      expect(await fork(api.sibling(), b, source)).toMatchObject(problem(409, "name-taken"));
  });

  test("binds no name if its source is missing", async () => {
    const api = await withRecord(a);
    await fork(api, `${a}~kept`, a);
    await api.send("DELETE", `/v1/logs/${a}`);
    expect(await fork(api, b, a)).toMatchObject({ json: { type: "/problems/source-gone" } });
    expect(await fork(api, b, c)).toMatchObject({ json: { type: "/problems/source-not-found" } });
    await put(api, b);
    expect(await askedDuring(api, () => dataOf(api, b))).toEqual([homeOf(b)]);
  });

  test("is made by one of several requests that want the name at once, in any order of their calls", async () => {
    await fc.assert(
      fc.asyncProperty(fc.scheduler(), async (scheduler) => {
        const api = await withRecord(a, eightNodes);
        await put(api, c);
        const ask = api.nodes.ask.bind(api.nodes);
        api.nodes.ask = (...args) => scheduler.schedule(Promise.resolve()).then(() => ask(...args));
        const requests = [
          fork(api.sibling(), b, a),
          fork(api.sibling(), b, a),
          fork(api.sibling(), b, c),
          put(api.sibling(), b),
        ];
        const answers = await scheduler.waitFor(Promise.all(requests));
        api.nodes.ask = ask;
        expect(answers.filter(({ status }) => status === 201)).toHaveLength(1);
        for (const { status } of answers) expect([200, 201, 409]).toContain(status);
        expect((await api.send("GET", `/v1/logs?prefix=${b}`)).json.logs).toMatchObject([{ name: b }]);
      }),
      { numRuns: 40 },
    );
  });

  test("goes to the shard of its source, even if the isolate forgets the source's alias meanwhile", async () => {
    const api = await withRecord(a);
    await fork(api, b, a);
    const { nodes } = api;
    const { shards } = createApi(nodes.world);
    const call = {
      env: eight as Env,
      nodes,
      deadline: api.cluster.now + 10_000,
      beganAt: null,
      location: null,
    };
    const main = firstShard(call.env);
    const ask = nodes.ask.bind(nodes);
    nodes.ask = (address, request, options) => {
      if (request.kind === "query" && request.slot !== undefined)
        for (let at = 0; at < 10_000; at += 1) shards.learn(main, `other${at}`, 0);
      return ask(address, request, options);
    };
    const command = { ...createCommand(c), fork: { sourceName: b, anchor: null, at: null, subOffset: 0 } };
    expect(await shards.command(call, main, command)).toMatchObject({ kind: "created" });
  });

  test("is found by a local read of its maker, although a node may not know the alias yet", async () => {
    const api = await withRecord(a);
    api.nodes.asked.length = 0;
    await api.read(b, "?consistency=local&min_index=1");
    expect(api.nodes.asked).toMatchObject([
      { request: { consistency: "local" } },
      { request: { consistency: "linearizable" } },
    ]);
  });
});
