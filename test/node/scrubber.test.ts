import { beforeEach, expect, it, vi } from "vitest";
import { Fleet } from "./fleet.ts";
import { append, create, options } from "./leader.ts";
import { damageAt } from "./splitting.ts";

beforeEach(() => void vi.spyOn(console, "error").mockReturnValue());

/** Node 1 leads, and all have the same rows: a log, and its batches from entry 3 on. */
function filled(batches: number): Fleet {
  const fleet = new Fleet(options);
  for (const request of [create, ...Array.from({ length: batches }, () => append(20))])
    fleet.ask("main/1", request);
  return fleet;
}

const flip = "UPDATE entries SET data = CAST(data || x'00' AS BLOB) WHERE idx = ?";

it.each([
  ["main/1", 3],
  ["main/2", 20],
  ["main/3", 42],
])("%s finds its damaged row %i, although nobody reads it", (node, index) => {
  const fleet = filled(40);
  fleet.damage(node, flip, index);
  fleet.pass(20 * options.heartbeatMs);
  expect(damageAt(fleet, node)).toBe(`entry ${index} is damaged`);
});

it("a pass keeps up with a log that grows fast", () => {
  const fleet = filled(0);
  const grow = (): void => {
    for (let i = 0; i < 50; i += 1) fleet.ask("main/1", append(20));
    fleet.pass(2 * options.heartbeatMs);
  };
  for (let checks = 0; checks < 16; checks += 1) grow();
  fleet.damage("main/2", flip, 700);
  for (let checks = 0; checks < 4; checks += 1) grow();
  expect(damageAt(fleet, "main/2")).toBe("entry 700 is damaged");
});
