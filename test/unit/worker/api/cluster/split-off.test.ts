import { expect, test, vi } from "vitest";
import { shardNameAt } from "../../../../../src/log/slot.ts";
import { bootstrap } from "../../../../../src/routing/bootstrap.ts";
import { shardInRegions } from "../../../../../src/routing/shard.ts";
import { report, statusAsked, stop } from "../../../../support/worker/api/cluster/four-shards.ts";
import { Harness, problem } from "../../../../support/worker/api/harness.ts";

const cluster = "/v1/cluster";
const regions = ["oc", "apac", "eeur"];
const nodesAt = (at: number) => shardInRegions(shardNameAt("main", at), regions).members;

const stepOf = ({ cluster }: Harness, shard: string) =>
  cluster.node(`${shard}/${cluster.leader(shard)}`).status()?.split?.step;

/** Splits a shard up to the moment at which its new nodes are about to be initialized. */
function beginSplit(api: Harness, shard: string): void {
  api.cluster.ask(`${shard}/${api.cluster.leader(shard)}`, { kind: "split" });
  api.cluster.until(() => stepOf(api, shard) === "bootstrapping");
}

function split(api: Harness, shard: string): void {
  beginSplit(api, shard);
  api.cluster.until(() => stepOf(api, shard) === undefined);
  api.cluster.pass(5_000);
}

/** An isolate of `main`, from which shard 8 has split off. The isolate knows nothing of that. */
async function afterSplit(): Promise<Harness> {
  const api = new Harness();
  await api.bootstrap();
  split(api, "main");
  return api;
}

/** The same after shard c has split off from shard 8. Only shard 8 knows of c. */
async function afterSplits(): Promise<Harness> {
  const api = await afterSplit();
  split(api, "main~8");
  return api;
}

test("a new isolate finds the shards of all generations, in their own regions", async () => {
  const api = await afterSplit();
  const add = regions.map((region) => ({ region }));
  await api.sibling().sendJson("POST", `${cluster}/members?shard=8`, { add, remove: [1, 2, 3] });
  split(api, "main~8");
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
  const reached = statusAsked(api, "main~c");
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  try {
    const answer = api.send("GET", `${cluster}?timeout_ms=60000`);
    await reached;
    await vi.advanceTimersByTimeAsync(60_000);
    expect((await answer).json.shards).toMatchObject([1, 1, 1].map((leader) => ({ leader })));
  } finally {
    vi.useRealTimers();
  }
});

test("the moment before a shard's initialization is no outage, but a shard that stays uninitialized is one", async () => {
  const api = await afterSplit();
  beginSplit(api, "main~8");
  api.cluster.isolate("main~c/1", "main~c/2", "main~c/3");
  api.cluster.pass(0);
  expect(await api.sibling().send("GET", "/readyz")).toMatchObject(problem(503, "no-leader"));
  api.onNextSleep(() => {
    api.cluster.heal();
    api.cluster.until(() => api.cluster.leader("main~c") !== null);
  });
  expect((await api.send("GET", "/readyz")).status).toBe(200);
});

test("nothing starts empty nodes in a shard that was split off and has lost its storage", async () => {
  const api = await afterSplits();
  for (const id of [1, 2, 3]) api.cluster.wipe(`main~c/${id}`);
  await api.bootstrap();
  const added = await api.sendJson("POST", `${cluster}/members?shard=c`, { add: [{ region: "oc" }] });
  expect(added.status).toBe(503);
  await bootstrap(api.nodes, shardInRegions("main~c", regions), 1_000);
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
    problem(409, "conflict", { detail }),
  );
});
