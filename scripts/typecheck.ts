/** Checks the types of all code, once for each runtime. The package's tests check the shop and template. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { globSync } from "node:fs";
import { availableParallelism } from "node:os";
import { buildDashboard } from "./build-dashboard.ts";
import { packageBin } from "./package-bin.ts";

// The Worker imports the built dashboard.
buildDashboard();

const waiting = [...globSync("tsconfig.*.json"), "test/e2e/workerd", "examples/projects"].values();

/**
 * Each check gets one thread. Several threads repeat each other's work, and take twice the processor time.
 */
async function checkUntilDone(): Promise<void> {
  for (const project of waiting) {
    const [status] = await once(
      spawn(process.execPath, [packageBin("typescript", "tsc"), "-p", project, "--singleThreaded"], {
        stdio: "inherit",
      }),
      "close",
    );
    if (status === 0) continue;
    console.error(`${project} has type errors.`);
    process.exitCode = 1;
  }
}

await Promise.all(Array.from({ length: availableParallelism() }, checkUntilDone));
