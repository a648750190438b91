import { expect, test } from "vitest";
import { searchSize } from "../../support/suite/nightly.ts";
import { BATCHES, reportOf } from "./report.ts";
import { runSeeds } from "./run-seeds.ts";

/** Only seeds that hang take this long, even on a busy machine. */
const timeoutMs = 600_000;

/**
 * Most kinds of faults and of clients. In the first a node loses its storage, and in the second rows are
 * damaged.
 */
const seeds = searchSize({ usual: [5], nightly: [5, 408] });

test(
  "fixed seeds end with each record once, in order, nothing skipped, no read stale, and all replicas alike",
  async () => {
    for await (const run of runSeeds(seeds, BATCHES)) expect(reportOf(run)).toBeNull();
  },
  timeoutMs,
);
