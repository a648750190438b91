import { pause } from "../../../../src/client/pause.ts";
import type { Timberline } from "../../../../src/client/timberline.ts";
import { clientOf, crashLeader, expectEqual, type Setting } from "./scenario.ts";

const name = "scenario-everything";
const writingMs = 5_000;

/** What one worker does before it ends and begins again, so that the others take over, records. */
const shift = 700;

/**
 * One writer, three workers that share a consumer, and five live readers, while the leader crashes or moves
 * every second. Each record is processed, and each live reader has all of them once and in order.
 */
export async function everythingAtOnce(setting: Setting): Promise<void> {
  await clientOf(setting).log(name).create();
  const readers = Array.from({ length: 5 }, () => follow(clientOf(setting)));
  const processed = new Set<unknown>();
  const workers = Array.from({ length: 3 }, () => work(clientOf(setting), processed));
  const over = new AbortController();
  const disturbance = disturb(setting, over.signal);
  const written = await write(clientOf(setting), writingMs);
  over.abort();
  await disturbance;
  await clientOf(setting).log(name).close();
  const expected = Array.from({ length: written }, (_, i) => i);
  for (const seen of await Promise.all(readers)) expectEqual(seen, expected, "the records of a live reader");
  await Promise.all(workers);
  expectEqual([...processed].length, written, "the processed records");
}

/** Appends the numbers from 0 on. Returns how many. */
async function write(timberline: Timberline, ms: number): Promise<number> {
  await using producer = timberline.log(name).producer();
  const until = performance.now() + ms;
  let count = 0;
  while (performance.now() < until) {
    for (let i = 0; i < 10; i++) producer.append({ json: count++ });
    await producer.ready();
    await pause(10);
  }
  return count;
}

/** The values of the log, to its end. */
async function follow(timberline: Timberline): Promise<readonly unknown[]> {
  const seen: unknown[] = [];
  for await (const { json } of timberline.log(name).tail({ from: "earliest" })) seen.push(json);
  return seen;
}

/** Does the work of the consumer until the log ends, in shifts. */
async function work(timberline: Timberline, processed: Set<unknown>): Promise<void> {
  for (;;) {
    let left = shift;
    for await (const { json } of timberline.log(name).consume("work", { lease: "2s" })) {
      processed.add(json);
      left -= 1;
      if (left === 0) break;
    }
    if (left > 0) return;
  }
}

/** Crashes the leader, moves leadership, and so on, once a second. */
async function disturb(setting: Setting, signal: AbortSignal): Promise<void> {
  const cluster = clientOf(setting).cluster();
  for (let round = 0; !signal.aborted; round++) {
    if (round % 2 === 0) await crashLeader(setting);
    else await cluster.transfer(1 + (round % 3), { signal }).catch(() => {});
    await pause(1_000, signal).catch(() => {});
  }
}
