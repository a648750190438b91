import { once } from "node:events";
import { join } from "node:path";
import { Worker } from "node:worker_threads";
import { type Simulation, simulations } from "./replay-command.ts";
import type { Run, Task } from "./summary.ts";

export const seedsFrom = (from: number, count: number): readonly number[] =>
  Array.from({ length: count }, (_, i) => from + i);

/** A run makes much short-lived garbage, so a larger young generation saves time. */
const resourceLimits = { maxYoungGenerationSizeMb: 192 };

interface SearchOptions {
  readonly events?: number;
  readonly jobs?: number;
  readonly stopAtFirst?: boolean;
  readonly readable?: boolean;
  /** This folder, in a copy of the project. */
  readonly folder?: string;
}

/** Runs seeds on several threads, to the end or to the first finding. */
export async function search(
  simulation: Simulation,
  seeds: Iterable<number>,
  {
    events = simulations[simulation],
    jobs = 1,
    stopAtFirst = false,
    readable = false,
    folder = import.meta.dirname,
  }: SearchOptions,
  report: (run: Run) => void,
): Promise<void> {
  const left = Iterator.from(seeds);
  let isOver = false;
  const work = async (): Promise<void> => {
    const worker = new Worker(join(folder, "search-worker.ts"), { resourceLimits });
    try {
      for (const seed of left) {
        worker.postMessage({ simulation, seed, events, readable } satisfies Task);
        const [run] = (await once(worker, "message")) as [Run];
        if (!isOver) report(run);
        isOver ||= stopAtFirst && run.finding !== null;
        if (isOver) return;
      }
    } finally {
      await worker.terminate();
    }
  };
  await Promise.all(Array.from({ length: jobs }, work));
}
