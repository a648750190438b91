import { expect, test } from "vitest";
import type { Retry } from "../../src/protocol/subscriptions/state.ts";
import { backoffMs, isStopped, nextRetry } from "../../src/protocol/subscriptions/wake-transitions.ts";

test("retries follow after 1, 2, 4 … seconds, then each minute, and later each hour", () => {
  const delays = Array.from({ length: 9 }, (_, failures) => backoffMs(failures + 1, 0, 0.5));
  expect(delays).toEqual([1_000, 2_000, 4_000, 8_000, 16_000, 32_000, 60_000, 60_000, 60_000]);
  expect(backoffMs(20, 3_600_000, 0.5)).toBe(360_000);
  expect(backoffMs(90, 86_400_000, 0.5)).toBe(3_600_000);
});

test("the delays vary by 20 % in both directions", () => {
  expect(backoffMs(1, 0, 0)).toBe(800);
  expect(backoffMs(1, 0, 0.999_999)).toBeCloseTo(1_200, 1);
  expect(backoffMs(20, 0, 0)).toBe(48_000);
});

test("the delay counts from the moment at which the failure is known", () => {
  const first = nextRetry(null, "delivery", 5_000, 0.5);
  expect(first).toEqual({ attempts: 1, idleWakes: 0, since: 5_000, nextAttemptAt: 6_000 });
  const second = nextRetry(first, "wake", 7_000, 0.5);
  expect(second).toEqual({ attempts: 2, idleWakes: 1, since: 5_000, nextAttemptAt: 9_000 });
});

test.each([
  ["wake", 10, 0.07],
  ["delivery", 100, 52],
] as const)("failures of a %s end after %d in a row", (failure, count, hours) => {
  let retry: Retry | null = null;
  let attempts = 0;
  for (let now = 0; !isStopped(retry); now = retry.nextAttemptAt) {
    retry = nextRetry(retry, failure, now, 0.5);
    attempts += 1;
    expect(now).toBeLessThan(hours * 3_600_000);
  }
  expect(attempts).toBe(count);
});
