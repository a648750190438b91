/** A user's rate of calls, from the grant to the leader and back (decision 76). */
import { SignJWT } from "jose";
import { expect, test } from "vitest";
import * as z from "zod";
import type { HandlerOptions } from "../../../../src/handlers/runner/definition.ts";
import { other, setUp } from "../../../support/handlers/api/call-fixture.ts";
import { rowsContaining } from "../../../support/node/database/stored.ts";
import { Harness, problem } from "../../../support/worker/api/harness.ts";

const lot = "/v1/handlers/other/logs/lots%2Fa";
const tooMany = problem(429, "too-many-requests", { detail: expect.stringContaining("rate of calls") });
const onePerMinute = { burstCalls: 1, callsPerSecond: 1 / 60 };

async function auction(expose: HandlerOptions["expose"] = {}) {
  const options = { logs: "lots/*", expose: { call: z.string(), ...expose } };
  const handler = other(() => true, options);
  const fixture = await setUp({}, handler);
  await fixture.call("open", "open", lot);
  return fixture;
}

const bid = (user: Harness, json = "bid", headers = {}) =>
  user.sendJson("POST", `${lot}/calls`, { json }, headers);

/** How many of these bids are accepted. */
async function accepted(user: Harness, count: number, json?: string): Promise<number> {
  let sum = 0;
  for (let sent = 0; sent < count; sent++) if ((await bid(user, json)).status === 200) sum += 1;
  return sum;
}

test("a bidder can't fill the tenant's quota to lock the others out", async () => {
  const { api, as } = await auction();
  await api.sendJson("PUT", "/v1/cluster/tenants/lots%2F/limits", { bytes: 200_000 });
  const mallory = as(["call"], "lots/", "mallory");
  for (const bytes of [16_000, 1_000, 1]) await accepted(mallory, 20, "x".repeat(bytes));
  expect(await bid(as(["call"], "lots/", "anna"))).toMatchObject({ status: 200 });
  expect(await bid(mallory, "x".repeat(16_000))).toMatchObject(tooMany);
});

test("by default, a user has 100 calls and 5 a second, and 64 KiB and 2 KiB a second", async () => {
  const { api, as } = await auction();
  await bid(as(["call"], "lots/", "anna"));
  const rate = { burstCalls: 100, callsPerSecond: 5, burstBytes: 65_536, bytesPerSecond: 2_048 };
  expect(api.nodes.asked.at(-1)?.request).toMatchObject({ subject: "anna", call: { rate } });
});

test("a refused call stores nothing, and Retry-After says when it fits", async () => {
  const { app, as } = await auction();
  const user = as(["call"], "lots/", "anna");
  const large = "x".repeat(16_000);
  expect(await accepted(user, 5, large)).toBe(4);
  expect(app.read("lots/a")).toHaveLength(5);
  const waitS = Number((await bid(user, large)).headers.get("Retry-After"));
  await app.pass((waitS - 1) * 1_000);
  expect(await bid(user, large)).toMatchObject(tooMany);
  await app.pass(1_000);
  expect(await bid(user, large)).toMatchObject({ status: 200 });
});

test("repeats of a stored call are free, even with empty buckets", async () => {
  const { as } = await auction();
  const user = as(["call"], "lots/", "anna", { ...onePerMinute, burstCalls: 2 });
  const statuses = [];
  for (const id of "aaabcab") statuses.push((await bid(user, "bid", { "Idempotency-Key": id })).status);
  expect(statuses).toEqual([200, 200, 200, 200, 429, 200, 200]);
});

test("the burst fits one largest call, with the longest subject", async () => {
  const { as } = await auction({ maxCallBytes: 100_000 });
  const user = as(["call"], "lots/", "a".repeat(200), { burstBytes: 1 });
  expect(await accepted(user, 2, "x".repeat(100_000 - '{"json":""}'.length))).toBe(1);
});

