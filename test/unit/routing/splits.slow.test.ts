import { beforeEach, describe, expect, test, vi } from "vitest";
import { TransportError } from "../../../src/protocol/transport/transport-error.ts";
import { asking, newNodes, stepOf } from "../../support/node/splitting.ts";
import {
  beginSplit,
  isCommand,
  isQuery,
  loseMajority,
  newIsolate,
  runningNodes,
  splitShard,
} from "../../support/routing/running-nodes.ts";
import { api, beginScene, body, dataOf, fork, high, low, nodes, otherLow, producer } from "./split-scene.ts";

/** The first shard splits, and another request of the same isolate learns of it. */
async function splitInSight(): Promise<void> {
  splitShard(nodes);
  await api.read(low);
}

beforeEach(beginScene);

describe("a request that meets a split", () => {
  test("finds its log and a fork of it through a chain of shards", async () => {
    await fork(otherLow, high);
    splitShard(nodes);
    splitShard(nodes, "main~8");
    expect((await api.appendRecords(otherLow, { data: "own" })).status).toBe(200);
    expect([await dataOf(high), await dataOf(otherLow)]).toEqual([[high], [high, "own"]]);
  });

  test("lists each log once", async () => {
    nodes.events.push({ when: "after", matches: isQuery("logs"), happen: splitInSight });
    const names = [low, high].sort().map((name) => ({ name }));
    for (const isolate of [api, newIsolate(nodes)])
      expect((await isolate.send("GET", "/v1/logs")).json.logs).toMatchObject(names);
  });

  describe("after its answer was lost", () => {
    beforeEach(() => {
      const happen = (): void => {
        splitShard(nodes);
        throw new TransportError("lost");
      };
      nodes.events.push({ when: "after", matches: isCommand("append"), happen });
    });

    test("learns from the new shard that its batch is stored", async () => {
      expect(await api.append(high, body, producer)).toMatchObject({ json: { duplicate: true, start: 1 } });
      expect(await dataOf(high)).toEqual([high, "once"]);
    });

    test("is not sent again without a producer", async () => {
      expect((await api.append(high, body)).json.type).toBe("/problems/outcome-unknown");
      expect(await dataOf(high)).toEqual([high, "once"]);
    });

    test("is not told that nothing happened if the new shard has no leader", async () => {
      nodes.leaderless.add("main~8");
      expect((await api.append(high, body, producer)).json.type).toBe("/problems/outcome-unknown");
    });
  });
});

test("after a split, the leader of each shard follows its own writers", async () => {
  splitShard(nodes);
  const writers = [
    [low, { latitude: "39", longitude: "-77.5" }],
    [high, { latitude: "50.1", longitude: "4.4" }],
  ] as const;
  const leaders = async () =>
    (await api.send("GET", "/v1/cluster")).json.shards.map(({ leader }: { leader: number }) => leader);
  expect(await leaders()).toEqual([1, 1]);
  for (let ms = 0; ms < 8_000; ms += 100) {
    for (const [log, cf] of writers) await api.send("POST", `/v1/logs/${log}/records`, { body: "x", cf });
    nodes.cluster.pass(100);
  }
  expect(await leaders()).toEqual([2, 3]);
});

test("the status says that a new shard is lost if all its nodes lose their storage before the release", async () => {
  beginSplit(nodes);
  for (const node of newNodes) nodes.cluster.wipe(node);
  nodes.cluster.pass(3_000);
  const { json } = await api.send("GET", "/v1/cluster?shard=8");
  expect(json).toMatchObject({ storage_lost: true, members: Array(3).fill({ state: "absent" }) });
  expect((await api.read(high)).json.detail).toContain("lost their storage");
  expect(await dataOf(low)).toEqual([low]);
});

test("the status wakes a new shard that has lost the alarm for its clearing", async () => {
  beginSplit(nodes);
  nodes.cluster.until(() => stepOf(nodes.cluster, "main~8/1") === "clearing");
  nodes.cluster.machine("main~8/1").alarm.clear();
  nodes.cluster.pass(3_000);
  expect(stepOf(nodes.cluster, "main~8/1")).toBe("clearing");
  await api.send("GET", "/v1/cluster");
  nodes.cluster.pass(3_000);
  expect(stepOf(nodes.cluster, "main~8/1")).toBeUndefined();
});

describe("a tenant", () => {
  const path = "/v1/cluster/tenants/log-";
  const limit = (logs: number) => api.sendJson("PUT", `${path}/limits`, { logs });
  const expectLimit = (node: string, logs: number): void =>
    expect(nodes.cluster.ask(node, asking({ kind: "quotas", tenant: "log-" }))).toMatchObject({
      result: { quotas: [{ logs }] },
    });

  test.each(["before", "after"] as const)(
    "gets its limits in a shard that splits off just %s they are stored",
    async (when) => {
      nodes.events.push({
        when: "before",
        matches: isCommand("create"),
        happen: () => nodes.cluster.pass(50),
      });
      nodes.events.push({ when, matches: isCommand("metadata"), happen: splitInSight });
      expect((await limit(5)).status).toBe(200);
      for (const node of ["main/1", "main~8/1"]) expectLimit(node, 5);
    },
  );

  test("has each log counted once, although a split comes during the count", async () => {
    const { logs, bytes } = (await api.send("GET", path)).json;
    nodes.events.push({ when: "after", matches: isQuery("usage"), happen: splitInSight });
    expect((await api.send("GET", path)).json).toMatchObject({ logs, bytes, complete: true });
  });

  test("with endless logs is counted in a bounded number of calls, although shards turn up meanwhile", async () => {
    splitShard(nodes);
    splitShard(nodes, "main~8");
    const ask = nodes.ask.bind(nodes);
    const endless = { kind: "usage", logs: 1, bytes: 1, rows: 1, next: "log-z" } as const;
    vi.spyOn(nodes, "ask").mockImplementation(async (to, request, asked) => {
      const reply = await ask(to, request, asked);
      return isQuery("usage")(request) ? { ...reply, answer: { ...reply.answer, result: endless } } : reply;
    });
    expect((await newIsolate(nodes).send("GET", path)).json).toMatchObject({ complete: false });
    expect(nodes.asked.map(({ request }) => request).filter(isQuery("usage")).length).toBeLessThanOrEqual(
      400 + 3,
    );
  });
});

test("one member of the old shard leads a new isolate on, although it has started again and knows no commit", async () => {
  const empty = runningNodes();
  splitShard(empty);
  await newIsolate(empty).send("PUT", `/v1/logs/${high}`);
  loseMajority(empty);
  empty.cluster.restart("main/3");
  expect(empty.cluster.node("main/3").status()?.commitIndex).toBe(0);
  expect((await newIsolate(empty).read(high)).status).toBe(200);
});
