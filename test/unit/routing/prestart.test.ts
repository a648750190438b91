import { expect, test } from "vitest";
import { createCommand } from "../../../src/log/state.ts";
import type { Env } from "../../../src/protocol/platform/env.ts";
import { locations } from "../../../src/protocol/platform/regions.ts";
import { createApi } from "../../../src/routing/context.ts";
import { firstShard } from "../../../src/routing/shard.ts";
import { Harness } from "../../support/worker/api/harness.ts";

const vars = { TIMBERLINE_LOCAL: "on", TIMBERLINE_DISTANT: "on" };
const body = '{"records":[{"data":"x"}]}';
const producer = { "Producer-Id": "p", "Producer-Epoch": "0", "Producer-Seq": "0" };

/** Node 1 has led, and all nodes were evicted in their sleep. They are a round trip of 66 ms apart. */
async function evicted(startMs: number, regions = "wnam,enam,weur"): Promise<Harness> {
  const api = new Harness({ ...vars, TIMBERLINE_REGIONS: regions });
  const { cluster, nodes } = api;
  await api.send("PUT", "/v1/logs/a");
  cluster.pass(300_000);
  cluster.network.latencyMs = 33;
  for (const machine of cluster.machines) {
    machine.crash(0);
    cluster.network.delayStart(machine, startMs);
  }
  nodes.prestarted.length = 0;
  return api;
}

const requests = {
  "a plain append": { method: "POST", body, headers: { "Content-Type": "application/json" } },
  "a producer's append": {
    method: "POST",
    body,
    headers: { "Content-Type": "application/json", ...producer },
  },
  "a read": { method: "GET" },
};

test.each(Object.entries(requests))("%s waits for one start of 700 ms", async (_, { method, ...init }) => {
  for (const cf of [locations.wnam, locations.weur])
    for (const isNew of [false, true]) {
      const api = await evicted(700);
      const since = api.elapsedMs;
      const { status } = await (isNew ? api.sibling() : api).send(method, "/v1/logs/a/records", {
        ...init,
        cf,
      });
      expect(status).toBe(200);
      expect(api.elapsedMs - since).toBeLessThanOrEqual(1_000);
      expect(api.cluster.node(1).status()).toMatchObject({ role: "leader", currentTerm: 1 });
    }
});

test("an isolate starts the other members once for each pause, with their location hints", async () => {
  const api = await evicted(700);
  await Promise.all(Array.from({ length: 20 }, () => api.read("a")));
  for (let sent = 0; sent < 5; sent++) {
    api.cluster.pass(8_000);
    await api.append("a", body);
  }
  expect(api.nodes.prestarted).toEqual([
    { shard: "main", id: 2, region: "enam" },
    { shard: "main", id: 3, region: "weur" },
  ]);
  api.cluster.pass(10_000);
  await api.read("a");
  expect(api.nodes.prestarted).toHaveLength(4);
});

test("a local read and the status start no further object", async () => {
  const api = await evicted(0);
  await api.read("a", "?consistency=local");
  await api.send("GET", "/v1/cluster");
  expect(api.nodes.prestarted).toEqual([]);
});

test("a session starts the other members, but the socket of a local reader does not", async () => {
  const api = await evicted(0);
  await api.read("a", "?consistency=local&wait=20000");
  expect(api.nodes.sockets).toHaveLength(1);
  expect(api.nodes.prestarted).toEqual([]);
  await api.request("GET", "/v1/sessions", { headers: { Upgrade: "websocket" } });
  expect(api.nodes.prestarted).toHaveLength(2);
});

test("a node that is only started writes no row, sets no alarm, and stays asleep", async () => {
  const { nodes, cluster } = await evicted(0);
  const effects = () => cluster.machines.map(({ database, alarm }) => [database.written, alarm.at]);
  const before = effects();
  for (const member of firstShard(vars as Env).members) nodes.prestart(member);
  cluster.pass(10_000);
  expect(effects()).toEqual(before);
  expect(cluster.machines.map(({ status }) => status?.asleep)).toEqual([true, true, true]);
});

test("a call starts its runner too, and no request starts more than three objects", async () => {
  const env = { ...vars, TIMBERLINE_REGIONS: "wnam,enam,weur,eeur,apac" } as Env;
  const { nodes, cluster } = await evicted(0, env.TIMBERLINE_REGIONS);
  const call = { env, nodes, deadline: cluster.now + 5_000, beganAt: null, location: null };
  const terms = { handler: "ledger", waitMs: 0 };
  const request = { kind: "command", command: createCommand("a"), call: terms } as const;
  await createApi(nodes.world).router.toLeader(call, firstShard(env), request);
  expect(nodes.prestarted).toEqual([
    { shard: "main", id: 1, region: "wnam", handler: "ledger" },
    { shard: "main", id: 2, region: "enam" },
    { shard: "main", id: 3, region: "weur" },
  ]);
});
