import { describe, expect, test, vi } from "vitest";
import { ITEM_BYTES } from "../../../../../src/log/metadata.ts";
import { fourShards, logIn, statusAsked, stop } from "../../../../support/worker/api/cluster/four-shards.ts";
import { Harness, oneRegion, problem } from "../../../../support/worker/api/harness.ts";

const cluster = "/v1/cluster";
const ids = ["0", "4", "8", "c"];
const idsIn = ({ json }: { readonly json: { readonly shards?: readonly { readonly id: string }[] } }) =>
  json.shards?.map(({ id }) => id);

/** A new isolate with another value of `TIMBERLINE_SHARDS`. */
const configured = ({ nodes }: Harness, TIMBERLINE_SHARDS: string) =>
  new Harness({ TIMBERLINE_LOCAL: "on", TIMBERLINE_SHARDS }, nodes);

describe("the status", () => {
  test("shows the first shard and a summary of each, or only the shard that is named", async () => {
    const api = await fourShards();
    stop(api, "main~8", 1, 3);
    const { json } = await api.send("GET", cluster);
    expect(json).toMatchObject({ name: "main", shard: "0", leader: 1 });
    expect(json.shards).toMatchObject(ids.map((id) => ({ id, leader: id === "8" ? null : 1 })));
    expect(json.shards[2].members[0]).toEqual({
      id: 1,
      region: "wnam",
      suffrage: "voter",
      state: "unreachable",
      error: "down",
    });
    const one = await api.sibling().send("GET", `${cluster}?shard=8`);
    expect(one.json).toMatchObject({ name: "main", shard: "8", leader: null });
    expect(idsIn(one)).toBeUndefined();
    expect(await api.send("GET", `${cluster}?shard=2`)).toMatchObject(problem(404, "not-found"));
  });

  test("of one shard has no word of shards, and asks each node once", async () => {
    const api = new Harness();
    await api.bootstrap();
    const status = vi.spyOn(api.nodes, "status");
    for (const path of [cluster, `${cluster}?shard=0`, "/metrics", "/readyz"])
      expect((await api.sibling().send("GET", path)).text).not.toContain("shard");
    expect(status).toHaveBeenCalledTimes(4 * 3);
  });

  test.each(["1", "2", "16"])(
    "has the true shards under TIMBERLINE_SHARDS=%s, and asks no other object",
    async (wrong) => {
      const api = await fourShards();
      expect(idsIn(await configured(api, wrong).send("GET", cluster))).toEqual(ids);
      expect((await configured(api, wrong).send("GET", `${cluster}?shard=c`)).json.shard).toBe("c");
      expect(api.nodes.touched.size).toBe(12);
    },
  );

  test("finds the other shards while the first one is silent, and keeps no wrong number", async () => {
    const api = await fourShards();
    stop(api, "main", 1, 2, 3);
    expect(idsIn(await configured(api, "2").send("GET", cluster))).toEqual(ids);
    const other = configured(api, "1");
    expect(idsIn(await other.send("GET", cluster))).toBeUndefined();
    api.nodes.down.clear();
    expect(idsIn(await other.send("GET", cluster))).toEqual(ids);
  });

  test("gives the other shards their time while a node of the first one hangs", async () => {
    const api = await fourShards();
    api.nodes.hanging.add("main/1");
    const begun = statusAsked(api, "main");
    const status = vi.spyOn(api.nodes, "status");
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    try {
      const answer = api.send("GET", cluster);
      await begun;
      await vi.advanceTimersByTimeAsync(4_000);
      expect(status.mock.calls.map(([node]) => node.shard)).toContain("main~c");
      await vi.advanceTimersByTimeAsync(10_000);
      expect((await answer).json.shards).toMatchObject([null, 1, 1, 1].map((leader) => ({ leader })));
    } finally {
      vi.useRealTimers();
    }
  });

  test("creates no cluster", async () => {
    const api = new Harness({ TIMBERLINE_LOCAL: "on", TIMBERLINE_SHARDS: "4" });
    for (const path of [`${cluster}?shard=8`, cluster, "/metrics"])
      expect(await api.send("GET", path)).toMatchObject(problem(404, "cluster-not-found"));
  });
});

test("a request for a shard that only a wrong TIMBERLINE_SHARDS has makes no such shard, so no log can go there", async () => {
  const api = await fourShards();
  stop(api, "main", 1, 2, 3);
  const wrong = configured(api, "16");
  await wrong.sendJson("POST", `${cluster}/leader?shard=1`, { node: 2 });
  expect(await api.nodes.status({ shard: "main~1", id: 1, region: "wnam" })).toBeNull();
  api.nodes.down.clear();
  expect(idsIn(await wrong.send("GET", cluster))).toEqual(ids);
});

