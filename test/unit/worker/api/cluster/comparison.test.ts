// `doctor --compare`, through the client and the Worker, on simulated nodes.

import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Timberline } from "../../../../../src/client/timberline.ts";
import { comparisonChecks } from "../../../../../src/tools/cli/commands/compare.ts";
import { garbleRecords } from "../../../../support/node/comparison/planted.ts";
import { Harness } from "../../../../support/worker/api/harness.ts";

let api: Harness;
let client: Timberline;
beforeEach(async () => {
  vi.spyOn(console, "error").mockReturnValue();
  api = new Harness();
  const url = "http://timberline.localhost";
  client = new Timberline({
    url,
    fetch: (address, init) => api.request(init.method ?? "GET", address.slice(url.length), init),
  });
  await client.log("a").append([{ data: "first" }]);
});
afterEach(() => void vi.restoreAllMocks());

async function compare(show = (_: string) => {}) {
  const results = [];
  for await (const result of comparisonChecks(client.cluster(), show, () => api.cluster.wait(50)))
    results.push(result);
  return results;
}

async function garble(...nodes: readonly number[]): Promise<void> {
  garbleRecords(api.cluster, ...nodes);
  await client.log("a").append([{ data: "second" }]);
}

test("shows its progress, and outlasts the leader", async () => {
  for (let left = 6; left > 0; left -= 1) await client.log("a").append([{ data: "x".repeat(600_000) }]);
  const show = vi.fn().mockImplementationOnce(() => api.cluster.makeLeader(2));
  expect(await compare(show)).toEqual([{ level: "well", text: "All nodes have the same data." }]);
  expect(show).toHaveBeenCalledWith(expect.stringMatching(/^Compared 2\.\d Mi?B/));
});

test("does not vouch for a node that is down", async () => {
  api.cluster.stop(3);
  expect(await compare()).toEqual([{ level: "warning", text: expect.stringMatching(/node 3.* missed/) }]);
});

test.each([1, 2])("names node %i, which the status blames and reads avoid", async (id) => {
  await garble(id);
  expect(await compare()).toEqual([{ level: "down", text: expect.stringContaining(`replace ${id}`) }]);
  const { verdicts } = await client.cluster().status();
  expect(verdicts).toMatchObject([{ kind: "replicas-differ", nodes: [id], mustAct: true }]);
  const page = await api.sibling().send("GET", "/v1/logs/a/records?consistency=local");
  expect(page.text).toContain("second");
});

test("blames nobody if no two nodes agree", async () => {
  await garble(2, 3);
  expect(await compare()).toEqual([{ level: "down", text: expect.stringContaining("no majority") }]);
  const verdicts = [{ kind: "replicas-differ", nodes: [], mustAct: true }];
  expect(await client.cluster().status()).toMatchObject({ leader: 1, verdicts });
});

test("advises no replacement on the word of a node and its copy", async () => {
  const { cluster } = api;
  await garble(1);
  await cluster.wait(1_000);
  cluster.compact(1, 2, 3);
  cluster.wipe(2);
  await client.log("a").describe();
  await cluster.waitUntil(() => String(cluster.node(1).configuration?.voters) === "1,3,4");
  expect(await compare()).toEqual([{ level: "down", text: expect.stringContaining("Replace no node") }]);
  const { verdicts } = await client.cluster().status();
  expect(verdicts).toMatchObject([{ kind: "replicas-differ", nodes: [], mustAct: true }]);
});
