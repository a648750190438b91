// A repeating timer under clocks that leap: it goes on, and no scheduled time ticks twice.

import fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { TimerSchedule } from "../../../../src/handlers/runner/timer-options.ts";
import { HandlerApp, minuteMs } from "../../../support/handlers/leader/handler-app.ts";
import { range } from "../../../support/range.ts";
import { searchSize } from "../../../support/suite/nightly.ts";

const hourMs = 60 * minuteMs;

/** Starts an hourly series just after the hour 0, and returns at half past. */
async function begin(schedule: TimerSchedule, { setsAgain = false, logs = 1 } = {}) {
  const app = new HandlerApp({ nodes: 1 });
  const start = app.now + hourMs - (app.now % hourMs);
  /** The hour for which each tick was scheduled. */
  const ticks: number[] = [];
  await app.deploy({ state: {} }, ({ scheduledAt }, { setTimer }) => {
    if (scheduledAt) ticks.push(Math.floor((scheduledAt - start) / hourMs));
    if (!scheduledAt || setsAgain) setTimer("t", { json: "tick" }, schedule);
  });
  await app.pass(start - app.now + 1_000);
  for (const log of range(0, logs)) app.append(`in/${log}`, "start");
  await app.pass(hourMs / 2);

  /** A sleeping shard only sees the clock at its next event, which here is a request to another log. */
  const leap = async (hours: number, restarts = false): Promise<void> => {
    app.cluster.jumpClocks(hours * hourMs);
    if (restarts) app.restart();
    app.append("other", 1);
    await app.pass(minuteMs);
  };
  return { app, ticks, leap };
}

const hours = (min: number, max: number) => fc.integer({ min, max });
const numRuns = searchSize({ usual: 6, nightly: 100 });

describe.each<TimerSchedule>([{ cron: "0 * * * *" }, { every: "1h" }])("%o", (schedule) => {
  it("gets each hour's tick once, if the clock leaps ahead and back", () =>
    fc.assert(
      fc.asyncProperty(
        hours(4, 9),
        hours(0, 1),
        fc.boolean(),
        fc.boolean(),
        async (far, stay, restarts, setsAgain) => {
          const { app, ticks, leap } = await begin(schedule, { setsAgain });
          await leap(far);
          await app.pass(stay * hourMs + minuteMs);
          await leap(-far, restarts);
          const early = range(far, far + stay + 1);
          await app.pass(2 * hourMs);
          expect(ticks).toEqual([...early, ...range(1, stay + 3)]);
          expect(app.status()?.timers).toBe(1);

          await app.pass(far * hourMs);
          expect(ticks.toSorted((a, b) => a - b)).toEqual(range(1, far + stay + 3));
        },
      ),
      {
        numRuns,
        examples: [
          [24, 0, false, false],
          [4, 1, true, true],
        ],
      },
    ));

  it("repeats no tick and fires none early, however the clock leaps", () =>
    fc.assert(
      fc.asyncProperty(
        fc.array(fc.tuple(hours(-6, 6), hours(0, 2), fc.boolean()), { minLength: 6 }),
        async (steps) => {
          const { app, ticks, leap } = await begin(schedule);
          let hour = 0;
          for (const [far, stay, restarts] of steps) {
            const { length } = ticks;
            await leap(far, restarts);
            await app.pass(stay * hourMs);
            hour += far + stay;
            expect(ticks.slice(length).filter((tick) => tick < 1 || tick > hour)).toEqual([]);
          }
          expect(ticks).toEqual([...new Set(ticks)]);
        },
      ),
      { numRuns },
    ));
});

it("more series go on than one transaction can move", async () => {
  const { app, ticks, leap } = await begin({ cron: "0 * * * *" }, { logs: 120 });
  await leap(24);
  await leap(-24);
  await app.pass(hourMs);
  expect(ticks).toEqual([...Array(120).fill(24), ...Array(120).fill(1)]);
  expect(app.status()?.overdueTimer).toBeNull();
});
