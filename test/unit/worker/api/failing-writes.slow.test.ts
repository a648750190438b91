import { describe, expect, test } from "vitest";
import { locations } from "../../../../src/protocol/platform/regions.ts";
import { evictIdleNodes, failWrites } from "../../../support/node/quiet-shard.ts";
import { type Harness, withLog } from "../../../support/worker/api/harness.ts";

const regions = ["wnam", "enam", "weur"] as const;

async function asleep(evictionLoses: "memory" | "isolate" = "memory"): Promise<Harness> {
  const api = await withLog();
  evictIdleNodes(api.cluster, evictionLoses);
  api.cluster.pass(60_000);
  return api;
}

/** Like every request here, it comes from a new isolate. */
async function append(api: Harness, region: (typeof regions)[number]): Promise<number> {
  const body = JSON.stringify({ records: [{ data: "x" }] });
  const init = { body, headers: { "Content-Type": "application/json" }, cf: locations[region] };
  return (await api.sibling().send("POST", "/v1/logs/a/records", init)).status;
}

const paths = ["/alertz", "/readyz", "/v1/cluster", "/metrics"] as const;

/** The command line and the dashboard show the verdicts of `/v1/cluster`. */
async function saysDown(api: Harness, path: (typeof paths)[number]): Promise<boolean> {
  const { status, json, text } = await api.sibling().send("GET", path);
  if (path === "/v1/cluster") return json.verdicts[0]?.level === "down" && json.verdicts[0].must_act;
  return path === "/metrics" ? /level="down".* [1-9]/.test(text) : status === 503;
}

async function expectAll(api: Harness, isDown: boolean): Promise<void> {
  for (const path of paths) expect([path, await saysDown(api, path)]).toEqual([path, isDown]);
}

async function expectUpWithoutWrites(api: Harness): Promise<void> {
  const writes = () => api.cluster.machines.map(({ disk }) => disk.unit);
  const before = writes();
  await expectAll(api, false);
  expect(writes()).toEqual(before);
}

const majorities = [{ ids: [1, 2] }, { ids: [1, 3] }, { ids: [2, 3] }, { ids: [1, 2, 3] }];

describe.each(majorities)("a sleeping shard whose nodes $ids can't write", ({ ids }) => {
  const cases = paths.map((path, at) => [regions[at] ?? "wnam", path] as const);
  // Only a node that can write remembers anything once its isolate is gone.
  const evictionLoses = ids.length < 3 ? "isolate" : "memory";

  test.each(cases)("is down after one append from %s, at the first look at %s", async (region, path) => {
    const api = await asleep(evictionLoses);
    for (const id of ids) failWrites(api.cluster.machine(id));
    const failedAt = api.elapsedMs;
    expect(await append(api, region)).toBeGreaterThanOrEqual(500);
    api.cluster.pass(failedAt + 15_000 - api.elapsedMs);
    expect(await saysDown(api, path)).toBe(true);
    expect(api.elapsedMs - failedAt).toBeLessThan(30_000);
  });

  test("stays down without further appends, until they can write again", async () => {
    const api = await asleep(evictionLoses);
    for (const id of ids) failWrites(api.cluster.machine(id));
    expect(await append(api, "wnam")).toBeGreaterThanOrEqual(500);
    for (const ms of [600_000, 15_000]) {
      api.cluster.pass(ms);
      await expectAll(api, true);
    }
    for (const id of ids) api.cluster.machine(id).faults.heal();
    api.cluster.pass(45_000);
    expect(await saysDown(api, "/alertz")).toBe(false);
    api.cluster.pass(15_000);
    await expectUpWithoutWrites(api);
    expect(await append(api, "wnam")).toBeLessThan(300);
  });
});

test.each([1, 2, 3])(
  "a shard copes if only node %i can't write, and probes then leave it asleep",
  async (id) => {
    const api = await asleep();
    failWrites(api.cluster.machine(id));
    await append(api, regions[id - 1] ?? "wnam");
    api.cluster.pass(15_000);
    expect(await saysDown(api, "/alertz")).toBe(false);
    api.cluster.pass(30_000);
    await expectUpWithoutWrites(api);
  },
);

test("probes of a healthy, sleeping shard write no row, even after a crash and evictions", async () => {
  const api = await asleep();
  for (const region of regions) await append(api, region);
  for (const id of [1, 2, 3]) api.cluster.restart(id);
  expect(await append(api, "wnam")).toBeLessThan(300);
  api.cluster.pass(30_000);
  await expectUpWithoutWrites(api);
});

test("a deposed leader that fails to wake does not attract the appends of new isolates", async () => {
  const api = await asleep();
  failWrites(api.cluster.machine(1));
  await append(api, "wnam");
  for (const ms of [15_000, 600_000]) {
    api.cluster.pass(ms);
    expect(await append(api, "wnam")).toBe(200);
  }
});
