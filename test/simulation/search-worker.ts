import { parentPort } from "node:worker_threads";
import { simulate } from "./simulate.ts";
import type { Task } from "./summary.ts";

/** Runs each seed that it receives, and sends back its result. */
parentPort?.on("message", ({ seed, events, readable }: Task) => {
  parentPort?.postMessage(simulate(seed, events, readable));
});