test("each subject of each tenant has a rate, unless it may append", async () => {
  const { as } = await auction();
  const grants = [
    [["call"], "lots/", "anna", 1],
    [["call", "state"], "lots/", "anna", 0],
    [["call"], "lots/", "ben", 1],
    [["call", "read", "admin"], "", "anna", 1],
    [["call", "append"], "lots/", "anna", 2],
    [["call"], "lots/", undefined, 2],
  ] as const;
  for (const [actions, prefix, subject, count] of grants)
    expect(await accepted(as(actions, prefix, subject, onePerMinute), 2), `${actions}`).toBe(count);
});

test("refusals use none of the tenant's rate, and routing neither retries nor holds others back", async () => {
  const { api, as } = await auction();
  await api.sendJson("PUT", "/v1/cluster/tenants/lots%2F/limits", { appends_per_second: 2 });
  const mallory = as(["call"], "lots/", "mallory", onePerMinute);
  await bid(mallory);
  const { length } = api.nodes.asked;
  expect(await accepted(mallory, 30)).toBe(0);
  expect([api.nodes.asked.length - length, mallory.slept]).toEqual([30, []]);
  expect(await bid(as(["call"], "lots/", "anna"))).toMatchObject({ status: 200 });
});

test("waiting for an eviction brings no new burst, and stores the subject in no further row", async () => {
  const { app, as } = await auction();
  const mallory = as(["call"], "lots/", "mallory", onePerMinute);
  await bid(mallory);
  const rows = () => rowsContaining(app.cluster.machine(app.leader()).database, "mallory");
  const before = rows();
  await app.untilAsleep();
  expect(rows()).toBe(before);
  app.restart();
  expect(await bid(mallory)).toMatchObject(tooMany);
});

test("only the cluster's owner sees who is refused, and not the victims of a tenant's limit", async () => {
  const { app, api, as, client } = await auction();
  await accepted(as(["call"], "lots/", "ben", onePerMinute), 2);
  await accepted(as(["call"], "lots/", "mallory", onePerMinute), 4);
  const refusedSubjects = [
    { subject: "mallory", refusals: 3, lastRefusedAt: expect.closeTo(app.now, -2) },
    { subject: "ben", refusals: 1 },
  ];
  const cluster = client.cluster();
  expect((await cluster.tenants().next()).value).toMatchObject({ prefix: "lots/", refusedSubjects });

  await api.sendJson("PUT", "/v1/cluster/tenants/lots%2F/limits", { appends_per_second: 1 });
  expect(await accepted(as(["call"], "lots/", "anna"), 2)).toBe(1);
  expect(await cluster.tenant("lots/")).toMatchObject({ refusedSubjects });
  expect(await cluster.tenant("in/")).toMatchObject({ refusedSubjects: [] });
  const own = await as(["read"], "lots/").send("GET", "/v1/cluster/tenants/lots%2F");
  expect(own.json.refused_subjects).toEqual([]);
});

test("a signed token can set the rate, and no grant can set an invalid one", async () => {
  const { api, as } = await auction();
  const secret = "s".repeat(32);
  const worker = new Harness({ TIMBERLINE_JWT_SECRET: secret }, api.nodes);
  const bidWith = async (rate: unknown) => {
    const token = await new SignJWT({ sub: "anna", actions: ["call"], prefix: "lots/", call_rate: rate })
      .setProtectedHeader({ alg: "HS256" })
      .sign(new TextEncoder().encode(secret));
    return bid(worker, "bid", { Authorization: `Bearer ${token}` });
  };
  await bidWith({ burst_calls: 1, calls_per_second: 0.5, burst_bytes: 20_000, bytes_per_second: 4 });
  const rate = { burstCalls: 1, callsPerSecond: 0.5, burstBytes: 20_000, bytesPerSecond: 4 };
  expect(api.nodes.asked.at(-1)?.request).toMatchObject({ call: { rate } });

  const detail = expect.stringContaining("calls_per_second");
  for (const wrong of [5, { calls: 5 }, { burst_calls: 0.5 }, { bytes_per_second: 0 }])
    expect(await bidWith(wrong)).toMatchObject(problem(401, "unauthorized", { detail }));
  for (const callsPerSecond of [0, Number.NaN, Infinity]) {
    const user = as(["call"], "lots/", "anna", { callsPerSecond });
    expect(await bid(user)).toMatchObject(problem(500, "misconfigured"));
  }
});
