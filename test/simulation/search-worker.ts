import { parentPort } from "node:worker_threads";
import type { Run, Task } from "./summary.ts";

/** Each simulation loads only the code that it runs. */
async function run({ simulation, seed, events, readable }: Task): Promise<Run> {
  if (simulation === "core") return (await import("./simulate.ts")).simulate(seed, events, readable);
  if (simulation === "snapshots")
    return (await import("./snapshots/simulate.ts")).simulateSnapshots(seed, events, readable);
  return (await import("./cluster/simulate.ts")).simulateCluster(simulation, seed, events, readable);
}

parentPort?.on("message", async (task: Task) => parentPort?.postMessage(await run(task)));
