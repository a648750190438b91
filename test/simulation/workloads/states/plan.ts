import { defaultStoreOptions } from "../../../../src/base/store-options.ts";
import { defaultMemoryLimits } from "../../../../src/store/memory.ts";
import type { ClusterPlan } from "../../cluster/plan.ts";
import { type Random, streamOf } from "../../world/random.ts";
import { withSmallLimits } from "../handlers/plan.ts";

/** The share of the seeds that has each feature. All seeds have readers and named timers. */
const shares = {
  splits: 0.4,
  erasures: 0.35,
  deletions: 0.3,
  repairs: 0.5,
  deployments: 0.45,
  hibernation: 0.6,
  "retried letters": 0.4,
  "quiet commands": 0.6,
};

export type Feature = keyof typeof shares;

/** What a seed decides for the workload of states. */
export interface StatePlan {
  readonly features: ReadonlySet<Feature>;
}

function drawFeatures(random: Random): ReadonlySet<Feature> {
  const features = new Set((Object.keys(shares) as Feature[]).filter((one) => random.chance(shares[one])));
  if (features.has("retried letters")) {
    // No state would show whether a retry came before or after a quiet command.
    features.delete("quiet commands");
    // A letter outlives a deletion, but the model has one history for each incarnation.
    features.delete("deletions");
  }
  return features;
}

export const drawStatePlan = ({ seed }: ClusterPlan): StatePlan => ({
  features: drawFeatures(streamOf(seed, "states")),
});

export function planForStates(given: ClusterPlan): ClusterPlan {
  const plan = withSmallLimits(given);
  const hasTinyStore =
    plan.workloads.includes("splits") || streamOf(plan.seed, "store of states").chance(0.25);
  return {
    ...plan,
    regions: plan.regions.slice(0, 3),
    shards: 1,
    faults: { ...plan.faults, ...(drawStatePlan(plan).features.has("splits") && { split: 5_000 }) },
    memory: hasTinyStore ? plan.memory : defaultMemoryLimits,
    options: { ...plan.options, store: hasTinyStore ? plan.options.store : { ...defaultStoreOptions } },
  };
}
