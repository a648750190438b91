import { assert, expect, test } from "vitest";
import type { Figures } from "./workloads/load/goals.ts";
import { scenarios } from "./workloads/load/scenario.ts";
import { simulateLoad, withLoad } from "./workloads/load/simulate.ts";

async function play(name: keyof typeof scenarios): Promise<Figures> {
  const { figures, finding } = await simulateLoad(1, scenarios[name]);
  expect(finding, `npm run sim:load -- --scenario ${name}`).toBeNull();
  assert(figures !== null);
  return figures;
}

test("100 requests a second make at most 3 calls each without a leader, and recover within 5 s", async () => {
  const { requests, callsPerRequest, recoveryMs } = await play("outage");
  expect(requests).toBeGreaterThan(700);
  expect(callsPerRequest).toBeLessThanOrEqual(3);
  expect(recoveryMs).toBeLessThanOrEqual(5_000);
});

test.each(["outage-lone", "outage-lone-hang"] as const)(
  "a lone append makes at most 20 calls: %s",
  async (name) => {
    const { requests, callsPerRequest } = await play(name);
    expect(requests).toBe(1);
    expect(callsPerRequest).toBeGreaterThanOrEqual(3);
    expect(callsPerRequest).toBeLessThanOrEqual(20);
  },
);

test("an isolate recovers within 5 s although the requests that search are cancelled", async () => {
  const { recoveryMs } = await play("outage-cancelled");
  expect(recoveryMs).toBeLessThanOrEqual(5_000);
});

test("at three times its capacity a leader stays, serves 70 % of it, and refuses the rest quickly", async () => {
  const { goodput, elections, failures, refusalMs, recoveryMs } = await play("burst-many");
  expect(goodput).toBeGreaterThanOrEqual(0.7);
  expect({ elections, failures }).toEqual({ elections: 0, failures: 0 });
  expect(refusalMs).toBeLessThanOrEqual(1_000);
  expect(recoveryMs).toBeLessThanOrEqual(5_000);
});

test("a leader stays although a burst makes Cloudflare refuse its followers' probes", async () => {
  const scenario = { ...scenarios["burst-many"], queuedMax: 20, faultMs: 9_000 };
  const { figures, finding } = await simulateLoad(1, scenario);
  expect(finding).toBeNull();
  expect(figures?.elections).toBe(0);
});

test("a busy leader still hands over if the RPCs to it fail in another way", async () => {
  const setup = { seed: 1, scenario: { ...scenarios.outage, capacity: 500 }, readable: false };
  const { finding } = await withLoad(setup, async ({ cluster, traffic }) => {
    const [leader] = cluster.leaders;
    assert(leader !== undefined);
    leader.symptoms = { failing: 0.3, isInboundOnly: true };
    await traffic.send(200, 12_000, 0);
    expect(leader.status?.role).toBe("follower");
    leader.symptoms = null;
    await traffic.drain();
  });
  expect(finding).toBeNull();
});

test("with a follower down and the round trips tripled, 80 requests a second are all served", async () => {
  const { requests, refusals, failures } = await play("detour");
  expect(requests).toBeGreaterThan(700);
  expect({ refusals, failures }).toEqual({ refusals: 0, failures: 0 });
});
