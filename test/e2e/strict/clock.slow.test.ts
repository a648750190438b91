import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { bundleWorker } from "../../../src/tools/local/bundle.ts";
import { startRuntime } from "../../../src/tools/local/runtime.ts";
import { assumptions } from "../../../src/tools/rehearsal/assumptions.ts";
import { startJanuary } from "./january.ts";

const data = mkdtempSync(join(tmpdir(), "timberline-clock-"));
const worker = {
  script: await bundleWorker(join(import.meta.dirname, "worker/worker-programs.ts")),
  objects: { PLATFORM_PROBES: "PlatformProbe" },
  vars: {},
};
const strict = await startRuntime({ ...worker, name: "programs", data, port: 0 });
const january = await startJanuary(worker);

afterAll(async () => {
  await Promise.all([strict.stop(), january.stop()]);
  rmSync(data, { recursive: true });
});

const run = async ({ url }: { url: string }, name: string) =>
  (await fetch(url, { method: "POST", body: name })).json();

// No local workerd stops its clock while code computes. That rule comes from Cloudflare's docs.
const { "clock: while code computes": whileComputing, ...compared } = assumptions;

test.for(Object.entries(compared))("the strict runtime agrees with January's workerd: %s", async (row) => {
  const [name, assumed] = row;
  expect(await Promise.all([run(strict, name), run(january, name)])).toEqual([assumed, assumed]);
});

test("only the strict runtime hides how long code computes", async () => {
  expect(await run(strict, "clock: while code computes")).toBe(whileComputing);
  expect(await run(january, "clock: while code computes")).toBeGreaterThan(0);
});
