/** The entry point of `timberline` under Vite's condition `development`, which Vitest sets too. */
import { bypassFakeTimers } from "./isolate/timers.ts";
import { distrustExports } from "./routing/setup.ts";

distrustExports();

bypassFakeTimers((ms, run) => {
  const cancelled = new AbortController();
  scheduler.wait(ms, { signal: cancelled.signal }).then(run, () => {});
  return () => cancelled.abort();
});

export * from "./index.ts";
export { default } from "./index.ts";
