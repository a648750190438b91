import fc from "fast-check";
import { expect, it } from "vitest";
import { firstTick, ticksAt } from "../../../../src/handlers/rules/schedule.ts";
import type { Schedule } from "../../../../src/handlers/rules/state.ts";

const hourMs = 3_600_000;
const crons = ["*/20 * * * *", "0,1,2 9 * * MON-FRI", "59 23 L * *", "0 0 29 2 *", "30 2 1 * 0"];
const schedules = fc.oneof(
  fc.record({ everyMs: fc.integer({ min: hourMs / 3, max: 50 * hourMs }) }),
  fc.record({ cron: fc.constantFrom(...crons) }),
);

function oneByOne(schedule: Schedule, tick: number, now: number): { tick: number; next: number } {
  const next = firstTick(schedule, tick);
  return next > now ? { tick, next } : oneByOne(schedule, next, now);
}

it("a late timer fires the last tick that a punctual one would have, and an early one its own", () => {
  const starts = fc.integer({ min: Date.UTC(2030, 0), max: Date.UTC(2034, 0) });
  const hours = fc.integer({ min: -3, max: 60 });
  fc.assert(
    fc.property(schedules, starts, hours, fc.constantFrom(-1, 0, 0.5, 1), (schedule, start, late, ms) => {
      const first = firstTick(schedule, start);
      const now = first + late * hourMs + ms;
      expect(first).toBeGreaterThan(start);
      expect(ticksAt(schedule, first, now)).toEqual(oneByOne(schedule, first, now));
    }),
  );
});

it("a clock that leaps by a century needs no walk through the missed ticks", () => {
  const tick = Date.UTC(2130, 0);
  const ticks = ticksAt({ cron: "* * * * *" }, Date.UTC(2030, 0), tick + 59_999);
  expect(ticks).toEqual({ tick, next: tick + 60_000 });
});

it.each([
  ["0 9 * * 0", "2030-01-06T09:00Z"],
  ["0 0 L 2 *", "2030-02-28T00:00Z"],
  ["0 0 20 * FRI", "2030-01-04T00:00Z"],
])("%s first matches at %s", (cron, time) => {
  expect(firstTick({ cron }, Date.UTC(2030, 0))).toBe(Date.parse(time));
});
