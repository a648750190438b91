import { parentPort } from "node:worker_threads";
import type { Task } from "../../summary.ts";
import { simulateStates } from "./simulate.ts";

/** Runs each seed that it receives, and sends back its result. */
parentPort?.on("message", async ({ seed, events, readable }: Task) => {
  parentPort?.postMessage(await simulateStates(seed, events, readable));
});
