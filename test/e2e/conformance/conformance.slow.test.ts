import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { runConformanceTests } from "@durable-streams/server-conformance-tests";
import { afterAll, beforeAll, expect, type RunnerTask } from "vitest";
import { prepareSuite } from "../../../src/tools/cli/rehearse/suite-options.ts";
import { startCluster } from "../../../src/tools/local/cluster.ts";
import { Platform } from "../../../src/tools/local/requests.ts";
import type { Runtime } from "../../../src/tools/local/runtime.ts";

const directory = mkdtempSync(join(tmpdir(), "timberline-conformance-"));
let cluster: Runtime | null = null;

/** `npm run conformance` sets the address of the server to test. */
const options = prepareSuite();

/**
 * The suite's tests of expiry sleep in real time, and fail if the machine stalls for half a second. So only
 * these get two more tries. Our own tests of expiry control the clock.
 */
function retryExpiry(task: RunnerTask): void {
  if (task.type === "suite") task.tasks.forEach(retryExpiry);
  else if (task.concurrent && /TTL|Expires-At|expire/.test(task.name)) task.retry = 2;
}

// biome-ignore lint/correctness/noEmptyPattern: vitest demands a pattern here
beforeAll(async ({}, file) => {
  file.tasks.forEach(retryExpiry);
  if (options.baseUrl !== "") return;
  cluster = await startCluster({ data: join(directory, "data"), nodes: 3, port: 0 });
  // The suite reads it when its tests run.
  options.baseUrl = cluster.url;
});

afterAll(async () => {
  const usage = cluster && (await new Platform(cluster.url).usage().finally(cluster.stop));
  rmSync(directory, { recursive: true });
  expect(usage?.refused ?? {}).toEqual({});
});

runConformanceTests(options);
