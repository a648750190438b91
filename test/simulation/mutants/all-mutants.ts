import type { Simulation } from "../replay-command.ts";
import { bankMutants } from "./bank-mutants.ts";
import { changesMutants } from "./changes-mutants.ts";
import { mutants as chaosMutants, processMutants } from "./chaos-mutants.ts";
import { clusterMutants } from "./cluster-mutants.ts";
import { consumerMutants } from "./consumer-mutants.ts";
import { handlerMutants } from "./handler-mutants.ts";
import { loadMutants } from "./load-mutants.ts";
import { mixedMutants } from "./mixed-mutants.ts";
import type { Mutant } from "./mutant.ts";
import { mutants } from "./mutant-list.ts";
import { runtimeMutants, sleepMutants } from "./runtime-mutants.ts";
import { snapshotMutants } from "./snapshot-mutants.ts";
import { splitMutants } from "./split-mutants.ts";
import { stateMutants } from "./state-mutants.ts";
import { testedMutants } from "./tested-mutants.ts";
import { handlerVerdictMutants, verdictMutants } from "./verdict-mutants.ts";

/** The known faults that each simulation must find. */
export const simulatedMutants: Readonly<Record<Simulation, readonly Mutant[]>> = {
  core: mutants,
  snapshots: snapshotMutants,
  splits: [...splitMutants, ...sleepMutants],
  cluster: [...clusterMutants, ...loadMutants, ...runtimeMutants, ...verdictMutants],
  handlers: [...handlerMutants, ...bankMutants, ...handlerVerdictMutants],
  states: stateMutants,
  consumers: consumerMutants,
  changes: changesMutants,
  mixed: mixedMutants,
};

/** The known faults of `npm run sim:mutants` and of `npm run chaos -- --mutants`. */
export const allMutants: readonly Mutant[] = [
  ...Object.values(simulatedMutants),
  testedMutants,
  chaosMutants,
  processMutants,
].flat();
