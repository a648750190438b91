import { URL } from "node:url";
import { expect, test, vi } from "vitest";
import { replayCommand, type Simulation, simulations } from "./replay-command.ts";
import { search, seedsFrom } from "./search.ts";
import type { Run } from "./summary.ts";

// On a busy machine, some of these compute for two minutes.
vi.setConfig({ testTimeout: 300_000 });

/** Runs seeds on a thread of their own, because a run replaces the timers of its thread. */
async function runsOf(simulation: Simulation, seeds: readonly number[], readable = false) {
  const runs: Run[] = [];
  const { events } = simulations[simulation];
  const program = new URL(simulations[simulation].program, import.meta.url);
  await search(seeds, { events, jobs: 1, stopAtFirst: false, readable, program }, (run) => runs.push(run));
  for (const { seed, finding } of runs) expect(finding, replayCommand(seed, events, simulation)).toBeNull();
  return runs;
}

test("fixed seeds of the whole path find nothing, and their clients meet every kind of outcome", async () => {
  const runs = await runsOf("cluster", [2, ...seedsFrom(21, 16)]);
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
    ]),
  );
});

test("fixed seeds of the handlers and the bank find nothing, and replay to the same history", async () => {
  const withRareCases = [730_003, 730_061, 730_066, 730_070, 730_079, 730_260];
  const runs = await runsOf("handlers", [...seedsFrom(1, 13), ...withRareCases, 2]);
  expect(runs.at(-1)).toEqual(runs[1]);
  expect(runs.flatMap(({ coverage }) => [...coverage.keys()])).toEqual(
    expect.arrayContaining([
      "bank: a credit",
      "bank: a release",
      "bank: a restore repeated a payment",
      "bank: call, call-failed",
      "bank: call, outcome-unknown",
      "bank: call, invalid-value",
      "bank: append, handler-behind",
      "bank: retention trimmed an account",
      "bank: an account expired, and started again",
      "bank: a migration succeeds",
      "bank: a migration throws",
      "bank: set, done",
      "bank: set, state-changed",
      "handlers: old code met a newer state",
      "handlers: read of a state of renamed, handler-blocked",
      "handlers: trim of an account, unhandled-records",
      "handlers: retry in the bank, done",
      "handlers: dismiss in the bank, done",
      "fault: a deployment",
      "reached: a transaction was committed",
      "reached: step split",
      "handlers: hundreds of logs",
      "handlers: a target refused",
      "handlers: a replay matched its dry run",
      "handlers: a backup was restored",
      "handlers: an input has a letter",
      "handlers: an output for another shard, duplicate",
      "handlers: an election between a cursor and its outputs",
      "handlers: a new leader has unprocessed logs",
    ]),
  );
});

test("fixed seeds of state readers and named timers find nothing, and replay to the same history", async () => {
  const runs = await runsOf("states", [2, 6, 9, 10, 11, 13, 18, 19, 2]);
  expect(runs.at(-1)).toEqual(runs[0]);
  expect(runs.flatMap(({ coverage }) => [...coverage.keys()])).toEqual(
    expect.arrayContaining([
      "reached: sockets hibernate",
      "readers: one got a change as user, via events",
      "readers: one got a change as user, via poll",
      "readers: one got a change as user, via websocket",
      "readers: one lost a hidden field",
      "readers: one saw a migration",
      "readers: one saw a new state at the same position",
      "readers: one saw the end of its log",
      "readers: one went back after a restore",
      "readers: one went on in a new shard",
      "timers: a restore repeated a tick",
      "timers: a tick followed a failed one",
      "timers: erased",
      "timers: fired, and then cancelled",
      "timers: fired, and then replaced",
      "timers: missed ticks became one",
      "timers: moved by a split",
    ]),
  );
});

test("drills compare the verdicts with the truth", async () => {
  const runs = [...(await runsOf("cluster", [7, 56, 84, 105])), ...(await runsOf("handlers", [28]))];
  expect(runs.flatMap(({ coverage }) => [...coverage.keys()])).toEqual(
    expect.arrayContaining([
      "verdicts: all is well",
      "verdicts: named node-down",
      "verdicts: named node-crashing",
      "verdicts: named writes-refused",
      "verdicts: named replicas-differ",
      "verdicts: named timers-overdue",
      "verdicts: /alertz fails",
    ]),
  );
});

test("a seed replays to the same history, whatever its thread has run before", async () => {
  const first = await runsOf("cluster", [6, 7, 8, 23], true);
  const second = await runsOf("cluster", [23, 8, 7, 6], true);
  expect(second.toReversed()).toEqual(first);
  expect(first[0]?.lines.join("\n")).toMatch(/client: record \d+ in log-\S+: done/);
});
