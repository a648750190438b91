import { describe, expect, it } from "vitest";
import { SLOTS, slotOf } from "../../src/log/slot.ts";

/** How many of these names fall into each of so many equal ranges of slots. */
function spread(names: readonly string[], ranges: number): readonly number[] {
  const found = names.map((name) => Math.floor((slotOf(name) * ranges) / SLOTS));
  return Array.from({ length: ranges }, (_, range) => found.filter((one) => one === range).length);
}

describe("the slot of a name", () => {
  // Stored data has these numbers: a change that fails here is wrong.
  it.each([
    ["a", 0xead7],
    ["orders", 0x2d5f],
    ["Orders", 0x9159],
    ["123456789", 0xac70],
    ["acme/orders/2027", 0xf9a8],
    ["_clusters", 0x3b91],
    ["größe🌲", 0x3cba],
  ])("%s is %i for ever", (name, slot) => {
    expect(slotOf(name)).toBe(slot);
  });

  it("depends only on the part before the first ~", () => {
    for (const name of ["orders~", "orders~eu", "orders~eu/2027~1"])
      expect(slotOf(name)).toBe(slotOf("orders"));
  });

  it.each(["#", "orders-#", "tenant-#/events", "chat/#/messages"])("is spread evenly for %s", (pattern) => {
    const names = Array.from({ length: 16_000 }, (_, at) => pattern.replace("#", String(at)));
    // Four standard deviations.
    for (const count of spread(names, 16)) expect(Math.abs(count - 1_000)).toBeLessThan(125);
  });

  it("is not in the same half for names that differ in one digit, but by chance", () => {
    const tens = Array.from({ length: 200 }, (_, length) =>
      Array.from({ length: 10 }, (_, digit) => `log-${digit}${"x".repeat(length)}`),
    );
    // By chance one in 512. With a CRC alone, one in 16.
    expect(tens.filter((names) => spread(names, 2).includes(0)).length).toBeLessThan(4);
  });
});
