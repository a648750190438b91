/** The entry point of `timberline` under Vite's condition `development`, which Vitest sets too. */
import { bypassFakeDate, bypassFakeTimers } from "./isolate/timers.ts";
import { distrustExports } from "./routing/setup.ts";

distrustExports();

bypassFakeTimers((ms, run) => {
  const cancelled = new AbortController();
  scheduler.wait(ms, { signal: cancelled.signal }).then(run, () => {});
  return () => cancelled.abort();
});

// A test may have replaced `Date` and `performance` before it imports us. The runtime dates a file itself.
bypassFakeDate(() => new File([], "").lastModified);

export * from "./index.ts";
export { default } from "./index.ts";
