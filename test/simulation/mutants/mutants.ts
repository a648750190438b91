/**
 * The command `npm run sim:mutants`, which tests the simulator itself. It injects known faults into a copy of
 * the source, one at a time. A fault that survives shows a blind spot in the checks.
 */

import { spawnSync } from "node:child_process";
import { globSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { fileURLToPath, URL } from "node:url";
import { integerOption, parseCommandLine, runProgram } from "../../../scripts/options.ts";
import type { Simulation } from "../replay-command.ts";
import { search } from "../search.ts";
import type { Run } from "../summary.ts";
import { type Preset, planOf } from "../workloads/workloads.ts";
import { drawPlan } from "../world/draw-plan.ts";
import { simulatedMutants } from "./all-mutants.ts";
import foundBy from "./found-by.json" with { type: "json" };
import type { Mutant, TestedMutant } from "./mutant.ts";
import { MutatedCopy } from "./mutated-copy.ts";
import type { PlatformMutant } from "./needs.ts";
import { testedMutants } from "./tested-mutants.ts";

const SEEDS = "5000";

const USAGE = `Usage: npm run sim:mutants -- [options]

Puts known faults into a copy of the core, one at a time, and prints after how many seeds the simulator finds each.
Exits with 1 if a fault survives, if it only throws a TypeError, or if the seed that finds it also fails without the fault.
Faults that the simulator does not reach must fail their tests instead.

  --only REGEX   Only the faults whose names match
  --seeds N      How many seeds a fault may survive (default ${SEEDS})
  --jobs N       The number of threads (default: one for each core)
  --remember     Saves the seed that finds each fault on the simulated platform. Later searches try it first
  --help         Shows this help`;

const root = fileURLToPath(new URL("../../../", import.meta.url));

const remembered: Record<string, number> = foundBy;

/** Such a fault has not tested the check that it was written for. */
const isBroken = (finding: string): boolean => /\b(Type|Reference|Syntax)Error\b/.test(finding);

function* seedsFor(simulation: Simulation, { suits, needs }: PlatformMutant): Generator<number> {
  for (let seed = 1; ; seed++)
    if (suits?.(drawPlan(seed)) ?? needs?.(planOf(simulation as Preset, seed)) ?? true) yield seed;
}

interface Effort {
  readonly seeds: number;
  readonly jobs: number;
}

/** Returns a seed that finds the fault, or null. */
async function hunt(copy: MutatedCopy, simulation: Simulation, mutant: Mutant, effort: Effort) {
  const runs: Run[] = [];
  const folder = join(copy.directory, "test/simulation");
  const firstIn = async (seeds: Iterable<number>, jobs: number) => {
    await search(simulation, seeds, { jobs, stopAtFirst: true, folder }, (run) => runs.push(run));
    return runs.find(({ finding }) => finding !== null);
  };
  const takeOut = copy.put(mutant);
  const last = remembered[mutant.name];
  const found =
    (last && (await firstIn([last], 1))) ||
    (await firstIn(seedsFor(simulation, mutant).take(effort.seeds), effort.jobs));
  takeOut();
  const finding = found?.finding?.split("\n")[0] ?? "";
  const text = found
    ? `${isBroken(finding) ? "is broken, " : ""}seed ${found.seed}: ${finding}`
    : "nothing found";
  console.log(`${mutant.name.padEnd(72)} ${String(runs.length).padStart(5)}  ${text.slice(0, 100)}`);
  return found && !isBroken(finding) ? found.seed : null;
}

/** Whether a simulation finds each fault, by a seed that finds nothing without it. */
async function areFound(
  copy: MutatedCopy,
  simulation: Simulation,
  mutants: readonly Mutant[],
  effort: Effort,
) {
  const seeds = new Set<number>();
  let isRight = true;
  for (const mutant of mutants) {
    const seed = await hunt(copy, simulation, mutant, effort);
    if (seed === null) isRight = false;
    else seeds.add(seed);
    if (seed !== null && simulation !== "core" && simulation !== "snapshots") remembered[mutant.name] = seed;
  }
  await search(simulation, seeds, { jobs: effort.jobs }, ({ seed, finding }) => {
    if (finding !== null) console.log(`seed ${seed} of ${simulation} fails without a fault: ${finding}`);
    isRight &&= finding === null;
  });
  return isRight;
}

/** Whether the tests of each fault pass without it, and fail with it. */
function failTheirTests(tested: readonly TestedMutant[]): boolean {
  const copy = new MutatedCopy([
    "package.json",
    ...globSync("tsconfig*.json", { cwd: root }),
    "vitest.config.ts",
    "wrangler.toml",
    "docs",
    "scripts",
    "src",
    "test",
  ]);
  const passes = (tests: string, named: string): boolean => {
    const command = ["node_modules/vitest/vitest.mjs", "run", tests, "-t", named, "--bail=1"];
    return spawnSync(process.execPath, command, { cwd: copy.directory }).status === 0;
  };
  let areFound = true;
  try {
    for (const [tests, group] of Map.groupBy(tested, (mutant) => mutant.tests)) {
      const isClean = passes(tests, group.map(({ named }) => named).join("|"));
      if (!isClean) console.log(`${tests} fails without a fault`);
      for (const mutant of group) {
        const isFound = isClean && !copy.with(mutant, () => passes(tests, mutant.named));
        console.log(`${mutant.name.padEnd(79)} ${isFound ? "fails" : "is not found by"} ${tests}`);
        areFound &&= isFound;
      }
    }
    return areFound;
  } finally {
    copy.remove();
  }
}

await runProgram(USAGE, async () => {
  const { values } = parseCommandLine({
    options: {
      only: { type: "string", default: "" },
      seeds: { type: "string", default: SEEDS },
      jobs: { type: "string", default: String(availableParallelism()) },
      remember: { type: "boolean", default: false },
    },
  });
  const effort = {
    seeds: integerOption("seeds", values.seeds, 0, 1e9),
    jobs: integerOption("jobs", values.jobs, 1, 1_000),
  };
  const isChosen = ({ name }: Mutant): boolean => new RegExp(values.only).test(name);
  const chosen = Object.values(simulatedMutants).flat().filter(isChosen);
  const tested = testedMutants.filter(isChosen);
  const copy = new MutatedCopy();
  // Each fault needs a new thread, which would otherwise spend seconds on compiling the same modules.
  process.env.NODE_COMPILE_CACHE ??= join(copy.directory, "compiled");
  let isRight = true;
  try {
    // All texts first, so that a stale one shows at once.
    for (const mutant of chosen) copy.checkApplies(mutant);
    console.log(`${"fault".padEnd(72)} seeds  finding`);
    for (const [simulation, mutants] of Object.entries(simulatedMutants))
      if (!(await areFound(copy, simulation as Simulation, mutants.filter(isChosen), effort)))
        isRight = false;
    if (values.remember)
      writeFileSync(new URL("found-by.json", import.meta.url), `${JSON.stringify(remembered, null, 2)}\n`);
    if (tested.length > 0 && !failTheirTests(tested)) isRight = false;
  } finally {
    copy.remove();
  }
  console.log(
    isRight
      ? `all ${chosen.length + tested.length} faults were found`
      : "a fault survives, or the core itself is at fault",
  );
  process.exitCode = isRight ? 0 : 1;
});
