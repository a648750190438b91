import { expect, test } from "vitest";
import { replayCommand, splitEvents } from "../replay-command.ts";
import { simulateSplits } from "./simulate.ts";

/**
 * Seed 73 has turnover. In seed 155 only the newer of two instances finds damage. In seed 324 a node with
 * half of a snapshot leads.
 */
const seeds = [2, 53, 73, 92, 127, 155, 324, 467];

test("some seeds with splits find nothing, and their splits get to the end", async () => {
  const coverage: string[] = [];
  for (const seed of seeds) {
    const run = await simulateSplits(seed, splitEvents);
    expect(run.finding, replayCommand(seed, splitEvents, "splits")).toBeNull();
    coverage.push(...run.coverage.keys());
  }
  for (const step of ["split", "released", "cleared"]) expect(coverage).toContain(`reached: step ${step}`);
  expect(coverage).toContain("reached: a node with half of a snapshot leads");
});

test("the same seed gives the same run, although the routing is asynchronous", async () => {
  const first = await simulateSplits(2, 1_000);
  const second = await simulateSplits(2, 1_000, true);
  expect([second.traceHash, second.events]).toEqual([first.traceHash, first.events]);
  expect(second.lines.join("\n")).toMatch(/main commits \d+: create log-/);
});
