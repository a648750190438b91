import { execFile } from "node:child_process";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import type { Figures } from "./cluster/load/goals.ts";
import type { scenarios } from "./cluster/load/scenario.ts";
import { RequestScope, scopedCall, scopedCallback } from "./cluster/request-scope.ts";

const program = join(import.meta.dirname, "cluster/load/sim-load.ts");

/** Plays a scenario in a process of its own, because a run replaces the timers of its thread. */
async function play(name: keyof typeof scenarios): Promise<Figures> {
  const { error, output } = await new Promise<{ error: Error | null; output: string }>((resolve) =>
    execFile(process.execPath, [program, "--scenario", name], (error, output) => resolve({ error, output })),
  );
  expect(error, output).toBeNull();
  return JSON.parse(output.slice(output.lastIndexOf("\n{"))).figures;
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

test("with a follower down and the round trips tripled, 80 requests a second are all served", async () => {
  const { requests, refusals, failures } = await play("detour");
  expect(requests).toBeGreaterThan(700);
  expect({ refusals, failures }).toEqual({ refusals: 0, failures: 0 });
});

test.each([
  { hasEnded: false, expected: ["timer", "finally"] },
  { hasEnded: true, expected: [] },
])("a request resumes only while it lasts (ended: $hasEnded)", async ({ hasEnded, expected }) => {
  const resumed: string[] = [];
  const scope = new RequestScope();
  const fire = scope.run(() => {
    void scopedCall(() => Promise.resolve()).finally(() => resumed.push("finally"));
    return scopedCallback(() => resumed.push("timer"));
  });
  scope.hasEnded = hasEnded;
  fire();
  await setImmediate();
  expect(resumed).toEqual(expected);
});
