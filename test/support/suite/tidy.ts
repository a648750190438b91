/** The next test file runs in the same process, so each file's fakes end with it. */

import { afterAll, vi } from "vitest";

const timers = ["setTimeout", "clearTimeout", "setInterval", "clearInterval", "setImmediate"] as const;
const realGlobals = Object.fromEntries(
  [...timers, "Date" as const, "performance" as const].map((name) => [name, globalThis[name]]),
);

afterAll(() => {
  vi.restoreAllMocks().unstubAllGlobals().unstubAllEnvs().useRealTimers();
  // Suppose that a test fakes the timers, stubs `performance`, and then undoes both in that same order. The
  // stub puts the fake clock back, which stands still. A timeout in a later file would never come.
  Object.assign(globalThis, realGlobals);
});
