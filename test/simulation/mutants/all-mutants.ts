import { mutants as chaosMutants, processMutants } from "../../chaos/mutants/mutant-list.ts";
import { bankMutants } from "./bank-mutants.ts";
import { clusterMutants } from "./cluster-mutants.ts";
import { handlerMutants } from "./handler-mutants.ts";
import { loadMutants } from "./load-mutants.ts";
import type { Mutant } from "./mutant.ts";
import { mutants } from "./mutant-list.ts";
import { snapshotMutants } from "./snapshot-mutants.ts";
import { splitMutants } from "./split-mutants.ts";
import { stateMutants } from "./state-mutants.ts";
import { testedMutants } from "./tested-mutants.ts";
import { verdictMutants } from "./verdict-mutants.ts";

/** The known faults of `npm run sim:mutants` and of `npm run chaos -- --mutants`. */
export const allMutants: readonly Mutant[] = [
  verdictMutants,
  mutants,
  splitMutants,
  clusterMutants,
  handlerMutants,
  bankMutants,
  stateMutants,
  loadMutants,
  snapshotMutants,
  testedMutants,
  chaosMutants,
  processMutants,
].flat();
