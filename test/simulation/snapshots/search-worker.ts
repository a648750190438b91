import { parentPort } from "node:worker_threads";
import type { Task } from "../summary.ts";
import { simulateSnapshots } from "./simulate.ts";

/** Runs each seed that it receives, and sends back its result. */
parentPort?.on("message", ({ seed, events, readable }: Task) => {
  parentPort?.postMessage(simulateSnapshots(seed, events, readable));
});
