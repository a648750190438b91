import fc from "fast-check";
import { expect, test } from "vitest";
import { Shares } from "../../../src/protocol/transport/rate-limiter.ts";

/** Takes places, one by one, until there is no room. */
function fill(shares: Shares, tenant: string): number {
  let taken = 0;
  for (; shares.hasRoom(tenant, 1); taken += 1) shares.take(tenant, 1);
  return taken;
}

test("each tenant that takes all it can leaves as much for the next", () => {
  const shares = new Shares(64);
  expect(["a", "b", "c", "d"].map((tenant) => fill(shares, tenant))).toEqual([64, 32, 16, 8]);
  expect(shares.hasRoom("a", 1)).toBe(false);
});

test("what is given back is shared anew, until greedy tenants hold the same", () => {
  const shares = new Shares(60);
  const held = { a: fill(shares, "a"), b: 0 };
  for (let round = 0; round < 100; round += 1) {
    shares.giveBack("a", 1);
    held.b += fill(shares, "b");
    held.a += fill(shares, "a") - 1;
  }
  expect(held).toEqual({ a: 40, b: 40 });
});

test("whatever is taken and given back, no tenant takes more than it leaves free, and nothing is lost", () => {
  const step = fc.record({
    tenant: fc.constantFrom("a", "b", "c"),
    amount: fc.integer({ min: 0, max: 50 }),
    isTaken: fc.boolean(),
  });
  fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      const shares = new Shares(100);
      const held = { a: 0, b: 0, c: 0 };
      for (const { tenant, amount, isTaken } of steps) {
        if (isTaken && shares.hasRoom(tenant, amount)) {
          shares.take(tenant, amount);
          held[tenant] += amount;
          expect(held[tenant]).toBeLessThanOrEqual(200 - shares.total);
        } else if (!isTaken && held[tenant] >= amount) {
          shares.giveBack(tenant, amount);
          held[tenant] -= amount;
        }
      }
      for (const tenant of ["a", "b", "c"] as const) shares.giveBack(tenant, held[tenant]);
      expect(shares.total).toBe(0);
      expect(fill(shares, "a")).toBe(100);
    }),
  );
});
