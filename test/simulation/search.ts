import { once } from "node:events";
import { URL } from "node:url";
import { Worker } from "node:worker_threads";
import type { Run, Task } from "./summary.ts";

export const seedsFrom = (from: number, count: number): readonly number[] =>
  Array.from({ length: count }, (_, i) => from + i);

interface SearchOptions {
  readonly events: number;
  readonly jobs: number;
  readonly stopAtFirst: boolean;
  readonly readable?: boolean;
  /** The program of each thread: by default `search-worker.ts` of this project. */
  readonly program?: string | URL;
}

/** Runs seeds on several threads, to the end or to the first finding. */
export async function search(
  seeds: Iterable<number>,
  {
    events,
    jobs,
    stopAtFirst,
    readable = false,
    program = new URL("./search-worker.ts", import.meta.url),
  }: SearchOptions,
  report: (run: Run) => void,
): Promise<void> {
  const left = Iterator.from(seeds);
  let isOver = false;
  const work = async (): Promise<void> => {
    const worker = new Worker(program);
    try {
      for (const seed of left) {
        worker.postMessage({ seed, events, readable } satisfies Task);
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
