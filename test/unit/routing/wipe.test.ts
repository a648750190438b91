/** A test's `reset()` empties all objects, while the isolate and its clients keep their memory. */
import { beforeEach, expect, test } from "vitest";
import { Timberline } from "../../../src/client/index.ts";
import { splitShard } from "../../support/routing/running-nodes.ts";
import { api, beginScene, change, dataOf, high, low, nodes } from "./split-scene.ts";

let client: Timberline;

beforeEach(async () => {
  await beginScene();
  const url = "http://timberline.localhost";
  client = new Timberline({
    url,
    fetch: (address, init) => api.request(init.method ?? "GET", address.slice(url.length), init),
    retryForMs: 0,
  });
});

function wipe(): void {
  for (const shard of ["main", "main~8"])
    for (let id = 1; id <= 6; id += 1) nodes.cluster.wipe(`${shard}/${id}`);
  nodes.bootstrapRecords.clear();
}

test.each([
  ["a plain cluster", low, () => {}],
  ["replaced members", low, () => change(3, [1, 2, 3])],
  ["the first shard of a split", low, () => splitShard(nodes)],
  ["the new shard of a split", high, () => splitShard(nodes)],
])("after a wipe of %s, the same client creates its log again", async (_, name, prepare) => {
  await prepare();
  const log = client.log(name);
  await log.append({ data: "before" });
  wipe();
  expect(await log.append({ data: "after" })).toMatchObject({ start: 0, created: true });
  // The client's `min_index` is ahead of the new cluster.
  expect(await log.page({ consistency: "local" })).toMatchObject({ records: [{ data: "after" }] });
  expect(await client.logsPage()).toMatchObject({ logs: [{ name }] });
});

test("a producer creates its log again too", async () => {
  const producer = client.log(low).producer();
  await producer.append({ data: "before" });
  wipe();
  await producer.append({ data: "after" });
  await producer.close();
  expect(await dataOf(low)).toEqual(["after"]);
});

test("a deleted log stays deleted for both", async () => {
  const log = client.log(low);
  const writers = [log, log.producer()];
  for (const writer of writers) await writer.append({ data: "before" });
  await api.send("DELETE", `/v1/logs/${low}`);
  for (const writer of writers) await expect(writer.append({ data: "after" })).rejects.toThrow("was deleted");
  expect(await dataOf(low)).toBeUndefined();
});
