import { sign } from "hono/jwt";
import { beforeEach, describe, expect, test } from "vitest";
import { slotOf } from "../../../src/log/slot.ts";
import { Harness, problem } from "../../support/worker/api/harness.ts";
import { from, plain, Streams } from "../../support/worker/streams/streams.ts";

const upgrade = { Upgrade: "websocket", Connection: "Upgrade" };

// Of two shards, `main` has the slots of `orders`, `copy` and `later`, and `main~8` those of `source` and
// `other`.
let api: Streams;
beforeEach(async () => {
  api = new Streams({ TIMBERLINE_LOCAL: "on", TIMBERLINE_SHARDS: "2" });
  await api.put("orders", plain);
  await api.put("source", plain, "first");
  await fork("copy");
});

const fork = (name: string) => api.sendJson("PUT", `/v1/logs/${name}`, { fork: { source: "source" } });

/** The socket that a request opens. By default it comes to a new isolate. */
async function opened(path: string, headers: Record<string, string> = upgrade, at: Harness = api.sibling()) {
  api.nodes.sockets.length = 0;
  await (await at.request("GET", path, { headers })).body?.cancel();
  expect(api.nodes.sockets).toHaveLength(1);
  return api.nodes.sockets[0];
}

describe("a session", () => {
  test.each([
    ["orders", "main", undefined],
    ["source", "main~8", undefined],
    ["copy", "main~8", { log: "copy", slot: slotOf("source") }],
    ["other", "main~8", undefined],
    [null, "main", undefined],
  ])("for the log %s opens in the shard %s", async (log, shard, alias) => {
    const socket = await opened(`/v1/sessions${log === null ? "" : `?log=${log}`}`);
    expect(socket).toMatchObject({ shard, opening: { cluster: "main" } });
    expect(socket?.opening.alias).toEqual(alias);
  });

  test("follows a name that has become a fork, although a node does not know that yet", async () => {
    const isolate = api.sibling();
    expect((await opened("/v1/sessions?log=later", upgrade, isolate))?.shard).toBe("main");
    await fork("later");
    const ask = api.nodes.ask.bind(api.nodes);
    api.nodes.ask = (node, request, options) => {
      const lags = node.shard === "main" && request.kind === "query" && request.consistency === "local";
      return ask(
        node,
        lags ? { ...request, query: { kind: "describe", name: "missing" } } : request,
        options,
      );
    };
    expect((await opened("/v1/sessions?log=later", upgrade, isolate))?.shard).toBe("main~8");
  });

  test("needs no leader for a log that exists, and its problem names the cluster", async () => {
    api.cluster.untilAsleep();
    api.cluster.network.passes = () => false;
    for (const shard of ["main", "main~8"]) api.cluster.stop(`${shard}/1`);
    expect((await opened("/v1/sessions?log=copy"))?.shard).toBe("main~8");
    for (const id of [1, 2, 3]) api.nodes.socketFaults.set(`main~8/${id}`, 404);
    for (const log of ["copy", "other"])
      expect(await api.send("GET", `/v1/sessions?log=${log}`, { headers: upgrade })).toMatchObject(
        problem(503, "no-leader", { detail: expect.stringContaining("the cluster main answered") }),
      );
  });

  test("does not show a tenant where the logs of others are", async () => {
    const secret = "a secret of a good length, for tests";
    const guarded = new Harness({ TIMBERLINE_JWT_SECRET: secret, TIMBERLINE_SHARDS: "2" }, api.nodes);
    const token = await sign({ actions: ["read"], prefix: "s", exp: Date.now() / 1_000 + 3_600 }, secret);
    const headers = { ...upgrade, Authorization: `Bearer ${token}` };
    expect((await opened("/v1/sessions?log=copy", headers, guarded))?.shard).toBe("main");
    expect((await opened("/v1/sessions?log=source", headers, guarded))?.shard).toBe("main~8");
  });

  test("of a cluster with one shard knows nothing of shards, and costs one query", async () => {
    api = new Streams();
    await api.put("orders", plain);
    api.nodes.asked.length = 0;
    expect((await opened("/v1/sessions?log=other"))?.opening).not.toHaveProperty("alias");
    expect(api.nodes.asked).toHaveLength(1);
  });
});

describe.each(["source", "copy"])("a reader of %s", (log) => {
  const records = `/v1/logs/${log}/records?from=1&consistency=local&min_index=1000`;
  test.each([
    ["events", records, { Accept: "text/event-stream" }],
    ["watch", `${records}&wait=5000`, { Accept: "application/json" }],
    ["watch", `/v1/stream/${log}${from(1, "&live=long-poll")}`, {}],
  ])("gets its %s in the log's shard, with an index of that shard: %s", async (kind, path, headers) => {
    const index = Number((await api.read(log)).headers.get("Timberline-Index"));
    const socket = await opened(path, headers);
    expect(socket).toMatchObject({
      shard: "main~8",
      opening: { kind, cluster: "main", position: { minIndex: index } },
    });
    expect(socket?.opening).not.toHaveProperty("slot");
  });
});

test("a long poll whose log moves waits on a watch in the new shard, and in no node", async () => {
  api = new Streams();
  const { nodes, cluster } = api;
  await api.put("source", plain, "first");
  // Only the reader of a quiet log opens a watch at once.
  cluster.pass(1_000);
  nodes.asked.length = 0;
  api.onNextSleep(() => cluster.send(1, { kind: "split" }));
  expect(await api.read("source", "?from=1&wait=30000")).toMatchObject({ status: 200 });
  expect(nodes.sockets.map(({ shard }) => shard)).toEqual(["main", "main~8"]);
  for (const { request } of nodes.asked) expect(request).toMatchObject({ query: { waitMs: 0 } });
});
