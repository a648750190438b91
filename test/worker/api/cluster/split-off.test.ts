import { expect, test, vi } from "vitest";
import { shardNameAt } from "../../../../src/core/log/slot.ts";
import { bootstrapIdentity } from "../../../../src/core/raft/configuration.ts";
import { toIndex } from "../../../../src/core/raft/types.ts";
import { bootstrap } from "../../../../src/routing/bootstrap.ts";
import { shardOf } from "../../../../src/routing/shard.ts";
import { Harness, problem } from "../harness.ts";
import { report, stop } from "./four-shards.ts";

const cluster = "/v1/cluster";
const regions = ["oc", "apac", "eeur"];
const origin = { shard: "main", index: toIndex(1), members: [] };
const nodesAt = (at: number) => shardOf(shardNameAt("main", at), regions).members;

/** A new isolate of `main`, from which shard 8 has split off, and from that shard c. Only shard 8 knows of c. */
async function afterSplits(isInitialized = true): Promise<Harness> {
  const api = new Harness();
  await api.bootstrap();
  for (const node of [0x8000, 0xc000].flatMap(nodesAt)) {
    await api.nodes.prepare(node, { ...bootstrapIdentity(node.shard, node.id, regions), origin });
    if (isInitialized || node.shard === "main~8") await api.nodes.start(node);
  }
  const splitPoints = [0x8000, 0xc000].map((at) => ({ at, regions }));
  report(api, "main", { splitPoints: splitPoints.slice(0, 1) });
  report(api, "main~8", { splitPoints });
  return api.sibling();
}

test("a new isolate finds the shards of all generations, in their own regions", async () => {
  const api = await afterSplits();
  expect((await api.send("GET", cluster)).json.shards).toMatchObject(["0", "8", "c"].map((id) => ({ id })));
  expect(api.nodes.touched.get("main~c/1")).toBe("oc");
  expect((await api.sibling().send("GET", "/metrics")).text).toContain('timberline_shards{cluster="main"} 3');
  stop(api, "main~c", 1, 2);
  expect(await api.sibling().send("GET", "/readyz")).toMatchObject(problem(503, "no-leader"));
});

test("a shard is found while none of its ancestors has a leader", async () => {
  const api = await afterSplits();
  for (const shard of ["main", "main~8", "main~c"]) stop(api, shard, 1, 3);
  expect((await api.sibling().send("GET", `${cluster}?shard=c`)).json).toMatchObject({
    shard: "c",
    leader: null,
  });
});

test("a node that hangs takes no time from the shards that have split off", async () => {
  const api = await afterSplits();
  api.nodes.hanging.add("main/3").add("main~8/3");
  api.nodes.touched.clear();
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  try {
    const answer = api.send("GET", `${cluster}?timeout_ms=60000`);
    await vi.waitFor(() => expect(api.nodes.touched.has("main~c/1")).toBe(true), {
      interval: 1,
      timeout: 30_000,
    });
    await vi.advanceTimersByTimeAsync(60_000);
    expect((await answer).json.shards).toMatchObject([1, 1, 1].map((leader) => ({ leader })));
  } finally {
    vi.useRealTimers();
  }
});

test("the moment before a shard's initialization is no outage, but a shard that stays uninitialized is one", async () => {
  const api = await afterSplits(false);
  expect(await api.sibling().send("GET", "/readyz")).toMatchObject(problem(503, "no-leader"));
  vi.spyOn(api.slept, "push").mockImplementation(() => {
    for (const node of nodesAt(0xc000)) void api.nodes.start(node);
    return 0;
  });
  expect((await api.send("GET", "/readyz")).status).toBe(200);
});

test("nothing starts empty nodes in a shard that was split off and has lost its storage", async () => {
  const api = await afterSplits();
  for (const id of [1, 2, 3]) api.nodes.loseStorage(`main~c/${id}`);
  await api.bootstrap();
  const added = await api.sendJson("POST", `${cluster}/members?shard=c`, { add: [{ region: "oc" }] });
  expect(added.status).toBe(503);
  await bootstrap(api.nodes, shardOf("main~c", regions), 1_000);
  expect(await Promise.all(nodesAt(0xc000).map((node) => api.nodes.status(node)))).toEqual([
    null,
    null,
    null,
  ]);
});

test("the status and the metrics say why an overloaded shard does not split", async () => {
  const api = await afterSplits();
  const overload = { threshold: "load", reason: "uneven" } as const;
  report(api, "main~c", { overload });
  const { json } = await api.send("GET", cluster);
  expect(json.shards.map((shard: { overload?: object }) => shard.overload)).toEqual([
    undefined,
    undefined,
    overload,
  ]);
  expect((await api.send("GET", "/metrics")).text).toContain(
    'timberline_shard_overloaded{cluster="main",shard="c",threshold="load",reason="uneven"} 1\n',
  );
});

test("a split that the leader refuses says why", async () => {
  const api = await afterSplits();
  const answer = { kind: "split-refused", reason: "too-many-shards" } as const;
  vi.spyOn(api.nodes, "ask").mockResolvedValue({ answer, members: null });
  const detail = expect.stringContaining("at most 16");
  expect(await api.send("POST", `${cluster}/shards/0/splits`)).toMatchObject(
    problem(409, "split-refused", { detail }),
  );
});
