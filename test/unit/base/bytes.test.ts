import fc from "fast-check";
import { expect, test } from "vitest";
import { ByteWriter, concat } from "../../../src/base/bytes.ts";

const noise = Uint8Array.from({ length: 2_000 }, (_, at) => Math.imul(at * at, 0x9e37_79b1) >>> 24);
const sources = [noise.subarray(1, 700), noise.subarray(1_002)];

test("a writer gives the parts that it got, of any size and from any array, also while its buffer grows", () => {
  const part = fc.record({ source: fc.constantFrom(...sources), start: fc.nat(300), size: fc.nat(300) });
  fc.assert(
    fc.property(fc.array(part), fc.nat(1_000), (parts, expected) => {
      const out = new ByteWriter(expected);
      for (const { source, start, size } of parts) out.bytes(source, start, start + size);
      const whole = concat(parts.map(({ source, start, size }) => source.subarray(start, start + size)));
      expect(out.finish().join()).toBe(whole.join());
    }),
    { numRuns: 300 },
  );
});
