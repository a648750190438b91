import { defineConfig } from "vitest/config";
import { buildDashboard } from "../../scripts/build-dashboard.ts";
import { LongFirst } from "../suite/order.ts";

// The Worker imports it.
buildDashboard();

/**
 * These tests need a real Chromium, which not every machine has. So they are not among the projects of
 * `/vitest.config.ts`.
 */
export default defineConfig({
  test: {
    name: "browser",
    include: ["test/browser/**/*.test.ts"],
    globalSetup: ["test/suite/scratch.ts", "test/package/archive.ts"],
    sequence: { sequencer: LongFirst },
    maxWorkers: 4,
    silent: "passed-only",
    // To load Playwright and Miniflare takes longer than many a test, so the files share processes.
    isolate: false,
    setupFiles: "test/suite/tidy.ts",
    testTimeout: 120_000,
    hookTimeout: 120_000,
    expect: { poll: { timeout: 30_000 } },
  },
});
