import fc from "fast-check";
import { expect, test } from "vitest";
import { type PermitHolder, PermitPool } from "../../../src/isolate/permit-pool.ts";

/** Takes permits, one by one, until there is no room. */
function fill(pool: PermitPool, holder: PermitHolder): number {
  let taken = 0;
  for (; pool.hasRoom(holder, 1); taken += 1) pool.take(holder, 1);
  return taken;
}

test("each tenant that takes all it can leaves as much for the next", () => {
  const pool = new PermitPool(64);
  expect(["a", "b", "c", "d"].map((tenant) => fill(pool, { tenant }))).toEqual([64, 32, 16, 8]);
  expect(pool.hasRoom({ tenant: "a" }, 1)).toBe(false);
});

test("a tenant in one handler leaves room for its other handlers, and for the handler's other tenants", () => {
  const pool = new PermitPool(480);
  expect(fill(pool, { tenant: "ann", usedIn: { handler: "mail" } })).toBe(420);
  expect(fill(pool, { tenant: "ann", usedIn: { handler: "bill" } })).toBe(40);
  expect(fill(pool, { tenant: "bob", usedIn: { handler: "mail" } })).toBe(190);
  expect(fill(pool, { tenant: "bob", usedIn: { handler: "bill" } })).toBe(26);
  expect(fill(pool, { tenant: "cy", usedIn: { handler: "mail" } })).toBe(82);
});

test("any number of tenants in one handler leave an eighth to the other handlers", () => {
  const pool = new PermitPool(480);
  for (let tenant = 0; tenant < 100; tenant += 1)
    fill(pool, { tenant: `${tenant}`, usedIn: { handler: "mail" } });
  expect(pool.free).toBeGreaterThanOrEqual(120);
});

test("what is given back is shared anew, until greedy tenants hold the same", () => {
  const pool = new PermitPool(60);
  const held = { a: fill(pool, { tenant: "a" }), b: 0 };
  for (let round = 0; round < 100; round += 1) {
    pool.giveBack({ tenant: "a" }, 1);
    held.b += fill(pool, { tenant: "b" });
    held.a += fill(pool, { tenant: "a" }) - 1;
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
      const pool = new PermitPool(100);
      const held = { a: 0, b: 0, c: 0 };
      for (const { tenant, amount, isTaken } of steps) {
        if (isTaken && pool.hasRoom({ tenant }, amount)) {
          pool.take({ tenant }, amount);
          held[tenant] += amount;
          expect(held[tenant]).toBeLessThanOrEqual(200 - pool.total);
        } else if (!isTaken && held[tenant] >= amount) {
          pool.giveBack({ tenant }, amount);
          held[tenant] -= amount;
        }
      }
      for (const tenant of ["a", "b", "c"] as const) pool.giveBack({ tenant }, held[tenant]);
      expect(pool.total).toBe(0);
      expect(fill(pool, { tenant: "a" })).toBe(100);
    }),
  );
});

test("whatever other tenants hold, a user leaves as much to the others, who can use all of the rest", () => {
  const places = fc.constantFrom(
    {},
    { usedIn: { handler: "bid" } },
    { usedIn: { handler: "bid", log: "x" } },
  );
  fc.assert(
    fc.property(fc.nat(200), places, (ofOthers, place) => {
      const [pool, plain] = [new PermitPool(200), new PermitPool(200)];
      // Another tenant has a user of the same name.
      for (const one of [pool, plain]) one.take({ tenant: "b", subject: "eve" }, ofOthers);
      const share = fill(plain, { tenant: "a", ...place });
      expect(fill(pool, { tenant: "a", subject: "eve", ...place })).toBe(Math.floor(share / 2));
      for (let user = 0; user < 20; user += 1) fill(pool, { tenant: "a", subject: `${user}`, ...place });
      expect(pool.heldBy("a")).toBe(share);
    }),
  );
});

test("a user who holds little is not reported when a crowd has filled the tenant's share", () => {
  const reported: unknown[] = [];
  const pool = new PermitPool(100, ({ subject }) => reported.push(subject));
  fill(pool, { tenant: "a", subject: "eve" });
  pool.take({ tenant: "a" }, 45);
  expect(fill(pool, { tenant: "a", subject: "anna" })).toBe(2);
  expect(reported).toEqual(["eve"]);
});