test("leadership, members and a crash concern only the shard that is named", async () => {
  const api = await fourShards();
  await api.sibling().sendJson("POST", `${cluster}/leader?shard=4`, { node: 2 });
  await api.sibling().sendJson("POST", `${cluster}/members?shard=8`, { add: [{ region: "oc" }] });
  await api.sibling().sendJson("POST", `${cluster}/members?shard=c`, { remove: [3] });
  expect((await api.send("GET", cluster)).json.shards).toMatchObject([
    { leader: 1, configuration: { voters: [1, 2, 3] } },
    { leader: 2, configuration: { voters: [1, 2, 3] } },
    { leader: 1, configuration: { voters: [1, 2, 3, 4] } },
    { leader: 1, configuration: { voters: [1, 2] } },
  ]);
  const added = await api.nodes.status({ shard: "main~8", id: 4, region: "oc" });
  expect(added?.identity.shards).toBe(4);
  const abort = vi.spyOn(api.nodes, "abort");
  await api.sibling().send("POST", "/v1/local/nodes/2/abort?shard=c");
  expect(abort.mock.calls).toMatchObject([[{ shard: "main~c", id: 2 }, "restart"]]);
});

test("the cluster is ready only if each shard has a leader", async () => {
  const api = await fourShards();
  expect((await api.sibling().send("GET", "/readyz")).status).toBe(200);
  stop(api, "main~c", 1, 2);
  expect(await api.sibling().send("GET", "/readyz")).toMatchObject(problem(503, "no-leader"));
});

test("the metrics have the nodes of each shard, and the lag of consumers in the shards that answer", async () => {
  const api = await fourShards();
  const [log, lost] = [logIn("8"), logIn("c")];
  await api.send("PUT", `/v1/logs/${log}`);
  await api.appendRecords(log, { data: "a" }, { data: "b" });
  await api.sendJson("PUT", `/v1/logs/${log}/consumers/mail`, { position: 0 });
  stop(api, "main~c", 1, 2, 3);
  const { text } = await api.sibling().send("GET", `/metrics?consumers=${log},${lost}`);
  expect(text.match(/^timberline_node_up\{/gm)).toHaveLength(12);
  expect(text.match(/^# TYPE timberline_node_up /gm)).toHaveLength(1);
  expect(text).toContain('timberline_node_up{cluster="main",shard="0",node="1",region="wnam"} 1');
  expect(text).toContain('timberline_node_up{cluster="main",shard="c",node="1",region="wnam"} 0');
  expect(text).toContain(`timberline_consumer_lag_records{cluster="main",log="${log}",consumer="mail"} 2`);
});

describe("a tenant", () => {
  const limit = (api: Harness, prefix: string) =>
    api.sendJson("PUT", `${cluster}/tenants/${prefix}/limits`, { logs: 5 });

  /** The shards whose leaders were asked to store a metadata entry. */
  const storing = ({ nodes }: Harness): readonly string[] =>
    [
      ...new Set(
        nodes.asked
          .filter(({ request }) => request.kind === "command" && request.command.kind === "metadata")
          .map(({ shard }) => shard),
      ),
    ].sort();

  test("gets its limits in each shard that has a leader, and the answer names the others", async () => {
    const api = await fourShards();
    api.nodes.leaderless.add("main");
    const detail = expect.stringMatching(/old limits: 0\. Send the same request again/);
    expect(await limit(api, "log")).toMatchObject(problem(503, "cluster-incomplete", { detail }));
    expect(storing(api)).toEqual(["main~4", "main~8", "main~c"]);
    api.nodes.leaderless.clear();
    expect((await limit(api.sibling(), "log")).status).toBe(200);
    expect(storing(api)).toEqual(["main", "main~4", "main~8", "main~c"]);
  });

  test("uses the sum of what it has in each shard", async () => {
    const api = await fourShards();
    for (const id of ids) await api.send("PUT", `/v1/logs/${logIn(id)}`);
    const { json } = await api.sibling().send("GET", `${cluster}/tenants/log`);
    expect(json).toMatchObject({ logs: 4, bytes: 4 * ITEM_BYTES, complete: true });
  });

  test("with endless logs can't make a page of tenants pass the bound on calls", async () => {
    const api = new Harness({ ...oneRegion, TIMBERLINE_SHARDS: "16" });
    await api.bootstrap();
    for (let at = 0; at < 20; at += 1) await limit(api, `t${at}`);
    const ask = api.nodes.ask.bind(api.nodes);
    api.nodes.ask = async (...asked) => {
      const reply = await ask(...asked);
      const { result } = Object(reply.answer);
      if (result?.kind === "usage") Object.assign(result, { logs: 1, next: "t" });
      return reply;
    };
    api.nodes.asked.length = 0;
    const { json } = await api.sibling().send("GET", `${cluster}/tenants`);
    expect(json.tenants).toMatchObject(Array(20).fill({ logs: 20, complete: false }));
    expect(api.nodes.asked.length).toBeLessThan(450);
  });
});
