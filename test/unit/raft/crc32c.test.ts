import table from "crc-32/crc32c.js";
import fc from "fast-check";
import { expect, test } from "vitest";
import { crc32c } from "../../../src/raft/crc32c.ts";

/** Bytes without a pattern, the same in each run. */
const noise = Uint8Array.from({ length: 2_000_000 }, (_, at) => Math.imul(at * at, 0x9e37_79b1) >>> 24);

test("the CRC has the check value of CRC-32C", () => {
  expect(crc32c(new TextEncoder().encode("123456789"))).toBe(0xe306_9283);
});

test("the CRC of folded data is that of the table, for any length, place in a buffer, and bytes before", () => {
  // Folding begins at the first of these lengths. At the others, it needs one more step.
  const edge = fc.tuple(fc.constantFrom(8_192, 18_056, 34_440), fc.integer({ min: -20, max: 20 }));
  const length = fc.oneof(
    edge.map(([bytes, more]) => bytes + more),
    fc.nat(100_000),
  );
  fc.assert(
    fc.property(fc.nat(1_000), length, fc.nat(2 ** 32 - 1), (start, size, before) => {
      const bytes = noise.subarray(start, start + size);
      expect(crc32c(bytes, before)).toBe(table.buf(bytes, before) >>> 0);
    }),
    { numRuns: 1_000, examples: [[0, noise.length, 0]] },
  );
});
