import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Deadlines, LINGER_MS } from "../../../src/isolate/timers.ts";

let ran: string[] = [];
let deadlines = new Deadlines(Date.now);

beforeEach(() => {
  vi.useFakeTimers();
  ran = [];
  deadlines = new Deadlines(Date.now);
});

afterEach(() => {
  vi.useRealTimers();
});

const after = (ms: number, name = `${ms}`) => deadlines.after(ms, () => ran.push(name));

test.each([1, LINGER_MS - 1, LINGER_MS, LINGER_MS + 1, 3_000])(
  "one of %i ms runs exactly then, once",
  (ms) => {
    after(ms);
    vi.advanceTimersByTime(ms - 1);
    expect(ran).toEqual([]);
    vi.advanceTimersByTime(1);
    expect(ran).toEqual([`${ms}`]);
    vi.advanceTimersByTime(10_000);
    expect(ran).toHaveLength(1);
  },
);

test("many run in their order, whichever was set first", () => {
  for (const ms of [250, 20, 3_000, 90, 110]) after(ms);
  vi.advanceTimersByTime(60);
  after(10, "late");
  vi.advanceTimersByTime(3_000);
  expect(ran).toEqual(["20", "late", "90", "110", "250", "3000"]);
});

test("one that is cancelled does not run, also if another of the same moment cancels it", () => {
  const cancelTimer = after(50);
  cancelTimer();
  const second: (() => void)[] = [];
  deadlines.after(60, () => second[0]?.());
  second.push(after(60));
  vi.advanceTimersByTime(1_000);
  expect(ran).toEqual([]);
});

test("one that sets the next without a delay lets other events in, although the clock stands still", () => {
  deadlines.after(10, () => after(0, "next"));
  setTimeout(() => ran.push("request"), 10);
  vi.advanceTimersByTime(20);
  expect(ran).toEqual(["request", "next"]);
});

test("one that sets the next, as it runs, is followed by it", () => {
  deadlines.after(10, () => after(10, "next"));
  vi.advanceTimersByTime(19);
  expect(ran).toEqual([]);
  vi.advanceTimersByTime(1);
  expect(ran).toEqual(["next"]);
});

test("all have one timer, which ends soon after they are cancelled", () => {
  const each = Array.from({ length: 1_000 }, () => after(10_000));
  expect(vi.getTimerCount()).toBe(1);
  vi.advanceTimersByTime(5_000);
  expect(vi.getTimerCount()).toBe(1);
  for (const cancelTimer of each) cancelTimer();
  vi.advanceTimersByTime(LINGER_MS);
  expect(vi.getTimerCount()).toBe(0);
});

test("the timer can be stopped at once, but not while a deadline needs it", () => {
  after(50);
  deadlines.stopIfIdle();
  vi.advanceTimersByTime(50);
  after(60)();
  deadlines.stopIfIdle();
  expect([ran, vi.getTimerCount()]).toEqual([["50"], 0]);
});
