import { availableParallelism } from "node:os";
import { expect, test } from "vitest";
import { searchSize } from "../support/suite/nightly.ts";
import { common, rare } from "./expected-coverage.ts";
import { replayCommand } from "./replay-command.ts";
import { search, seedsFrom } from "./search.ts";
import { type Run, Summary } from "./summary.ts";

/** Together, the nightly seeds inject every fault, and reach every case in `expected-coverage.ts`. */
const seeds = searchSize({ usual: seedsFrom(601, 50), nightly: [...seedsFrom(601, 300), 971] });
const events = 3_000;
/** Each thread has to warm up, which only pays off in a long search. */
const jobs = searchSize({ usual: 1, nightly: availableParallelism() });
const timeout = searchSize({ usual: 600_000, nightly: 1_200_000 });

test(`${seeds.length} seeds find nothing, and the faults do strike`, { timeout }, async () => {
  const summary = new Summary();
  const findings: string[] = [];
  const coverage = new Set<string>();
  const take = (run: Run): void => {
    summary.add(run);
    for (const name of run.coverage.keys()) coverage.add(name);
    if (run.finding !== null) findings.push(`${run.finding}\n${replayCommand(run.seed, events)}`);
  };
  await search("core", seeds, { events, jobs }, take);
  expect(findings).toEqual([]);
  const optional = searchSize({ usual: rare, nightly: [] });
  const required = (names: readonly string[]) =>
    names.filter((name) => /^(fault|reached): /.test(name) && !optional.includes(name)).sort();
  expect(required([...coverage])).toEqual(required([...common, ...rare]));
});
