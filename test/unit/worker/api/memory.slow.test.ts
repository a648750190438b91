import { join } from "node:path";
import { Worker } from "node:worker_threads";
import { expect, test } from "vitest";
import type { MemoryTask } from "./memory-worker.ts";

/**
 * The memory of an isolate, MB, which also has the code. In Node values take up to twice as much as in the
 * Workers runtime.
 */
const isolateMb = 128;

/**
 * Serves requests in a thread with the memory of an isolate. Returns the last one that began, and the error
 * that ended the thread.
 */
async function serve(waste: MemoryTask["waste"]) {
  const worker = new Worker(join(import.meta.dirname, "memory-worker.ts"), {
    resourceLimits: { maxOldGenerationSizeMb: isolateMb, maxYoungGenerationSizeMb: 8 },
    workerData: { isolateMb, waste } satisfies MemoryTask,
    execArgv: [],
  });
  const begun: unknown[] = [];
  const error = await new Promise((resolve) => {
    worker.on("error", ({ message }: Error) => resolve(message));
    worker.on("message", (name) => (name === null ? resolve(null) : begun.push(name)));
  });
  await worker.terminate();
  return { error, last: begun.at(-1) };
}

test("no request needs more memory than an isolate has", async () => {
  expect(await serve(null)).toEqual({ error: null, last: "a backup of the large log" });
}, 300_000);

test.each(["values", "bytes"] as const)("a request that holds too many %s is noticed", async (waste) => {
  expect(await serve(waste)).toEqual({ error: expect.stringContaining("out of memory"), last: "a log" });
});
