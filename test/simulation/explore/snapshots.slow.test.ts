import { expect, test } from "vitest";
import { searchSize } from "../../support/suite/nightly.ts";
import { type Bounds, none } from "./bounds.ts";
import { explore } from "./exploration.ts";
import { startOf } from "./start.ts";

type Case = [name: string, start: string, bounds: Partial<Bounds>, states: number];

const faults = searchSize<readonly Case[]>({
  usual: [
    ["a chunk is doubled", "needs-snapshot", { heartbeats: 1, duplicates: 1 }, 39_260],
    ["either end crashes", "needs-snapshot", { heartbeats: 1, crashes: 1 }, 31_022],
  ],
  nightly: [
    [
      "a chunk is doubled, and either end crashes",
      "needs-snapshot",
      { heartbeats: 1, duplicates: 1, crashes: 1 },
      243_844,
    ],
  ],
});

test.each<Case>([
  ...faults,
  ["the map changes, and the log is compacted", "needs-snapshot", { proposals: 1, compactions: 1 }, 4_030],
  ["a new leader continues it, or begins again", "half-installed", { terms: 2, timeouts: 1 }, 18_099],
])("a snapshot is right if %s", (_, start, given, states) => {
  const bounds = { ...none, terms: 1, timeouts: 0, ...given };
  const report = explore(startOf(start, 3), bounds, { depth: 1_000, states: 1_000_000 });
  expect(report).toMatchObject({ finding: null, isExhausted: true, states });
});
