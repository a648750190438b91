/**
 * The command `npm run sim:mutants`, which tests the simulator itself. It injects known faults into a copy of
 * the source, one at a time. A fault that survives shows a blind spot in the checks.
 */

import { spawnSync } from "node:child_process";
import { globSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { fileURLToPath, URL } from "node:url";
import { parseCommandLine, runProgram } from "../../../scripts/options.ts";
import { drawHandlerPlan } from "../cluster/handlers/plan.ts";
import { hasHandlers, hasOpenLoad } from "../cluster/plan.ts";
import { drillOf } from "../cluster/verdicts/drill.ts";
import { handlerFaults } from "../cluster/verdicts/handler-faults.ts";
import { type Simulation, simulations } from "../replay-command.ts";
import { search } from "../search.ts";
import type { RunReport } from "../summary.ts";
import { drawPlan } from "../world/draw-plan.ts";
import { bankMutants } from "./bank-mutants.ts";
import { clusterMutants } from "./cluster-mutants.ts";
import { type HandlerMutant, handlerMutants } from "./handler-mutants.ts";
import { loadMutants } from "./load-mutants.ts";
import type { Mutant, TestedMutant } from "./mutant.ts";
import { mutants } from "./mutant-list.ts";
import { MutatedCopy } from "./mutated-copy.ts";
import { snapshotMutants } from "./snapshot-mutants.ts";
import { type SplitMutant, splitMutants } from "./split-mutants.ts";
import { hasFeatureFor, stateMutants } from "./state-mutants.ts";
import { testedMutants } from "./tested-mutants.ts";
import { type VerdictMutant, verdictMutants } from "./verdict-mutants.ts";

const seedsMax = 5_000;

const USAGE = `Usage: npm run sim:mutants -- [options]

Puts known faults into a copy of the core, one at a time, and prints after how many seeds the simulator finds each.
Exits with 1 if a fault survives ${seedsMax} seeds, or if the seed that finds it also fails without the fault.
Faults that the simulator does not reach must fail their tests instead.

  --only REGEX   Only the faults whose names match
  --help         Shows this help`;

const root = fileURLToPath(new URL("../../../", import.meta.url));

const wholePathMutants = [...clusterMutants, ...loadMutants];
const allHandlerMutants = [...handlerMutants, ...bankMutants];

const hasSplits = (mutant: Mutant): mutant is SplitMutant => "seed" in mutant;
const hasDrill = (mutant: Mutant): mutant is VerdictMutant => "drill" in mutant;
const drillSimulationOf = ({ drill }: VerdictMutant) => (drill in handlerFaults ? "handlers" : "cluster");

function simulationOf(mutant: Mutant): Simulation {
  if (hasDrill(mutant)) return drillSimulationOf(mutant);
  if (snapshotMutants.includes(mutant)) return "snapshots";
  if (stateMutants.includes(mutant)) return "states";
  if (allHandlerMutants.includes(mutant)) return "handlers";
  if (wholePathMutants.includes(mutant)) return "cluster";
  return hasSplits(mutant) ? "splits" : "core";
}

/**
 * The first seed that finds something in a copy of the project, and how many seeds ran. `mutant` chooses the
 * simulation.
 */
async function searchIn(directory: string, mutant: Mutant, seeds: Iterable<number>) {
  const runs: RunReport[] = [];
  // The remembered seed of a fault of splits usually finds it, so a second thread would only waste time.
  const jobs = hasSplits(mutant) || hasDrill(mutant) ? 1 : availableParallelism();
  const simulation = simulationOf(mutant);
  const { events } = simulations[simulation];
  const program = join(directory, "test/simulation", simulations[simulation].program);
  await search(seeds, { events, jobs, stopAtFirst: true, program }, (run) => runs.push(run));
  return { found: runs.find(({ finding }) => finding !== null), count: runs.length };
}

/** The faults that a seed of the whole path looks for. */
function mutantsOf(seed: number): readonly Mutant[] {
  if (hasOpenLoad(seed)) return loadMutants;
  return hasHandlers(seed) ? [] : clusterMutants;
}

/** Seeds that suit the fault. */
function* seedsFor(mutant: HandlerMutant): Generator<number> {
  const { suits = () => true, needs } = mutant;
  const isOfItsKind = (seed: number): boolean =>
    hasDrill(mutant)
      ? drillOf(drillSimulationOf(mutant), seed) === mutant.drill
      : !wholePathMutants.includes(mutant) || mutantsOf(seed).includes(mutant);
  const hasWhatItNeeds = (seed: number): boolean =>
    hasFeatureFor(mutant, seed) && (needs?.(drawHandlerPlan(seed)) ?? true);
  for (let seed = hasSplits(mutant) ? mutant.seed : 1; ; seed++)
    if (isOfItsKind(seed) && suits(drawPlan(seed)) && hasWhatItNeeds(seed)) yield seed;
}

/** The seeds that find nothing in the project itself, each after the name of its simulation. */
const cleanSeeds = new Set<string>();

/** Whether a seed finds nothing without the fault. Many faults share a seed, which then runs only once. */
async function isCleanWithout(mutant: Mutant, seed: number): Promise<boolean> {
  const key = `${simulationOf(mutant)} ${seed}`;
  if (cleanSeeds.has(key)) return true;
  const { found } = await searchIn(root, mutant, [seed]);
  if (found === undefined) cleanSeeds.add(key);
  else console.log(`  without the fault: ${found.finding}`);
  return found === undefined;
}

/** Whether the simulator finds the fault, by a seed that finds nothing without it. */
async function hunt(copy: MutatedCopy, mutant: Mutant): Promise<boolean> {
  const takeOut = copy.put(mutant);
  const seeds = seedsFor(mutant).take(seedsMax);
  const { found, count } = await searchIn(copy.directory, mutant, seeds).finally(takeOut);
  const text = found === undefined ? "nothing found" : `seed ${found.seed}: ${found.finding?.slice(0, 80)}`;
  console.log(`${mutant.name.padEnd(72)} ${String(count).padStart(5)}  ${text}`);
  if (found === undefined) {
    console.log(`  npm run sim:mutants -- --only "${RegExp.escape(mutant.name).replaceAll("\\x20", " ")}"`);
    return false;
  }
  return isCleanWithout(mutant, found.seed);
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
  const { only = "" } = parseCommandLine({ options: { only: { type: "string" } } }).values;
  const isChosen = ({ name }: Mutant): boolean => new RegExp(only).test(name);
  const simulated = [
    ...mutants,
    ...splitMutants,
    ...wholePathMutants,
    ...allHandlerMutants,
    ...stateMutants,
    ...snapshotMutants,
    ...verdictMutants,
  ];
  const [chosen, tested] = [simulated.filter(isChosen), testedMutants.filter(isChosen)];
  const copy = new MutatedCopy();
  // Each fault needs a new thread, which would otherwise spend seconds on compiling the same modules.
  process.env.NODE_COMPILE_CACHE ??= join(copy.directory, "compiled");
  let isRight = true;
  try {
    // All texts first, so that a stale one shows at once.
    for (const mutant of simulated) copy.checkApplies(mutant);
    console.log(`${"fault".padEnd(72)} seeds  finding`);
    for (const mutant of chosen) if (!(await hunt(copy, mutant))) isRight = false;
    if (!failTheirTests(tested)) isRight = false;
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
