// A node's region comes from the cluster. `TIMBERLINE_REGIONS` is only a new isolate's first guess.

import fc from "fast-check";
import { expect, test } from "vitest";
import { locations, type Region } from "../../../src/protocol/platform/regions.ts";
import type { ScriptedNodes } from "../../simulation/scripted/nodes.ts";
import { newIsolate, runningNodes } from "../../support/routing/running-nodes.ts";
import { searchSize } from "../../support/suite/nightly.ts";
import { Harness } from "../../support/worker/api/harness.ts";

const pool: Region[] = ["wnam", "enam", "weur", "eeur", "apac", "oc"];

const listOf = (length: number) => fc.shuffledSubarray(pool, { minLength: length, maxLength: length });
const lists = fc.constantFrom(3, 1, 5).chain(listOf);

/** The regions of a cluster, the list that its Worker has now, and the region of the clients. */
const scenes = lists.chain((made) =>
  fc.record({
    made: fc.constant(made),
    listed: fc.oneof(fc.shuffledSubarray(made, { minLength: made.length }), lists),
    home: fc.constantFrom(...made),
  }),
);

const runs = { numRuns: searchSize({ usual: 15, nightly: 300 }) };

const isolateWith = (nodes: ScriptedNodes, listed: readonly Region[]): Harness =>
  newIsolate(nodes, { TIMBERLINE_LOCAL: "on", TIMBERLINE_REGIONS: listed.join() });

async function clusterIn(regions: readonly Region[], options = {}): Promise<ScriptedNodes> {
  const nodes = runningNodes({ regions, options });
  await isolateWith(nodes, regions).send("PUT", "/v1/logs/a");
  return nodes;
}

let producers = 0;

async function append(api: Harness, from: Region, hasProducer: boolean): Promise<void> {
  const producer = { "Producer-Id": `p${producers++}`, "Producer-Epoch": "0", "Producer-Seq": "0" };
  const headers = { "Content-Type": "application/json", ...(hasProducer && producer) };
  const init = { body: '{"records":[{"data":"x"}]}', headers, cf: locations[from] };
  expect((await api.send("POST", "/v1/logs/a/records", init)).status).toBe(200);
}

/** The nodes that `work` asks, in order, without the question of who leads. */
async function routeOf(nodes: ScriptedNodes, work: () => Promise<unknown>): Promise<readonly number[]> {
  nodes.asked.length = 0;
  await work();
  return nodes.asked.map(({ node }) => node);
}

test("once an isolate knows the leader, it takes the same ways whatever its list says", async () => {
  await fc.assert(
    fc.asyncProperty(scenes, fc.boolean(), async ({ made, listed, home }, hasProducer) => {
      const nodes = await clusterIn(made);
      const waysWith = async (list: readonly Region[]) => {
        const api = isolateWith(nodes, list);
        // A node that forwards the first append does not name the leader.
        for (let sent = 0; sent < 2; sent++) await append(api, home, hasProducer);
        const appended = await routeOf(nodes, () => append(api, home, hasProducer));
        const near = nodes.asked.map(({ request }) => "near" in request && request.near);
        const read = await routeOf(nodes, () => api.send("GET", "/v1/logs/a", { cf: locations[home] }));
        return { appended, near, read };
      };
      const right = await waysWith(made);
      expect(right.read).toEqual([made.indexOf(home) + 1]);
      expect(await waysWith(listed)).toEqual(right);
    }),
    runs,
  );
});

test("a new isolate opens a session at the nearest node", async () => {
  await fc.assert(
    fc.asyncProperty(scenes, async ({ made, listed, home }) => {
      const nodes = await clusterIn(made);
      const init = { headers: { Upgrade: "websocket" }, cf: locations[home] };
      await isolateWith(nodes, listed).request("GET", "/v1/sessions", init);
      expect(nodes.sockets.map(({ node }) => node)).toEqual([made.indexOf(home) + 1]);
    }),
    runs,
  );
});

test("the leader stays with its writers, even if each append comes from a new isolate", async () => {
  const writers = { windowMs: 1_000, windows: 1, coolDownMs: 0, appendsMin: 2, share: 0.6 };
  await fc.assert(
    fc.asyncProperty(scenes, fc.boolean(), async ({ made, listed }, hasProducer) => {
      const nodes = await clusterIn(made, { writers, sleepAfterMs: 60_000 });
      for (let sent = 0; sent < 8; sent++) {
        await append(isolateWith(nodes, listed), made[0] as Region, hasProducer);
        nodes.cluster.pass(300);
      }
      expect(nodes.cluster.node(1).status()).toMatchObject({ role: "leader", currentTerm: 1 });
    }),
    runs,
  );
});

test("with the right list, a new isolate needs one RPC, and only its first answer lists the members", async () => {
  const nodes = await clusterIn(["weur", "enam", "wnam"]);
  const ask = nodes.ask.bind(nodes);
  const listed: boolean[] = [];
  nodes.ask = async (to, request, options) => {
    const reply = await ask(to, request, options);
    listed.push(reply.members !== null);
    return reply;
  };
  const api = isolateWith(nodes, ["weur", "enam", "wnam"]);
  for (let sent = 0; sent < 3; sent++) await append(api, "weur", true);
  expect(listed).toEqual([true, false, false]);
});

test("a cluster that was half made is finished in its own regions", async () => {
  await fc.assert(
    fc.asyncProperty(listOf(3), lists, async (made, listed) => {
      const vars = { TIMBERLINE_LOCAL: "on", TIMBERLINE_SHARDS: "2" };
      const first = new Harness({ ...vars, TIMBERLINE_REGIONS: made.join() });
      const { nodes, cluster } = first;
      const prepare = nodes.prepare.bind(nodes);
      nodes.prepare = (to, identity) => (to.id === 1 ? prepare(to, identity) : Promise.resolve(false));
      await expect(first.bootstrap()).rejects.toMatchObject({ kind: "cluster-incomplete" });
      nodes.prepare = prepare;

      const api = newIsolate(nodes, { ...vars, TIMBERLINE_REGIONS: listed.join() });
      expect((await api.send("GET", "/v1/logs")).status).toBe(200);
      for (const shard of ["main", "main~8"])
        expect([1, 2, 3].map((id) => cluster.node(`${shard}/${id}`).identity?.region)).toEqual(made);
    }),
    runs,
  );
});

test("the status of a cluster that is down names the regions that the isolate has heard", async () => {
  const nodes = await clusterIn(["wnam", "enam", "weur"]);
  const api = isolateWith(nodes, ["weur", "wnam", "enam"]);
  await api.read("a");
  for (const id of [1, 2, 3]) nodes.down.add(`main/${id}`);
  const { members } = (await api.send("GET", "/v1/cluster")).json;
  expect(members).toMatchObject([{ region: "wnam" }, { region: "enam" }, { region: "weur" }]);
});
