import { expect, test } from "vitest";
import { replayCommand, splitEvents } from "../replay-command.ts";
import { simulateSplits } from "./simulate.ts";

/**
 * In seed 53 a forced recovery loses the step `split`. In seed 92 it does too, and the new group is given up, comes back and stops. In
 * seed 127 all nodes of a new group lose their storage. Seed 601 finds it if a split in doubt is released with one born node, and in
 * seed 467 a step is damaged. In seed 249643 a forced recovery leaves a name that leads in a circle. In seed 300611 the disk of a
 * new node fails as it gives up. Seeds 470 and 1040 have disasters, and seed 73 has turnover. In seed 1201455 only an added
 * node of a new group is left. In seed 324 a node with half of a snapshot leads. In seed 3404503 a commit needs the repair of a
 * row, and in seed 3508083 a new node has an old instance.
 */
const seeds = [2, 53, 73, 92, 127, 324, 467, 470, 601, 1040, 249643, 300611, 1201455, 3404503, 3508083];

test("some seeds with splits find nothing, and their splits get to the end", async () => {
  const marks: string[] = [];
  for (const seed of seeds) {
    const run = await simulateSplits(seed, splitEvents);
    expect(run.finding, replayCommand(seed, splitEvents, true)).toBeNull();
    marks.push(...run.marks.keys());
  }
  for (const step of ["split", "released", "cleared"]) expect(marks).toContain(`reached: step ${step}`);
  expect(marks).toContain("reached: a node with half of a snapshot leads");
});

test("the same seed gives the same run, although the routing is asynchronous", async () => {
  const first = await simulateSplits(2, 1_000);
  const second = await simulateSplits(2, 1_000, true);
  expect([second.traceHash, second.events]).toEqual([first.traceHash, first.events]);
  expect(second.lines.join("\n")).toMatch(/main commits \d+: create log-/);
});
