/** The command `npm run nightly`, with the only list of the night's steps. */

import { execSync } from "node:child_process";
import { randomInt } from "node:crypto";
import { join } from "node:path";
import { integerOption, namesIn, parseCommandLine, runProgram, UsageError } from "./options.ts";

export interface Step {
  readonly name: string;
  /** A command line for the shell. */
  readonly command: string;
  /**
   * A step of tests gets `NIGHTLY=1` and the seed as `PROPERTY_SEED`. The other steps don't: with new inputs,
   * a test could miss its known fault by chance.
   */
  readonly isTest?: boolean;
}

/** Each test file belongs to exactly one project of vitest.config.ts. */
const tests = (name: string, projects = [name]): Step => ({
  name,
  command: `npm run test:all -- ${projects.map((project) => `--project ${project}`).join(" ")}`,
  isTest: true,
});

const step = (name: string, ...commands: readonly string[]): Step => ({
  name,
  command: commands.join(" && "),
});

export const stepsOf = (seed: number): readonly Step[] => [
  tests("unit", ["unit", "isolated"]),
  tests("e2e", ["cluster", "e2e"]),
  tests("chaos"),
  // It needs no extra package.
  { name: "releases", command: "npx vitest run --project releases", isTest: true },
  tests("package"),
  tests("workerd"),
  tests("browser"),
  step("core", `npm run sim -- --from ${seed} --seeds 10000`),
  step("mixed", `npm run sim -- --mixed --from ${seed} --seeds 5000`),
  step("splits", `npm run sim -- --splits --from ${seed} --seeds 10000`),
  step("log", `npm run sim -- --cluster --from ${seed} --seeds 10000`),
  step("handlers", `npm run sim -- --handlers --from ${seed} --seeds 10000`),
  step("states", `npm run sim -- --states --from ${seed} --seeds 10000`),
  step("consumers", `npm run sim -- --consumers --from ${seed} --seeds 10000`),
  step("changes", `npm run sim -- --changes --from ${seed} --seeds 5000`),
  step("snapshots", `npm run sim -- --snapshots --from ${seed} --seeds 10000`),
  step("sick-regions", "npm run sim:sickness"),
  step("known-faults", "npm run sim:mutants"),
  step("bank", `npm run chaos -- --bank --seed ${seed} --minutes 30`),
  step(
    "processes",
    `npm run chaos -- --processes --seed ${seed} --minutes 30`,
    "npm run chaos -- --processes --mutants --seeds 1-3",
  ),
  step("bad-day", "npm run chaos -- --bad-day"),
  step("soak", "npm run chaos -- --soak"),
  // A real cluster's bill depends on timing, so nothing else may run on the machine.
  step(
    "cost-model",
    "npm run cost -- --check 60 --appends-per-s 10 --from wnam --logs 10 --readers 1",
    "npm run cost -- --check 60 --appends-per-s 4 --logs 40 --handlers 1 --emit --wait-ms 200",
    "npm run cost -- --check 60 --appends-per-s 0.4 --regions wnam --handlers 1 --emit",
    "npm run cost -- --check 60 --appends-per-s 4 --from wnam --handlers 1 --retention-days 1",
    "npm run cost -- --check 60 --appends-per-s 4 --from wnam --logs 40 --handlers 1 " +
      "--calls --state --timers",
  ),
  // Any advisory counts for what users install, and a serious one for our tools.
  step("dependencies", "npm audit --omit=dev", "npm audit --audit-level=high", "npm audit signatures"),
  step("coverage", "npm run coverage"),
];

/** The largest seed that `npm run chaos` takes. */
const seedMax = 1_000_000_000;

const usageOf = (steps: readonly Step[]): string => `Usage: npm run nightly -- [options]

Runs the tests at full length, and the long searches, one step after the other. It goes on after a step has
failed, and ends with a table of all steps. Exits with 1 if any has failed. Together they take many hours.

  --only STEPS   Runs only the steps in this comma-separated list
  --seed N       The first seed of each search, and the seed of the property tests (default: a new one)
  --list         Prints the steps and their seed as JSON, and runs nothing
  --help         Shows this help

Steps: ${steps.map(({ name }) => name).join(", ")}`;

/** Runs the program on these steps. */
export function runNight(stepsFor: typeof stepsOf): Promise<void> {
  return runProgram(usageOf(stepsFor(0)), async () => {
    const { values } = parseCommandLine({
      options: {
        only: { type: "string" },
        seed: { type: "string", default: String(randomInt(seedMax)) },
        list: { type: "boolean", default: false },
      },
    });
    const seed = integerOption("seed", values.seed, 0, seedMax);
    const steps = chosen(stepsFor(seed), values.only);
    if (values.list) {
      console.log(JSON.stringify(steps.map(({ name, isTest = false }) => ({ name, isTest, seed }))));
      return;
    }
    console.log(`The seed is ${seed}.`);
    const results = steps.map((step) => run(step, seed));
    console.log(`\n${tableOf(results, seed)}`);
    if (results.some(({ hasPassed }) => !hasPassed)) process.exitCode = 1;
  });
}

function chosen(steps: readonly Step[], only: string | undefined): readonly Step[] {
  if (only === undefined) return steps;
  const known = steps.map(({ name }) => name);
  const names = namesIn("only", only, known);
  if (names.length === 0) throw new UsageError("--only needs a step");
  return steps.filter(({ name }) => names.includes(name));
}

interface Result {
  readonly name: string;
  readonly hasPassed: boolean;
  readonly minutes: number;
}

function run({ name, command, isTest }: Step, seed: number): Result {
  console.log(`\n== ${name}: ${command}`);
  const env = isTest ? { ...process.env, NIGHTLY: "1", PROPERTY_SEED: String(seed) } : process.env;
  const startedAt = performance.now();
  let hasPassed = true;
  try {
    execSync(command, { cwd: join(import.meta.dirname, ".."), env, stdio: "inherit" });
  } catch (error) {
    console.error((error as Error).message);
    hasPassed = false;
  }
  return { name, hasPassed, minutes: (performance.now() - startedAt) / 60_000 };
}

function tableOf(results: readonly Result[], seed: number): string {
  const row = (name: string, result: string, minutes: string, command: string) =>
    [name.padEnd(12), result, minutes.padStart(7), command].join("  ");
  const rows = results.map(({ name, hasPassed, minutes }) => {
    const command = `npm run nightly -- --only ${name} --seed ${seed}`;
    return row(name, hasPassed ? "passed" : "FAILED", minutes.toFixed(1), command);
  });
  return [row("step", "result", "minutes", "to repeat it"), ...rows].join("\n");
}

if (import.meta.main) await runNight(stepsOf);
