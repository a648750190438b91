import { defaultStoreOptions } from "../../../../src/base/store-options.ts";
import { defaultMemoryLimits } from "../../../../src/store/memory.ts";
import type { ClusterPlan } from "../../cluster/plan.ts";
import { type Random, streamOf } from "../../world/random.ts";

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
  // This is a share of all seeds again. New features go last, so that the others keep their draws.
  "early writers": 0.05,
};

export type Feature = keyof typeof shares;

const codeChanges: readonly Feature[] = ["migrations", "stricter schemas", "renames"];

export const changesBankCode = (features: readonly Feature[]): boolean =>
  codeChanges.some((change) => features.includes(change));

/** What a seed decides for the workload of handlers. */
export interface HandlerPlan {
  /** How many logs the customers have. */
  readonly logs: number;
  readonly features: readonly Feature[];
  /** What follows once the faults are over, and the handlers have caught up. */
  readonly ending: "abandon" | "replay" | "restore" | null;
}

/** More logs than one cycle begins, and than one step of a pass scans. */
export const MANY_LOGS = 200;

const endings = [null, "abandon", null, "replay", null, "abandon", null] as const;

export const tinyPool = { connections: 2, waitsMax: 2, runnersMax: 2, jobsMax: 3, subrequestsMax: 6 };

function drawFeatures(random: Random, { restores, workloads }: ClusterPlan): readonly Feature[] {
  const features = new Set((Object.keys(shares) as Feature[]).filter((one) => random.chance(shares[one])));
  if (features.has("forgetting")) features.add("deletions");
  if (!features.has("deployments")) for (const change of codeChanges) features.delete(change);
  // A leap would end the wait for new code at once. And a restored cluster would be days behind its records.
  if (features.has("deployments") || restores) features.delete("clock leaps");
  // Both stand for a week that passes, and the other workloads' models assume that no retry takes so long.
  if (workloads.length > 1)
    for (const feature of ["clock leaps", "forgetting"] as const) features.delete(feature);
  return [...features];
}

/**
 * One seed in 20 has hundreds of logs, and the limits of production. The others reach the same code with a
 * few logs and tiny limits, which costs far less.
 */
export function drawHandlerPlan(plan: ClusterPlan): HandlerPlan {
  const random = streamOf(plan.seed, "handlers");
  const hasManyLogs = plan.seed % 20 === 0 && plan.workloads.length === 1;
  return {
    logs: hasManyLogs ? random.between(MANY_LOGS, 300) : random.between(2, 8),
    ending: plan.restores ? "restore" : random.pick(endings),
    features: drawFeatures(random, plan),
  };
}

/** Gives a plan more shards, and limits of handlers that a few records can reach. */
export function withSmallLimits(plan: ClusterPlan): ClusterPlan {
  const random = streamOf(plan.seed, "small limits");
  const options = { ...plan.options };
  // Small messages part a cursor from the outputs behind it.
  if (random.chance(0.2)) options.appendBytesMax = 400;
  if (random.chance(0.15)) options.uncommittedBytesMax = 1_500;
  options.discovery = {
    ...options.discovery,
    ...(random.chance(0.5) && { keysMax: 3 }),
    ...(random.chance(0.2) && { queuedMax: 2 }),
    ...(random.chance(0.5) && { loadedMax: 4, loadedBytesMax: 10_000, timersMax: 8 }),
  };
  return { ...plan, options, shards: random.pick([1, 2, 2]) };
}

export function planForHandlers(given: ClusterPlan): ClusterPlan {
  const plan = withSmallLimits(given);
  const random = streamOf(plan.seed, "limits of handlers");
  const { logs, features } = drawHandlerPlan(plan);
  const hasManyLogs = logs >= MANY_LOGS;
  const hasTinyStore = plan.workloads.includes("splits") || (!hasManyLogs && random.chance(0.5));
  const options = { ...(hasManyLogs ? given : plan).options };
  if (!hasTinyStore) options.store = { ...defaultStoreOptions };
  if (!hasManyLogs && random.chance(0.25)) options.pool = tinyPool;
  if (features.includes("forgetting"))
    options.forgetting = {
      afterMs: 0,
      everyMs: 1_000,
      stepKeys: hasManyLogs ? 4_000 : random.pick([160, 4_000]),
    };
  options.heldBackMax = { ...options.heldBackMax, ...random.pick([{}, { records: 1 }, { bytes: 200 }]) };
  return {
    ...plan,
    options,
    // A rollback takes two deployments, with some calls after each.
    length: changesBankCode(features) ? 2 : 1,
    faults: { ...plan.faults, ...(plan.shards === 1 && { split: random.pick([2_000, 5_000]) }) },
    regions: plan.regions.slice(0, 3),
    memory: hasTinyStore ? plan.memory : defaultMemoryLimits,
    clock: { ...plan.clock, isExact: plan.clock.isExact && !features.includes("clock leaps") },
    archive: { ...plan.archive, isThere: plan.archive.isThere && !hasManyLogs },
  };
}
