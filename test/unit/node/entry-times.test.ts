import fc from "fast-check";
import { expect, test } from "vitest";
import { EntryTimes } from "../../../src/node/requests/entry-times.ts";
import type { Persist } from "../../../src/raft/ready.ts";
import { toIndex } from "../../../src/raft/types.ts";

const write = (from: number, count: number, more: object = {}) =>
  ({
    truncateFrom: null,
    append: Array.from({ length: count }, (_, at) => ({ index: from + at })),
    ...more,
  }) as unknown as Persist;

const steps = fc.array(
  fc.record({
    kind: fc.constantFrom("append", "truncate", "snapshot"),
    count: fc.nat(3),
    passedMs: fc.nat(5),
  }),
  { size: "medium" },
);

test("an entry never counts as held before it was written", () => {
  fc.assert(
    fc.property(steps, (all) => {
      const times = new EntryTimes();
      const writtenAt: number[] = [];
      let now = 1_000;
      for (const { kind, count, passedMs } of all) {
        now += passedMs;
        if (kind === "truncate") writtenAt.splice(-2);
        if (kind === "snapshot") writtenAt.fill(now);
        const from = writtenAt.length + 1;
        const more = { append: {}, truncate: { truncateFrom: from }, snapshot: { snapshot: {} } }[kind];
        times.written(write(from, count, more), now);
        writtenAt.push(...new Array<number>(count).fill(now));
        expect(writtenAt.filter((time, at) => times.wasHeld(toIndex(at + 1), time - 1))).toEqual([]);
      }
    }),
  );
});

test("a recent entry has its exact time, and an old one a later time", () => {
  const times = new EntryTimes();
  for (let at = 1; at <= 5_000; at += 1) times.written(write(at, 1), at);
  expect([3_999, 4_000].map((time) => times.wasHeld(toIndex(4_000), time))).toEqual([false, true]);
  expect([1, 4_000].map((time) => times.wasHeld(toIndex(1), time))).toEqual([false, true]);
});

test("a clock that is set back makes no entry older", () => {
  const times = new EntryTimes();
  times.written(write(1, 1), 100);
  times.written(write(2, 1), 50);
  expect([99, 100].map((time) => times.wasHeld(toIndex(1), time))).toEqual([false, true]);
});
