import { Context } from "hono";
import { SignJWT } from "jose";
import { describe, expect, test, vi } from "vitest";
import type { Env } from "../../../../src/protocol/platform/env.ts";
import { createApi } from "../../../../src/routing/context.ts";
import type { World } from "../../../../src/routing/world.ts";
import { ANONYMOUS } from "../../../../src/worker/auth/anonymous.ts";
import { Admission } from "../../../../src/worker/http/admission.ts";
import type { AppEnv } from "../../../../src/worker/http/request-context.ts";
import { Harness, problem, withLog } from "../../../support/worker/api/harness.ts";

const vars = { TIMBERLINE_ADMIN_TOKEN: "admin", TIMBERLINE_JWT_SECRET: "secret" };
const admin = { Authorization: "Bearer admin" };
const nested = "[".repeat(200_000);

async function tenant(prefix: string): Promise<Record<string, string>> {
  const token = new SignJWT({ actions: ["append"], prefix }).setProtectedHeader({ alg: "HS256" });
  return {
    Authorization: `Bearer ${await token.sign(new TextEncoder().encode(vars.TIMBERLINE_JWT_SECRET))}`,
  };
}

/** A Worker to which tenant a has sent a large body that reached no node. */
async function afterLargeBody(
  headers: Record<string, string>,
  TIMBERLINE_TENANT_QUOTA = "0.005",
): Promise<Harness> {
  const api = new Harness({ ...vars, TIMBERLINE_TENANT_QUOTA });
  for (const log of ["a", "b"]) await api.send("PUT", `/v1/logs/${log}`, { headers: admin });
  expect(await api.append("a", nested, { ...(await tenant("a")), ...headers })).toMatchObject({
    status: 400,
  });
  api.slept.length = 0;
  return api;
}

const record = '{"records":[{"data":"x"}]}';

test.each([
  ["with", { "Content-Length": `${nested.length}` }],
  ["without", {}],
])(
  "after a large body %s a length only its tenant waits, and the wait counts as part of its command",
  async (_, headers) => {
    const api = await afterLargeBody(headers);
    for (const other of [admin, await tenant("b")])
      expect((await api.append("b", record, other)).status).toBe(200);
    expect(api.slept).toEqual([]);
    const [ask, beganAt] = [vi.spyOn(api.nodes, "ask"), api.cluster.now];
    expect((await api.append("a", record, await tenant("a"))).status).toBe(200);
    expect(api.cluster.now - beganAt).toBeGreaterThan(500);
    expect(ask.mock.lastCall?.[1]).toMatchObject({ beganAt });
  },
);

test("a tenant far beyond its quota is refused, slowly, and no node hears of it", async () => {
  const api = await afterLargeBody({}, "0.001");
  const ask = vi.spyOn(api.nodes, "ask");
  const answer = await api.append("a", record, await tenant("a"));
  expect(answer).toMatchObject(problem(429, "too-many-requests"));
  expect([answer.headers.get("Retry-After"), api.slept, ask.mock.calls]).toEqual(["1", [1_000], []]);
});

test.each([
  ["appends-limit", problem(429, "too-many-requests")],
  ["bytes-limit", problem(403, "quota-exceeded")],
  ["logs-limit", problem(403, "quota-exceeded")],
] as const)("a leader's %s is the answer at once", async (reason, expected) => {
  const api = await withLog();
  await api.append("a", record);
  const ask = vi
    .spyOn(api.nodes, "ask")
    .mockResolvedValue({ answer: { kind: "failure", reason, leader: 1 }, members: null });
  expect(await api.append("a", record)).toMatchObject(expected);
  expect(ask).toHaveBeenCalledOnce();
});

test("a body that is announced and never read costs its tenant nothing", async () => {
  const api = await afterLargeBody({});
  const announced = { ...(await tenant("b")), "Content-Length": "99999999" };
  expect((await api.append("a", "", announced)).status).toBe(403);
  expect([(await api.append("b", record, await tenant("b"))).status, api.slept]).toEqual([200, []]);
});

test.each([
  [admin, 400],
  [{}, 401],
])("an endless body of single bytes is not read for long, with the headers %j", async (headers, status) => {
  let chunks = 0;
  const body = new ReadableStream({
    pull(controller) {
      chunks += 1;
      controller.enqueue(new Uint8Array(1));
    },
  });
  expect((await new Harness(vars).append("a", body, headers)).status).toBe(status);
  expect(chunks).toBeLessThan(10_000);
});

describe("an anonymous reader", () => {
  const from = (address: string) => ({ "CF-Connecting-IP": address });

  /** Reads a public page of 1 MB. No sleep takes time, as if all requests came at once. */
  async function publicPage() {
    const api = new Harness({ ...vars, TIMBERLINE_PUBLIC_LOGS: "on", TIMBERLINE_TENANT_QUOTA: "0.05" });
    await api.sendJson("PUT", "/v1/logs/a", { public: true }, admin);
    await api.append("a", "x".repeat(1_000_000), { ...admin, "Content-Type": "text/plain" });
    vi.spyOn(api.nodes.world, "sleep").mockResolvedValue();
    return async (headers: Record<string, string>) =>
      (await api.send("GET", "/v1/logs/a/records", { headers })).status;
  }

  test("is served after its wait, although others at its address have filled the queue behind it", async () => {
    const waits = Promise.withResolvers<void>();
    const api = createApi({ now: () => 0, sleep: () => waits.promise } as unknown as World);
    const { admit } = new Admission(api);
    const crowd = Array.from({ length: 1_000 }, () => {
      const request = new Request("http://log.test", { headers: from("192.0.2.1") });
      return admit(new Context<AppEnv>(request, { env: {} as Env }), ANONYMOUS);
    });
    waits.resolve();
    const served = (await Promise.allSettled(crowd)).filter(({ status }) => status === "fulfilled");
    // The burst and the longest wait are 5.5 s, and a request takes 16 ms of its address's quota.
    expect(served.length).toBe(Math.ceil(5_500 / 16));
  });

  test("is not charged for a body that it only declares", async () => {
    const read = await publicPage();
    const declared = { "Content-Length": "16000000" };
    expect(await Promise.all([read(declared), read(declared), read({})])).toEqual([200, 200, 200]);
  });

  test.each([
    [() => "192.0.2.1", "192.0.2.2"],
    [(at: number) => `2001:db8::${at}:1:1:1`, "2001:db8:0:1::1"],
  ])("can't use up the time of readers at other addresses (%#)", async (own, other) => {
    const read = await publicPage();
    for (let at = 0; at < 40; at += 10)
      await Promise.all(Array.from({ length: 10 }, (_, more) => read(from(own(at + more)))));
    expect([await read(from(own(99))), await read(from(other))]).toEqual([429, 200]);
  });
});
