import { expect, it } from "vitest";
import { Clock, REQUEST_LAG_MS_MAX } from "../../../src/isolate/time.ts";

function clockAt(start: number) {
  const wall = { now: start };
  return { wall, clock: new Clock(() => wall.now) };
}

it("follows the wall clock", () => {
  const { wall, clock } = clockAt(1_000);
  wall.now = 1_250;
  expect(clock.now()).toBe(250);
});

it("stands still while the wall clock is set back, and goes on from there", () => {
  const { wall, clock } = clockAt(1_000);
  wall.now = 1_100;
  expect(clock.now()).toBe(100);
  wall.now = 200;
  expect(clock.now()).toBe(100);
  wall.now = 230;
  expect(clock.now()).toBe(130);
});

it("says what the wall clock will show at one of its times, also after that was set back", () => {
  const { wall, clock } = clockAt(1_000);
  wall.now = 400;
  const now = clock.now();
  expect(clock.toWall(now + 50)).toBe(450);
});

it("counts no time twice if requests with lagging clocks share it, and still follows a jump back", () => {
  const readings = [60_000, 60_100, 60_020, 60_110, 60_030, 60_120, 500, 530];
  const clock = new Clock(() => readings.shift() ?? Number.NaN, REQUEST_LAG_MS_MAX);
  expect([...readings].map(() => clock.now())).toEqual([100, 100, 110, 110, 120, 120, 150]);
});
