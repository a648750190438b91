import { URL } from "node:url";
import { expect, test } from "vitest";
import { replayCommand, simulations } from "./replay-command.ts";
import { search, seedsFrom } from "./search.ts";
import type { Run } from "./summary.ts";

const { events } = simulations.cluster;

/** Runs seeds on a thread of their own, because a run replaces the timers of its thread. */
async function runsOf(seeds: readonly number[], readable = false): Promise<readonly Run[]> {
  const runs: Run[] = [];
  const program = new URL(simulations.cluster.program, import.meta.url);
  await search(seeds, { events, jobs: 1, stopAtFirst: false, readable, program }, (run) => runs.push(run));
  return runs;
}

test("fixed seeds of the whole path find nothing, and their clients meet every kind of outcome", async () => {
  const runs = await runsOf(seedsFrom(21, 20));
  for (const { seed, finding } of runs) expect(finding, replayCommand(seed, events, "cluster")).toBeNull();
  expect(runs.flatMap(({ coverage }) => [...coverage.keys()])).toEqual(
    expect.arrayContaining([
      "client: record, done",
      "client: record, sequence-mismatch",
      "client: record, batch-mismatch",
      "client: record, stale-producer-epoch",
      "client: record, outcome-unknown",
      "client: a loop got a record",
      "reached: a shared session",
      "fault: message hangs",
      "handlers: an input has outputs",
      "handlers: an input has a letter",
      "handlers: an output for another shard, duplicate",
      "handlers: an election between a cursor and its outputs",
      "handlers: a new leader has a watermark, with cursors",
    ]),
  );
});

test("a seed replays to the same history, whatever its thread has run before", async () => {
  const first = await runsOf([6, 7, 8, 23], true);
  const second = await runsOf([23, 8, 7, 6], true);
  expect(second.toReversed()).toEqual(first);
  expect(first[0]?.lines.join("\n")).toMatch(/client: record \d+ in log-\S+: done/);
});
