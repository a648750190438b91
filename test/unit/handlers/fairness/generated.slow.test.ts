/**
 * Checks the promises of "Fairness" in docs/explanation/guarantees.md on generated applications. The seed
 * picks the scenario, and all that happens in it. `FAIRNESS_SEEDS=2000` runs more seeds, and `-t "seed 7:"`
 * replays one of them.
 */

import { it } from "vitest";
import { Random } from "../../../simulation/world/random.ts";
import { range } from "../../../support/range.ts";
import { searchSize } from "../../../support/suite/nightly.ts";
import { checkHanging } from "./hanging.ts";
import { checkLateTimers, checkLeaderMove } from "./late-work.ts";
import { checkByteLimit, checkFullTenant, checkRateLimit } from "./limits.ts";
import type { Culprit } from "./plan.ts";

/** Filling the memory takes 15 MB of records and over a second, so only a tenth of the seeds do it. */
const hanging = (culprit: Culprit) => (random: Random, seed: number) =>
  checkHanging(random, culprit, seed % 100 < 10);

const scenarios = Object.entries<(random: Random, seed: number) => Promise<void>>({
  "a tenant hangs in one handler": hanging("tenant"),
  "a tenant hangs in all handlers": hanging("tenant everywhere"),
  "a crowd hangs in one handler": hanging("crowd"),
  "a crowd has timed out": hanging("known crowd"),
  "a crowd and a tenant hang in two handlers": hanging("both"),
  "a full tenant is still charged": checkFullTenant,
  "outputs multiply under a limit on appends": checkRateLimit,
  "outputs multiply under a limit on bytes": checkByteLimit,
  "timers are set too late": checkLateTimers,
  "the leader moves during a run": checkLeaderMove,
});

const seeds = Number(process.env.FAIRNESS_SEEDS ?? searchSize({ usual: 50, nightly: 2_000 }));

for (const [nth, [name, check]] of scenarios.entries())
  for (const seed of range(0, seeds).filter((one) => one % scenarios.length === nth))
    it(`seed ${seed}: ${name}`, () => check(new Random(seed), seed));
