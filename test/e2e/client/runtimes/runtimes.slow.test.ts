import { mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, it } from "vitest";
import { bundleWorker } from "../../../../src/tools/local/bundle.ts";
import { type Runtime, startRuntime } from "../../../../src/tools/local/runtime.ts";
import { scenarios } from "../../../support/client/scenarios/scenarios.ts";
import { useCluster } from "../../../support/cluster/local-cluster.ts";
import { useRuntime } from "./in-process.ts";

/** Less than that of a test, so that the output of a scenario that hangs is shown. */
const timeoutMs = 110_000;
const tool = (name: string): string =>
  join(createRequire(import.meta.url).resolve(`${name}/package.json`), "../../.bin", name);

describe.each([
  { runtime: "Node", command: ["node"] },
  { runtime: "Deno", command: [tool("deno"), "run", "--allow-net"] },
  { runtime: "Bun", command: [tool("bun"), "run"] },
])("in $runtime", ({ command }) => {
  const run = useRuntime(...command);
  it.each(Object.keys(scenarios))("%s", (name) => run(name, timeoutMs));
});

describe("in workerd", () => {
  const cluster = useCluster();
  const directory = mkdtempSync(join(tmpdir(), "timberline-client-"));
  let worker: Runtime;
  beforeAll(async () => {
    const script = await bundleWorker(join(import.meta.dirname, "worker-entry.ts"));
    const options = { name: "client", script, objects: {}, vars: {} };
    worker = await startRuntime({ ...options, data: directory, port: 0 });
  });
  afterAll(async () => {
    await worker.stop();
    rmSync(directory, { recursive: true });
  });

  it.each(Object.keys(scenarios))("%s", async (name) => {
    const body = JSON.stringify({ name, setting: { url: cluster.url } });
    const outcome = await (await fetch(worker.url, { method: "POST", body })).text();
    if (outcome !== "passed") throw new Error(outcome);
  });
});
