import { vi } from "vitest";

/** The result of a promise, while the clock of the test jumps from timer to timer. */
export async function inTime<T>(promise: Promise<T>): Promise<T> {
  let isSettled = false;
  const settled = promise.finally(() => {
    isSettled = true;
  });
  settled.catch(() => {});
  while (!isSettled) await vi.advanceTimersToNextTimerAsync();
  return settled;
}
