/** What the Worker does when Cloudflare refuses its calls with "Durable Object is overloaded". */

import { describe, expect, test } from "vitest";
import { askNode, type NodeLink } from "../../../src/protocol/transport/rpcs.ts";
import type { NodeId } from "../../../src/raft/types.ts";
import { Harness, newNodes, problem } from "../../support/worker/api/harness.ts";

const body = '{"records":[{"data":"x"}]}';
const producer = (id: number) => ({ "Producer-Id": `p${id}`, "Producer-Epoch": "0", "Producer-Seq": "0" });

const error = Object.assign(new Error("Durable Object is overloaded."), { overloaded: true });
const link = { name: "main/1", origin: "", stub: { fetch: () => Promise.reject(error) } };

// Node.js lacks the method that puts a short request into a header.
const long = { kind: "leader", tenant: "x".repeat(3_000) } as const;
const terms = { timeoutMs: 1_000, forwarded: false, knownIndex: null };
const refusal = await askNode(link as unknown as NodeLink, long, terms);

/** By default, it never sleeps. */
async function awakeCluster(sleepAfterMs = 0): Promise<Harness> {
  const api = new Harness({ TIMBERLINE_LOCAL: "on", TIMBERLINE_DISTANT: "on" }, newNodes({ sleepAfterMs }));
  await api.send("PUT", "/v1/logs/a");
  await api.append("a", body);
  return api;
}

/** All requests to these nodes are refused after 30 ms, those of peers too. Counts the refusals. */
function overload({ cluster: { network, world } }: Harness, ids: readonly NodeId[]) {
  const call = network.call.bind(network);
  const refused = { calls: 0 };
  network.call = (from, to, request, options, done) => {
    if (!ids.includes(to.id)) return call(from, to, request, options, done);
    refused.calls += 1;
    world.after(30, () => done({ ...refusal, arrivedAt: 0 }));
  };
  return refused;
}

describe.each([
  ["plain appends", (api: Harness) => api.append("a", body)],
  ["appends of producers", (api: Harness, id: number) => api.append("a", body, producer(id))],
  ["reads", (api: Harness) => api.read("a")],
])("%s", (_, send) => {
  /** Sends 50 requests a second, and returns their statuses. */
  async function steadily(api: Harness, count: number): Promise<readonly number[]> {
    const replies = [];
    while (replies.length < count) {
      replies.push(send(api, replies.length));
      await api.nodes.world.sleep(20);
    }
    return (await Promise.all(replies)).map(({ status }) => status);
  }

  test.each([
    { ids: [1], isNew: false },
    { ids: [1], isNew: true },
    { ids: [1, 2, 3], isNew: true },
  ])("are held back, and end with 429, if the leader is overloaded: %j", async ({ ids, isNew }) => {
    const api = await awakeCluster();
    const refused = overload(api, ids);
    expect(new Set(await steadily(isNew ? api.sibling() : api, 200))).toEqual(new Set([429]));
    expect(refused.calls).toBeLessThanOrEqual(30 * ids.length);
  });

  test("all succeed if only a follower is overloaded", async () => {
    const api = await awakeCluster();
    api.cluster.makeLeader(2);
    overload(api, [1]);
    expect(new Set(await steadily(api.sibling(), 30))).toEqual(new Set([200]));
  });

  test("find the successor of a leader that stays overloaded", async () => {
    const api = await awakeCluster();
    overload(api, [1]);
    await steadily(api, 150);
    api.cluster.makeLeader(2);
    await api.nodes.world.sleep(1_000);
    expect(await send(api, 0)).toMatchObject({ status: 200 });
  });

  test.each([false, true])("replace a sleeping leader that gets no call (new isolate: %s)", async (isNew) => {
    const api = await awakeCluster(1_000);
    api.cluster.untilAsleep();
    overload(api, [1]);
    api.cluster.isolate(1);
    await send(isNew ? api.sibling() : api, 0);
    await api.nodes.world.sleep(10_000);
    expect(await send(api, 1)).toMatchObject({ status: 200 });
  });
});

test("a follower reports its leader's overload as shedding, which sessions and older Workers know", async () => {
  const api = await awakeCluster();
  overload(api, [1]);
  expect(api.cluster.ask(2, { kind: "read-index" })).toMatchObject({ reason: "overloaded", leader: 1 });
});

test("a tenant at its limit does not make the isolate forget the leader", async () => {
  const api = await awakeCluster();
  api.cluster.makeLeader(3);
  await api.append("a", body);
  api.nodes.asked.length = 0;
  api.nodes.faults.set("main/3", ["appends-limit"]);
  expect(await api.append("a", body)).toMatchObject(problem(429, "too-many-requests"));
  await api.append("a", body, producer(0));
  expect(api.nodes.asked.map(({ node }) => node)).toEqual([3, 3]);
});
