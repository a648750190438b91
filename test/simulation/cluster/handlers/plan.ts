import { defaultStoreOptions } from "../../../../src/base/store-options.ts";
import { defaultDiscovery, pools } from "../../../../src/protocol/platform/node-options.ts";
import { defaultMemoryLimits } from "../../../../src/store/memory.ts";
import type { SplitPlan } from "../../splits/plan.ts";
import { Random } from "../../world/random.ts";
import { drawClusterPlan, regions } from "../plan.ts";

/** The share of the seeds that has each feature. Features can hide each other's faults (swarm testing). */
const shares = {
  trims: 0.4,
  deletions: 0.3,
  expiry: 0.4,
  refusals: 0.4,
  "bad logs": 0.25,
  deployments: 0.35,
  "replays of the bank": 0.3,
  timers: 0.3,
  erasures: 0.2,
  forgetting: 0.2,
  "clock leaps": 0.175,
  "large values": 0.15,
  retention: 0.35,
  corrections: 0.35,
  "letters of the bank": 0.3,
  // These are shares of the seeds with deployments.
  migrations: 0.6,
  "stricter schemas": 0.4,
  renames: 0.35,
};

export type Feature = keyof typeof shares;

const codeChanges: readonly Feature[] = ["migrations", "stricter schemas", "renames"];

export const changesBankCode = (features: readonly Feature[]): boolean =>
  codeChanges.some((change) => features.includes(change));

/** What a seed decides for `npm run sim -- --handlers`. */
export interface HandlerPlan extends SplitPlan {
  /** How many logs the customers have. */
  readonly logs: number;
  readonly features: readonly Feature[];
  /** What follows once the faults are over, and the handlers have caught up. */
  readonly ending: "abandon" | "replay" | "restore" | null;
}

/** More logs than one cycle begins, and than one step of a pass scans. */
export const MANY_LOGS = 200;

const endings = [null, "abandon", "restore", null, "replay", null, "abandon", null, "restore"] as const;

export const tinyPool = { connections: 2, waitsMax: 2, runnersMax: 2, jobsMax: 3, subrequestsMax: 6 };

function drawFeatures(random: Random, ending: HandlerPlan["ending"]): readonly Feature[] {
  const features = new Set((Object.keys(shares) as Feature[]).filter((one) => random.chance(shares[one])));
  if (features.has("forgetting")) features.add("deletions");
  if (!features.has("deployments")) for (const change of codeChanges) features.delete(change);
  // A leap would end the wait for new code at once. And a restored cluster would be days behind its records.
  if (features.has("deployments") || ending === "restore") features.delete("clock leaps");
  return [...features];
}

/**
 * One seed in 20 has hundreds of logs, and the limits of production. The others reach the same code with a
 * few logs and tiny limits, which costs far less.
 */
export function drawHandlerPlan(seed: number): HandlerPlan {
  const plan = drawClusterPlan(2 * seed);
  const random = new Random(seed ^ 0xba2c);
  const hasManyLogs = seed % 20 === 0;
  const ending = endings[seed % endings.length] ?? null;
  const nodes = Math.min(plan.nodes, 3);
  const splits = plan.shards === 1 || random.chance(0.15);
  const limits = hasManyLogs
    ? { discovery: defaultDiscovery, pool: pools.paid, appendBytesMax: 65_536, uncommittedBytesMax: 1e6 }
    : {
        pool: random.pick([pools.paid, pools.paid, pools.free, tinyPool]),
      };
  const hasTinyStore = !hasManyLogs && random.chance(0.5);
  const store = hasTinyStore ? plan.options.store : defaultStoreOptions;
  const logs = hasManyLogs ? random.between(MANY_LOGS, 300) : random.between(2, 8);
  const features = drawFeatures(random, ending);
  const forgetting = features.includes("forgetting")
    ? { afterMs: 0, everyMs: 1_000, stepKeys: hasManyLogs ? 4_000 : random.pick([160, 4_000]) }
    : plan.options.forgetting;
  const heldBackMax = { ...plan.options.heldBackMax, ...random.pick([{}, { records: 1 }, { bytes: 200 }]) };
  return {
    ...plan,
    memory: hasTinyStore ? plan.memory : defaultMemoryLimits,
    logs,
    features,
    clock: { ...plan.clock, isExact: plan.clock.isExact && !features.includes("clock leaps") },
    ending,
    nodes,
    regions: regions.slice(0, nodes),
    splitEveryMs: splits ? random.pick([2_000, 5_000]) : 0,
    options: { ...plan.options, ...limits, store, forgetting, heldBackMax },
    // A backup only refers to archived records, and the restored cluster has a bucket of its own.
    archive: { ...plan.archive, isThere: plan.archive.isThere && !hasManyLogs && ending !== "restore" },
  };
}
