import { parentPort } from "node:worker_threads";
import type { Task } from "../../summary.ts";
import { simulateHandlers } from "./simulate.ts";

/** Runs each seed that it receives, and sends back its result. */
parentPort?.on("message", async ({ seed, events, readable }: Task) => {
  parentPort?.postMessage(await simulateHandlers(seed, events, readable));
});
