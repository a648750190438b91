import { type FaultName, faults } from "../cluster/faults.ts";
import type { ClusterPlan } from "../cluster/plan.ts";
import type { Mutant } from "./mutant.ts";

/** A known fault that the simulated platform must find. */
export interface PlatformMutant extends Mutant {
  /** Whether a seed has a good chance to find it. The search skips other seeds. */
  readonly needs?: Need;
}

type Need = (plan: ClusterPlan) => boolean;

/** Whether a seed has several nodes, the usual pace, and all of these. A fault must be rather likely. */
export const all =
  (...needs: readonly (Need | FaultName)[]): Need =>
  (plan) =>
    plan.pace === 1 &&
    plan.regions.length > 1 &&
    needs.every((need) => (typeof need === "string" ? isLikely(plan, need) : need(plan)));

function isLikely(plan: ClusterPlan, name: FaultName): boolean {
  const fault = faults[name];
  return plan.faults[name] > ("chance" in fault ? fault.chance / 2 : 0);
}
