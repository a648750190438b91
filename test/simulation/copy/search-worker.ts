import { parentPort } from "node:worker_threads";
import type { Task } from "../summary.ts";
import { simulateCopies } from "./simulate.ts";

/** Runs each seed that it receives, and sends back its result. */
parentPort?.on("message", ({ seed, events, readable }: Task) => {
  parentPort?.postMessage(simulateCopies(seed, events, readable));
});
