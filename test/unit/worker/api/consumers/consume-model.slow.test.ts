import fc from "fast-check";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import type { ConsumerState } from "../../../../../src/client/consumer.ts";
import { pause } from "../../../../../src/client/pause.ts";
import { searchSize } from "../../../../support/suite/nightly.ts";
import { Harness, oneRegion } from "../../../../support/worker/api/harness.ts";
import { type Fault, inTime, until, Worker } from "./worker.ts";

const tail = 30;
const faults: readonly (Fault | undefined)[] = ["lost-answer", "lost", "late"];

beforeEach(() => {
  // The retry budget goes by `performance`. With the real one, a fast machine would let no retry through.
  vi.useFakeTimers({
    toFake: ["setTimeout", "clearTimeout", "setInterval", "clearInterval", "Date", "performance"],
  });
});
afterEach(() => {
  vi.useRealTimers().restoreAllMocks();
});

/** What workers stored, while they did records. */
class History {
  readonly done = new Set<number>();
  /** By version. */
  readonly #stored = new Map<number, number>();

  constructor(api: Harness) {
    const request = api.request.bind(api);
    api.request = async (method, path, init) => {
      const response = await request(method, path, init);
      if (method === "PUT" && response.ok) this.#note((await response.clone().json()) as ConsumerState);
      return response;
    };
  }

  /** In the order in which they were stored. */
  get positions(): readonly number[] {
    return [...this.#stored].sort(([a], [b]) => a - b).map(([, position]) => position);
  }

  /** Positions that were stored before all records before them were done. */
  readonly early: number[] = [];

  #note({ version, position }: ConsumerState): void {
    this.#stored.set(version, position);
    for (let seq = 0; seq < position; seq++) if (!this.done.has(seq)) this.early.push(position);
  }
}

/** Three workers that stop, fail and sleep, over a network that loses and delays requests and answers. */
async function run(draw: () => number): Promise<void> {
  // The client's pauses must come from the seed too, or a failure could not be seen again.
  vi.spyOn(Math, "random").mockImplementation(() => draw() / 100);
  const api = new Harness(oneRegion);
  await api.send("PUT", "/v1/logs/a");
  await api.appendRecords("a", ...Array.from({ length: tail }, (_, json) => ({ json })));
  const history = new History(api);
  const stop = new AbortController();
  const workers = Array.from({ length: 3 }, () => new Worker(api, () => faults[draw() % 12]));
  const work = async (worker: Worker): Promise<void> => {
    for (;;) {
      for await (const { seq } of worker.consume(tail, { lease: "2s", signal: stop.signal })) {
        await pause(draw() * 10);
        if (draw() % 20 === 0) break;
        history.done.add(seq);
      }
    }
  };
  const ends = Promise.allSettled(workers.map(work));
  await until(api, () => {
    if (draw() % 10 === 0) void workers[draw() % 3]?.late.shift()?.();
    // The machine sleeps, and the cluster does not.
    const sleepMs = draw() === 0 ? 3_000 : 0;
    vi.setSystemTime(Date.now() + sleepMs);
    api.cluster.pass(sleepMs);
    return history.positions.at(-1) === tail;
  });
  const reason = new Error("evening");
  stop.abort(reason);
  expect(await inTime(api, ends)).toEqual(Array(3).fill({ status: "rejected", reason }));
  expect(vi.getTimerCount()).toBe(0);
  for (const { late } of workers) for (const arrive of late) await arrive();
  expect(history.positions).toEqual(history.positions.toSorted((a, b) => a - b));
  expect(history.early).toEqual([]);
}

it("no record is lost and no position moves back, whatever becomes of workers and requests", async () => {
  const draws = fc.infiniteStream(fc.nat(99));
  await fc.assert(
    fc.asyncProperty(draws, (stream) => run(() => stream.next().value)),
    { numRuns: searchSize({ usual: 5, nightly: 20 }) },
  );
});
