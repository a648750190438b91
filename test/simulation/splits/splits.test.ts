import { expect, test } from "vitest";
import { replayCommand, splitEvents } from "../replay-command.ts";
import { simulateSplits } from "./simulate.ts";

/**
 * Seed 450 finds it if a split in doubt is released with one born node. Seeds 3553 and 3556 once found that the node of a cancelled
 * split pulled for ever, because all members that it knew were replaced. In seed 4206 a forced recovery commits the step `split`.
 * In seed 191 all nodes of a new group lose their storage, and in seed 239 a step is damaged.
 */
const seeds = [2, 191, 239, 450, 3553, 3556, 4206];

test("some seeds with splits find nothing, and their splits get to the end", async () => {
  const marks: string[] = [];
  for (const seed of seeds) {
    const run = await simulateSplits(seed, splitEvents);
    expect(run.finding, replayCommand(seed, splitEvents, true)).toBeNull();
    marks.push(...run.marks.keys());
  }
  for (const step of ["split", "released", "cleared"]) expect(marks).toContain(`reached: step ${step}`);
});

test("the same seed gives the same run, although the routing is asynchronous", async () => {
  const first = await simulateSplits(2, 1_000);
  const second = await simulateSplits(2, 1_000, true);
  expect([second.traceHash, second.events]).toEqual([first.traceHash, first.events]);
  expect(second.lines.join("\n")).toMatch(/main commits \d+: create log-/);
});
