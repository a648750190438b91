import fc from "fast-check";
import { expect, test } from "vitest";
import { Clock } from "../../../src/isolate/time.ts";
import { defaultCallRate } from "../../../src/log/call-rate.ts";
import { CallRates, type RatedCall, USERS_MAX } from "../../../src/node/requests/call-rates.ts";

const DAY_MS = 86_400_000;

class Leader {
  wall = 1_800_000_000_000;
  rates = this.#start({});

  #start(hints: object): CallRates {
    const clock = new Clock(() => this.wall);
    return new CallRates({ host: { now: () => this.wall }, now: () => clock.now() }, hints);
  }

  evictFor(ms: number): void {
    const hints = JSON.stringify(this.rates.sleep());
    this.wall += ms;
    this.rates = this.#start(JSON.parse(hints));
  }

  accepts(call: RatedCall): boolean {
    if (this.rates.waitMs(call) > 0) return false;
    this.rates.charge(call);
    return true;
  }

  /** How many of 200 small calls are accepted at once. */
  burst(user = "mallory", rate = defaultCallRate): number {
    return Array.from({ length: 200 }).filter(() => this.accepts({ user, rate, bytes: 1 })).length;
  }
}

const rates = fc.record({
  burstCalls: fc.integer({ min: 1, max: 10 }),
  callsPerSecond: fc.integer({ min: 1, max: 10 }),
  burstBytes: fc.integer({ min: 1_000, max: 5_000 }),
  bytesPerSecond: fc.integer({ min: 1, max: 5_000 }),
});
const step = fc.record({
  user: fc.constantFrom("anna", "ben"),
  bytes: fc.nat(1_000),
  pauseMs: fc.oneof(fc.constant(0), fc.nat(500)),
  isEvicted: fc.boolean(),
});

test("a call waits exactly until no interval would hold more than a burst and its refill", () => {
  const property = fc.property(rates, fc.array(step, { maxLength: 60 }), (rate, steps) => {
    const leader = new Leader();
    const accepted: { user: string; bytes: number; at: number }[] = [];
    for (const { user, bytes, pauseMs, isEvicted } of steps) {
      if (isEvicted) leader.evictFor(pauseMs);
      else leader.wall += pauseMs;
      const own = accepted.filter((call) => call.user === user);
      const fitsAt = (time: number): boolean =>
        own.every(({ at }, first) => {
          const calls = own.length - first + 1;
          const sum = own.slice(first).reduce((total, call) => total + call.bytes, bytes);
          return (
            1_000 * (calls - rate.burstCalls) <= (time - at) * rate.callsPerSecond &&
            1_000 * (sum - rate.burstBytes) <= (time - at) * rate.bytesPerSecond
          );
        });
      const waitMs = leader.rates.waitMs({ user, bytes, rate });
      expect(fitsAt(leader.wall + waitMs)).toBe(true);
      if (leader.accepts({ user, bytes, rate })) accepted.push({ user, bytes, at: leader.wall });
      else expect(fitsAt(leader.wall + waitMs - 1)).toBe(false);
    }
  });
  fc.assert(property);
});

test.each(["awake", "evicted"])("a clock jump locks nobody out, and gives one burst at most: %s", (how) => {
  const leader = new Leader();
  const bursts = [0, DAY_MS, -DAY_MS, 1_000].map((ms) => {
    if (how === "evicted") leader.evictFor(ms);
    else leader.wall += ms;
    return leader.burst();
  });
  expect(bursts).toEqual([100, 100, 0, 5]);
});

test("grants with different rates draw on the same buckets", () => {
  const leader = new Leader();
  const burstOf = (burstCalls: number) => leader.burst("mallory", { ...defaultCallRate, burstCalls });
  expect([100, 99, 150, 100, 150].map(burstOf)).toEqual([100, 0, 50, 0, 0]);
});

test("a crowd makes the leader forget small debts, but not a large one", () => {
  const leader = new Leader();
  leader.burst();
  for (let user = 0; user < USERS_MAX; user++)
    leader.accepts({ user: `${user}`, rate: defaultCallRate, bytes: 1 });
  expect([leader.burst(), leader.burst(`${USERS_MAX - 10}`)]).toEqual([0, 100]);
  expect(JSON.stringify(leader.rates.sleep()).length).toBeLessThan(16_384);
  leader.evictFor(0);
  expect(leader.burst()).toBe(0);
  leader.wall += 20_000;
  expect(leader.rates.sleep()).toEqual({});
});
