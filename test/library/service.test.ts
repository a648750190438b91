import { fileURLToPath } from "node:url";
import { Miniflare } from "miniflare";
import { afterAll, beforeAll, expect, test } from "vitest";
import { bundleWorker } from "../../src/tools/local/bundle.ts";
import { COMPATIBILITY_DATE } from "../../src/tools/local/manifest.ts";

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
  const timberline = await worker("timberline", "../../src/worker.ts");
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

let miniflare: Miniflare;
beforeAll(async () => {
  miniflare = await start();
});
afterAll(() => miniflare.dispose());

async function call(act: string, log: string): Promise<unknown> {
  const response = await fetch(new URL(`/${act}/${log}`, await miniflare.ready));
  if (!response.ok) throw new Error(await response.text());
  return response.json();
}

const api = async (path: string, method: string) =>
  (await miniflare.getWorker("timberline")).fetch(`http://x${path}`, { method });

test("another Worker appends and reads without a token", async () => {
  expect((await api("/v1/logs/a", "PUT")).status).toBe(500);
  await call("create", "a");
  expect(await call("append", "a")).toEqual([0, 1, 3]);
  expect(await call("read", "a")).toEqual({ closed: false, records: [{ id: 1 }, "text", [255]] });
});

test("it follows a log until that is closed", async () => {
  await call("create", "b");
  const followed = call("follow", "b");
  await call("append", "b");
  await call("append", "b");
  await call("close", "b");
  expect(await followed).toEqual([0, 1, 2, 3, 4, 5]);
});

test("it gets each record once, and an answer also if there are none", async () => {
  await call("create", "c");
  await call("append", "c");
  expect(await call("twice", "c")).toEqual([3, 0]);
});

test("it hears why an append was refused, and with the client also the facts", async () => {
  await call("create", "d");
  expect(await call("mismatch", "d")).toMatch(/^sequence-mismatch: /);
  expect(await call("client", "d")).toBe(0);
});
