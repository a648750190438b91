import { setTimeout } from "node:timers/promises";

/** Waits for a condition. False if it does not hold in time. */
export async function until(
  isTrue: () => boolean | Promise<boolean>,
  timeoutMs: number,
  pollMs = 10,
): Promise<boolean> {
  const deadline = performance.now() + timeoutMs;
  while (!(await isTrue())) {
    if (performance.now() > deadline) return false;
    await setTimeout(pollMs);
  }
  return true;
}
