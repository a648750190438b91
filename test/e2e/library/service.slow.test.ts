import { fileURLToPath } from "node:url";
import { Miniflare } from "miniflare";
import { expect, onTestFinished, test } from "vitest";
import { bundleWorker } from "../../../src/tools/local/bundle.ts";
import { COMPATIBILITY_DATE } from "../../../src/tools/local/manifest.ts";

const nodes = { type: "durable-object", worker: "timberline", exportName: "TimberlineNode" } as const;
const runners = { ...nodes, exportName: "TimberlineRunner" } as const;
const service = { type: "worker", worker: "timberline", exportName: "TimberlineService" } as const;
const sqlite = { type: "durable-object", storage: "sqlite" } as const;

/** A Worker in one module. */
async function worker(name: string, entryPoint: string) {
  const contents = await bundleWorker(fileURLToPath(new URL(entryPoint, import.meta.url)));
  const manifest = { mainModule: "worker.js", modules: { "worker.js": { type: "esm", contents } } } as const;
  return { name, compatibilityDate: COMPATIBILITY_DATE, manifest };
}

/** The deployed Worker without any variable or secret, and another one with a binding to it. */
async function start(): Promise<Miniflare> {
  const caller = await worker("caller", "worker/worker-caller.ts");
  const timberline = await worker("timberline", "../../../src/worker.ts");
  const exports = { TimberlineNode: sqlite, TimberlineRunner: sqlite };
  return new Miniflare({
    host: "127.0.0.1",
    port: 0,
    cf: false,
    enableDevRegistry: false,
    telemetry: { enabled: false },
    workers: [
      { config: { ...caller, env: { LOG: service } } },
      { config: { ...timberline, env: { TIMBERLINE_NODES: nodes, TIMBERLINE_RUNNERS: runners }, exports } },
    ],
  });
}

test("another Worker appends and follows without a token, while the public API refuses", async () => {
  const miniflare = await start();
  onTestFinished(() => miniflare.dispose());
  const timberline = await miniflare.getWorker("timberline");
  expect((await timberline.fetch("http://x/v1/logs/orders", { method: "PUT" })).status).toBe(500);
  expect(await (await fetch(await miniflare.ready)).text()).toBe("[1,2]");
});
