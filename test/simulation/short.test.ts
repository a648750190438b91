import { expect, test } from "vitest";
import { replayCommand } from "./replay-command.ts";
import { seedsFrom } from "./search.ts";
import { simulate } from "./simulate.ts";

const events = 3_000;

// Enough to notice a coarse mistake. `simulation.slow.test.ts` has the seeds that reach everything.
test.each([...seedsFrom(1, 15)])("seed %i finds nothing", (seed) => {
  expect(simulate(seed, events).finding, replayCommand(seed, events)).toBeNull();
});

test("the same seed gives the same run, and another one another", () => {
  const first = simulate(7, events);
  const second = simulate(7, events, true);
  expect(second.traceHash).toBe(first.traceHash);
  expect(second.events).toBe(first.events);
  expect([...second.coverage]).toEqual([...first.coverage]);
  expect(simulate(8, events).traceHash).not.toBe(first.traceHash);
});

test("the trace tells what happened", () => {
  const { lines } = simulate(4, 2_000, true);
  expect(lines.length).toBeGreaterThan(400);
  expect(lines.join("\n")).toMatch(/n\d → n\d AppendEntries term \d/);
});
