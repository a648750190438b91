import { join } from "node:path";
import {
  type ChaosMutant,
  mutants as ownMutants,
  processMutants,
} from "../../../simulation/mutants/chaos-mutants.ts";
import { mutants as coreMutants } from "../../../simulation/mutants/mutant-list.ts";
import { runProcesses } from "../processes/run-processes.ts";
import type { Run } from "../run-seed.ts";
import { runSeeds } from "../run-seeds.ts";
import { currentBuild } from "../upgrade/builds.ts";

/** Faults of the core that clients can see, if a network fails at the right moment. */
const visible = [
  "grant a vote to an older log",
  "a truncated proposal reported as success",
  "members are added without a joint configuration",
  "a lease excludes no one",
];

const usualMutants = [...ownMutants, ...coreMutants.filter(({ name }) => visible.includes(name))];

/**
 * Puts each known fault into a copy of the Worker, and prints after how many seeds it is found. Returns false
 * if one is not found.
 */
export async function findMutants(
  seeds: readonly number[],
  batches: number,
  only: string,
  hasProcesses: boolean,
): Promise<boolean> {
  const mutants: readonly ChaosMutant[] = hasProcesses ? processMutants : usualMutants;
  const copy = currentBuild();
  const entryPoint = join(
    copy.directory,
    "test/e2e/chaos/worker",
    hasProcesses ? "processes/worker.ts" : "worker.ts",
  );
  let areFound = true;
  try {
    for (const mutant of mutants) copy.checkApplies(mutant);
    for (const mutant of mutants.filter(({ name }) => name.includes(only))) {
      const takeOut = copy.put(mutant);
      const runs = hasProcesses
        ? runProcesses(seeds, batches, { entryPoint })
        : runSeeds(seeds, batches, { entryPoint, shards: mutant.shards ?? 1 });
      const finding = await firstFinding(runs).finally(takeOut);
      areFound &&= finding !== null;
      console.log(`${mutant.name.padEnd(60)} ${finding ?? "nothing found"}`);
    }
  } finally {
    copy.remove();
  }
  return areFound;
}

async function firstFinding(runs: AsyncIterable<Run>): Promise<string | null> {
  let count = 0;
  for await (const { findings } of runs) {
    count += 1;
    if (findings[0] !== undefined) return `${count}  ${findings[0].slice(0, 90)}`;
  }
  return null;
}
