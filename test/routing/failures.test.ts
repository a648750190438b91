/** What the Worker does when Cloudflare refuses its calls with "Durable Object is overloaded". */

import { describe, expect, test } from "vitest";
import { askNode, type NodeLink } from "../../src/protocol/transport/calls.ts";
import type { NodeId } from "../../src/raft/types.ts";
import { type Harness, problem, withLog } from "../worker/api/harness.ts";
import { newIsolate } from "./running-nodes.ts";

const body = '{"records":[{"data":"x"}]}';
const producer = (id: number) => ({ "Producer-Id": `p${id}`, "Producer-Epoch": "0", "Producer-Seq": "0" });

const error = Object.assign(new Error("Durable Object is overloaded."), { overloaded: true });
const link = { name: "main/1", origin: "", stub: { fetch: () => Promise.reject(error) } };

// Node.js lacks the method that puts a short request into a header.
const long = { kind: "leader", tenant: "x".repeat(3_000) } as const;
const terms = { timeoutMs: 1_000, forwarded: false, knownIndex: null };
const byPlatform = await askNode(link as unknown as NodeLink, long, terms);
const byLeader = { answer: { kind: "failure", reason: "overloaded", leader: 1 }, members: null } as const;

/** All requests to these nodes are refused after 30 ms, those of peers too. Counts the refusals. */
function overload({ cluster: { network, world } }: Harness, ids: readonly NodeId[], refusal = byPlatform) {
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

  async function refusedCalls(isNew: boolean, ids: readonly NodeId[], refusal = byPlatform): Promise<number> {
    const api = await withLog();
    const refused = overload(api, ids, refusal);
    expect(new Set(await steadily(isNew ? newIsolate(api.nodes) : api, 200))).toEqual(new Set([429]));
    console.log("REFUSED", _, ids, isNew, refusal.answer, refused.calls);
    return refused.calls;
  }

  test("end with 429, and are held back about as well as if the leader had shed them", async () => {
    const ifShed = await refusedCalls(false, [1], byLeader);
    expect(await refusedCalls(false, [1])).toBeLessThanOrEqual(2 * ifShed);
    expect(await refusedCalls(true, [1])).toBeLessThanOrEqual(2 * ifShed);
    expect(await refusedCalls(true, [1, 2, 3])).toBeLessThanOrEqual(3 * ifShed);
  });

  test("all succeed if only a follower is overloaded", async () => {
    const api = await withLog();
    api.cluster.makeLeader(2);
    overload(api, [1]);
    expect(new Set(await steadily(newIsolate(api.nodes), 30))).toEqual(new Set([200]));
  });

  test("find the successor of a leader that stays overloaded", async () => {
    const api = await withLog();
    overload(api, [1]);
    await steadily(api, 150);
    console.log("REFUSED", JSON.stringify([1,2,3].map(i=>{const s=api.cluster.node(i).status();return [s.role,s.currentTerm,s.leader,s.asleep]})));
    api.cluster.makeLeader(2);
    await api.nodes.world.sleep(1_000);
    expect(await send(api, 0)).toMatchObject({ status: 200 });
  });
});

test("a follower reports its leader's overload as shedding, which sessions and older Workers know", async () => {
  const api = await withLog();
  overload(api, [1]);
  expect(api.cluster.ask(2, { kind: "read-index" })).toMatchObject({ reason: "overloaded", leader: 1 });
});

test("a tenant at its limit does not make the isolate forget the leader", async () => {
  const api = await withLog();
  api.cluster.makeLeader(3);
  await api.append("a", body);
  api.nodes.asked.length = 0;
  api.nodes.faults.set("main/3", ["appends-limit"]);
  expect(await api.append("a", body)).toMatchObject(problem(429, "too-many-requests"));
  await api.append("a", body, producer(0));
  expect(api.nodes.asked.map(({ node }) => node)).toEqual([3, 3]);
});
