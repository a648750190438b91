/**
 * The command `npm run explore`, a bounded model checker for the real Raft core. README.md in this folder
 * lists what it checks and what it simplifies.
 */

import { runProgram } from "../../../scripts/options.ts";
import { parseCommand, USAGE } from "./cli-options.ts";
import { explore, type Limits } from "./exploration.ts";
import { formatRun, formatTotal, type Run } from "./format.ts";
import { huntMutants } from "./mutants.ts";
import type { Scenario } from "./scenarios.ts";
import { startOf } from "./start.ts";

function run({ start, bounds }: Scenario, limits: Limits): Run {
  const began = performance.now();
  const report = explore(startOf(start, bounds.nodes), bounds, limits);
  return { report, seconds: (performance.now() - began) / 1_000 };
}

/** Whether nothing wrong was found. */
function runAll(scenarios: readonly Scenario[], limits: Limits, stopAtFirst: boolean): boolean {
  const runs: Run[] = [];
  for (const scenario of scenarios) {
    const done = run(scenario, limits);
    runs.push(done);
    console.log(formatRun(scenario, done));
    if (stopAtFirst && done.report.finding !== null) break;
  }
  console.log(formatTotal(runs));
  return runs.every(({ report }) => report.finding === null);
}

await runProgram(USAGE, async () => {
  const { scenarios, limits, mutants, first } = parseCommand();
  process.exitCode = (mutants ? huntMutants(limits) : runAll(scenarios, limits, first)) ? 0 : 1;
});
