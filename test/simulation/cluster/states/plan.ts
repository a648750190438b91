import { defaultStoreOptions } from "../../../../src/base/store-options.ts";
import { defaultMemoryLimits } from "../../../../src/store/memory.ts";
import type { SplitPlan } from "../../splits/plan.ts";
import { Random } from "../../world/random.ts";
import { drawClusterPlan, regions } from "../plan.ts";

/** The share of the seeds that has each feature. All seeds have readers and named timers. */
const shares = {
  splits: 0.4,
  erasures: 0.35,
  deletions: 0.3,
  restore: 0.3,
  repairs: 0.5,
  deployments: 0.45,
  hibernation: 0.6,
  "retried letters": 0.4,
  "quiet commands": 0.6,
};

export type Feature = keyof typeof shares;

/** What a seed decides for `npm run sim -- --states`. */
export interface StatePlan extends SplitPlan {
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

export function drawStatePlan(seed: number): StatePlan {
  const plan = drawClusterPlan(2 * seed);
  const random = new Random(seed ^ 0x57a7);
  const features = drawFeatures(random);
  const nodes = Math.min(plan.nodes, 3);
  const hasTinyStore = random.chance(0.25);
  const exactClock = { ...plan.clock, isExact: true, drift: 0, jumpEveryMs: 0, jumpMsMax: 0 };
  return {
    ...plan,
    features,
    nodes,
    regions: regions.slice(0, nodes),
    shards: 1,
    splitEveryMs: features.has("splits") ? 5_000 : 0,
    clock: random.chance(0.5) ? exactClock : plan.clock,
    memory: hasTinyStore ? plan.memory : defaultMemoryLimits,
    options: { ...plan.options, store: hasTinyStore ? plan.options.store : defaultStoreOptions },
    // A backup only refers to archived records, and the restored cluster has a bucket of its own.
    archive: { ...plan.archive, isThere: plan.archive.isThere && !features.has("restore") },
  };
}
