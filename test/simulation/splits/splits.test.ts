import { expect, test } from "vitest";
import { replayCommand, splitEvents } from "../replay-command.ts";
import { simulateSplits } from "./simulate.ts";

/** The last three reach rare cases. If a change to the simulator loses one, the test says which. */
const seeds = [2, 3, 4, 16, 18, 720_001, 720_078, 720_088];

test("some seeds with splits find nothing, and their splits get to the end", async () => {
  const coverage: string[] = [];
  for (const seed of seeds) {
    const run = await simulateSplits(seed, splitEvents);
    expect(run.finding, replayCommand(seed, splitEvents, "splits")).toBeNull();
    coverage.push(...run.coverage.keys());
  }
  for (const step of ["split", "released", "cleared"]) expect(coverage).toContain(`reached: step ${step}`);
  expect(coverage).toContain("reached: a transaction was committed");
  expect(coverage).toContain("reached: a new node started behind");
  expect(coverage).toContain("fault: a voter is away while members change");
  expect(coverage).toContain("reached: a node leads after an interrupted snapshot");
});

test("the same seed gives the same run, although the routing is asynchronous", async () => {
  const first = await simulateSplits(2, 1_000);
  const second = await simulateSplits(2, 1_000, true);
  expect([second.traceHash, second.events]).toEqual([first.traceHash, first.events]);
  expect(second.lines.join("\n")).toMatch(/main commits \d+: create log-/);
});
