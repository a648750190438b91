/**
 * The command `npm run chaos`, which injects faults into a real cluster in workerd. Unlike in the simulator,
 * a seed fixes only the plan and not the timing. See README.md in this folder.
 */

import {
  integerOption,
  parseCommandLine,
  runProgram,
  shardsOption,
  UsageError,
} from "../../../scripts/options.ts";
import { Summary } from "../../simulation/summary.ts";
import { runBadDay } from "./bad-day/run-bad-day.ts";
import { judgeFile } from "./history-file.ts";
import { findMutants } from "./mutants/mutants.ts";
import { runProcesses } from "./processes/run-processes.ts";
import { BATCHES, describeTimes, reportOf } from "./report.ts";
import { runSeeds } from "./run-seeds.ts";
import { runSoak } from "./soak/run-soak.ts";
import { runUpgrades } from "./upgrade/run-upgrade.ts";

const SEEDS = "1-50";

const USAGE = `Usage: npm run chaos -- [options]

Runs seeds, one after the other, on a local cluster of the real Worker: writers, live readers and consumers,
whose connections break at random moments, while nodes, runners and the whole process crash. In the end an
oracle judges what they saw: each record once, in order, nothing skipped. A chain of two handlers emits
random outputs meanwhile, and is paused and replayed: each input must have one set of outputs, or one open
letter.

If a check fails, it saves the trace, prints the command that reruns the seed, and exits with 1.

A seed fixes the plan: clients, sizes, after how many bytes connections break, after how many batches faults strike. It
does not fix the timing, which is that of real processes. So run a seed that failed several times.

  --seed N       Runs only this seed
  --seeds A-B    Runs this range of seeds (default ${SEEDS})
  --minutes M    Runs consecutive seeds for M minutes
  --batches N    The total number of batches to append per seed (default ${BATCHES})
  --shards N     The number of shards (default 1). Not with --mutants
  --splits       Splits shards, manually and by load, during a fault or a backup. Not with --mutants
  --bank         Also runs a bank, with splits, at least two shards, deployments and a backup. Not with --mutants
  --processes    Gives each node its own process, and kills and stops those. Includes the bank. Needs MinIO
  --upgrade-from REF
                 Moves the nodes and the Worker one by one from the build of this commit to the working tree, and
                 back. If their formats differ, it checks for a clean refusal. Only takes seeds and batches
  --bad-day      Runs the reference application's bad day instead of seeds. Only takes --minutes (default 5)
  --soak         Runs the reference application on the packed package, and checks that its heap does not grow.
                 Only takes --minutes (default 60) and --tarball
  --tarball FILE The package for --soak (default: packs the working tree)
  --auth         Requires a token on every request
  --archive      Moves old records to an archive
  --mutants      Puts known faults into a copy of the Worker, and prints after how many seeds each is found
  --only TEXT    Injects only the known faults whose names contain TEXT
  --first        Stops at the first finding
  --judge FILE   Checks the saved history of a failed seed again
  --help         Shows this help`;

const seedMax = 1_000_000_000;

await runProgram(USAGE, async () => {
  const { values } = parseCommandLine({
    options: {
      seed: { type: "string" },
      seeds: { type: "string", default: SEEDS },
      minutes: { type: "string" },
      batches: { type: "string", default: String(BATCHES) },
      shards: { type: "string", default: "1" },
      splits: { type: "boolean", default: false },
      bank: { type: "boolean", default: false },
      "bad-day": { type: "boolean", default: false },
      soak: { type: "boolean", default: false },
      tarball: { type: "string" },
      processes: { type: "boolean", default: false },
      "upgrade-from": { type: "string" },
      first: { type: "boolean", default: false },
      judge: { type: "string" },
      auth: { type: "boolean", default: false },
      archive: { type: "boolean", default: false },
      mutants: { type: "boolean", default: false },
      only: { type: "string", default: "" },
    },
  });
  if (values.judge !== undefined) {
    const findings = judgeFile(values.judge);
    console.log([...findings, `${findings.length} findings`].join("\n"));
    process.exitCode = findings.length > 0 ? 1 : 0;
    return;
  }
  if (values["bad-day"]) {
    process.exitCode = (await runBadDay(durationMsOf(values.minutes ?? "5"))) ? 0 : 1;
    return;
  }
  if (values.soak) {
    process.exitCode = (await runSoak(durationMsOf(values.minutes ?? "60"), values.tarball)) ? 0 : 1;
    return;
  }
  if (values.tarball !== undefined) throw new UsageError("--tarball works only with --soak");
  const batches = integerOption("batches", values.batches, 1, 100_000);
  const shards = Math.max(shardsOption(values.shards), values.bank ? 2 : 1);
  if (shards > 1 && values.mutants) throw new UsageError("--mutants chooses the number of shards itself");
  if (values.splits && values.mutants) throw new UsageError("--mutants works only without --splits");
  const isPlain = shards === 1 && !values.splits && !values.auth && !values.archive;
  if (values.processes && !isPlain)
    throw new UsageError("--processes works only without --shards, --splits, --bank, --auth and --archive");
  const ref = values["upgrade-from"];
  if (ref !== undefined && (!isPlain || values.processes || values.mutants))
    throw new UsageError("--upgrade-from only takes seeds and batches");
  if (values.mutants) {
    if (!(await findMutants(seedsOf(values), batches, values.only, values.processes))) process.exitCode = 1;
    return;
  }
  const summary = new Summary();
  const recoveriesMs: number[] = [];
  const runs =
    ref !== undefined
      ? runUpgrades(ref, chosenSeeds(values), batches)
      : values.processes
        ? runProcesses(chosenSeeds(values), batches)
        : runSeeds(chosenSeeds(values), batches, {
            archives: values.archive,
            isClosed: values.auth,
            shards,
            splits: values.splits || values.bank,
            hasBank: values.bank,
          });
  for await (const run of runs) {
    recoveriesMs.push(...run.recoveriesMs);
    const finding = reportOf(run);
    summary.add({ seed: run.seed, events: batches, finding, coverage: run.coverage });
    if (finding !== null) console.log(finding);
    if (finding !== null && values.first) break;
  }
  console.log(summary.table());
  console.log(`served again after a fault: ${describeTimes(recoveriesMs)}`);
  console.log(summary.line());
  process.exitCode = summary.findings > 0 ? 1 : 0;
});

interface Choice {
  readonly seed?: string;
  readonly seeds: string;
  readonly minutes?: string;
}

function chosenSeeds(choice: Choice): Iterable<number> {
  const seeds = seedsOf(choice);
  if (choice.minutes === undefined) return seeds;
  return seedsUntil(seeds[0] ?? 0, performance.now() + durationMsOf(choice.minutes));
}

function durationMsOf(minutes: string): number {
  return integerOption("minutes", minutes, 1, 10_000) * 60_000;
}

function* seedsUntil(first: number, endsAt: number): Generator<number> {
  for (let seed = first; performance.now() < endsAt; seed += 1) yield seed;
}

function seedsOf({ seed, seeds }: Choice): readonly number[] {
  if (seed !== undefined) return [integerOption("seed", seed, 0, seedMax)];
  const [from = "", to = "", ...others] = seeds.split("-");
  const [first, last] = [integerOption("seeds", from, 0, seedMax), integerOption("seeds", to, 0, seedMax)];
  if (others.length > 0 || last < first) throw new UsageError(`--seeds takes A-B, not "${seeds}"`);
  return Array.from({ length: last - first + 1 }, (_, at) => first + at);
}
