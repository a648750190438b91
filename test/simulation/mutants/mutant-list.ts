import { archiveMutants } from "./archive-mutants.ts";
import { forgettingMutants } from "./forgetting-mutants.ts";
import { logMutants } from "./log-mutants.ts";
import type { Mutant } from "./mutant.ts";
import { raftMutants } from "./raft-mutants.ts";
import { stateMachineMutants } from "./state-machine-mutants.ts";

/** Faults that the simulator must find. */
export const mutants: readonly Mutant[] = [
  ...raftMutants,
  ...logMutants,
  ...archiveMutants,
  ...forgettingMutants,
  ...stateMachineMutants,
];
