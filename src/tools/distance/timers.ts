import { machineNow } from "../strict/account.ts";

/** Waits for `ms`. Rejects if `signal` aborts first. */
export type Wait = (ms: number, signal?: AbortSignal) => Promise<void>;

/** Waits with `scheduler`, because the strict runtime bills `setTimeout`. */
export const waitWithOwnTimer: Wait = (ms, signal) => scheduler.wait(ms, signal && { signal });

/**
 * Returns a `Wait` for one instance of an object, whose waits share their timers.
 *
 * workerd fires an object's timers one at a time, with a turn of its event loop in between. On a busy thread
 * a turn takes tens of milliseconds. If each message had its own timer, the simulated network would then
 * carry only a few dozen messages a second to a node, which no real network does.
 */
export function sharedWait(): Wait {
  const waits = new Set<{ readonly at: number; readonly end: () => void }>();
  /** When the pending timers fire, the earliest last. */
  const timers: number[] = [];

  const arm = (at: number): void => {
    if (at >= (timers.at(-1) ?? Number.POSITIVE_INFINITY)) return;
    timers.push(at);
    void scheduler.wait(Math.max(0, at - machineNow())).then(() => fire(at));
  };

  const fire = (at: number): void => {
    timers.splice(timers.indexOf(at), 1);
    const now = Math.max(at, machineNow());
    const inOrder = [...waits].sort((a, b) => a.at - b.at);
    for (const wait of inOrder) if (wait.at <= now) wait.end();
    const next = inOrder.find((wait) => wait.at > now);
    if (next !== undefined) arm(next.at);
  };

  return (ms, signal) =>
    new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const end = (): void => {
        waits.delete(wait);
        signal?.removeEventListener("abort", end);
        if (signal?.aborted) reject(signal.reason);
        else resolve();
      };
      const wait = { at: machineNow() + ms, end };
      waits.add(wait);
      signal?.addEventListener("abort", end);
      arm(wait.at);
    });
}
