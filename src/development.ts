/**
 * The entry point of `timberline` under Vite's condition `development`, which Vitest sets too.
 *
 * A Worker loads these modules at their first use (decision 12). Vitest would then transform them and their
 * dependencies one by one, and that would use up the time limit of the first test.
 */
import "./node/sessions/sockets.ts";
import "./worker/api/consumers.ts";
import "./handlers/api/idle.ts";
import "./handlers/api/status.ts";
import "./worker/api/logs/logs.ts";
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
