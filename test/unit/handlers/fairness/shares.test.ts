/** The promises on memory, with far more mixes of sizes than whole nodes have time for. */
import fc from "fast-check";
import { expect, it } from "vitest";
import {
  type JobClaim,
  JobMemory,
  LARGEST_JOB_BYTES,
  SMALL_JOB_BYTES,
} from "../../../../src/handlers/leader/turns/shares.ts";
import { range } from "../../../support/range.ts";

const claim = (handler: string, tenant: string, mayHang = false): JobClaim => ({ handler, tenant, mayHang });

/** Each wave offers 600 jobs of one size, and none of them ever ends. */
const waves = fc.array(
  fc.record({
    bytes: fc.oneof(fc.constant(SMALL_JOB_BYTES), fc.integer({ min: 1, max: LARGEST_JOB_BYTES })),
    place: fc.nat(19),
  }),
  { minLength: 1, maxLength: 12 },
);

it.each<[string, (place: number, nth: number) => JobClaim, readonly JobClaim[]]>([
  ["a crowd in one handler", (_, nth) => claim("0", `${nth}`), [claim("1", "good"), claim("1", "0")]],
  ["a tenant in one handler", () => claim("0", "bad"), [claim("0", "good"), claim("1", "bad")]],
  ["a tenant in twenty handlers", (place, nth) => claim(`${nth % (place + 1)}`, "bad"), [claim("0", "good")]],
  ["a crowd that has hung before", (_, nth) => claim("0", `${nth}`, true), [claim("0", "good")]],
  [
    "a crowd and a tenant in two handlers",
    (place, nth) => (place % 2 === 0 ? claim("0", `${nth}`) : claim("1", "bad")),
    [claim("1", "good"), claim("2", "good")],
  ],
])("the largest job finds memory beside %s", (_, culprit, neighbors) => {
  fc.assert(
    fc.property(waves, (drawn) => {
      const memory = new JobMemory();
      let held = 0;
      for (const { bytes, place } of drawn)
        for (const one of range(0, 600).map((nth) => culprit(place, nth))) {
          const budget = memory.budgetFor(one, bytes <= SMALL_JOB_BYTES);
          budget?.add(one, bytes, "job");
          if (budget !== null) held += bytes;
        }
      expect(held).toBeGreaterThan(0);
      expect(held).toBeLessThan(16 * 1_048_576);
      expect(neighbors.filter((one) => memory.budgetFor(one, false) === null)).toEqual([]);
    }),
  );
});
