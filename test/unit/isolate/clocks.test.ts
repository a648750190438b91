import fc from "fast-check";
import { expect, it } from "vitest";
import { NodeClocks } from "../../../src/isolate/time.ts";

const way = fc.integer({ min: 0, max: 3_000 });
const calls = fc.array(fc.record({ pause: fc.nat(100_000), there: way, back: way }), { minLength: 1 });

/** Records calls to a clock that is ahead of ours by `aheadMs`. Returns when the last answer came. */
function listen(
  clocks: NodeClocks,
  aheadMs: number,
  made: typeof calls extends fc.Arbitrary<infer T> ? T : never,
  isPrompt = false,
) {
  let now = 0;
  for (const { pause, there, back } of made) {
    const sentAt = now + pause;
    now = sentAt + there + back;
    clocks.heard("a/1", { sentAt, arrivedAt: sentAt + there + aheadMs, answeredAt: now }, isPrompt);
  }
  return now;
}

it("a moment here was on a node's clock at most as late as said, and earlier by no more than a quick call takes", () => {
  fc.assert(
    fc.property(fc.integer({ min: -1e9, max: 1e9 }), calls, (aheadMs, made) => {
      const clocks = new NodeClocks();
      const now = listen(clocks, aheadMs, made);
      const said = clocks.there("a/1", now);
      const isQuick = made.some(({ there, back }) => there + back <= 1_000);
      expect(said === null).toBe(!isQuick);
      if (said === null) return;
      expect(said).toBeGreaterThan(now + aheadMs);
      expect(said).toBeLessThanOrEqual(now + aheadMs + 1_001);
    }),
  );
});

it("slow calls date a moment only earlier, by no more than the fastest answer took", () => {
  fc.assert(
    fc.property(fc.integer({ min: -1e9, max: 1e9 }), calls, (aheadMs, made) => {
      const slow = made.map((call) => ({ ...call, there: Math.max(call.there, 1_001 - call.back) }));
      const clocks = new NodeClocks();
      const now = listen(clocks, aheadMs, slow, true);
      expect(clocks.there("a/1", now)).toBe(now + aheadMs - Math.min(...slow.map(({ back }) => back)));
    }),
  );
});

it.each([3_600_000, -3_600_000])("slow calls follow a clock that jumps by %i ms", (jumpMs) => {
  const clocks = new NodeClocks();
  for (const aheadMs of [0, jumpMs]) listen(clocks, aheadMs, [{ pause: 0, there: 900, back: 900 }], true);
  expect(clocks.there("a/1", 1_000)).toBe(100 + jumpMs);
});

it.each([3_600_000, -3_600_000])(
  "a clock that jumps by %i ms is known again after one quick call",
  (jumpMs) => {
    const clocks = new NodeClocks();
    const quick = [{ pause: 10, there: 5, back: 5 }];
    listen(clocks, 0, quick);
    listen(clocks, jumpMs, quick);
    expect(clocks.there("a/1", 100)).toBe(100 + jumpMs + 6);
  },
);

it("a node that was never called has no known clock", () => {
  expect(new NodeClocks().there("a/1", 100)).toBeNull();
});
