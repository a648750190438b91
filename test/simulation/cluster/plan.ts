import { optionsFrom } from "../../../src/protocol/platform/node-options.ts";
import type { SplitPlan } from "../splits/plan.ts";
import { drawPlan } from "../world/draw-plan.ts";
import { Random } from "../world/random.ts";

export const regions = ["wnam", "enam", "weur", "eeur", "apac"] as const;

/** The variables of the Worker. */
export function varsOf({ regions, shards }: SplitPlan) {
  return {
    TIMBERLINE_LOCAL: "on",
    TIMBERLINE_DISTANT: "on",
    TIMBERLINE_REGIONS: regions.join(),
    TIMBERLINE_SHARDS: String(shards),
  };
}

/** Handlers set alarms and wake shards, which could hide a fault. So every other seed runs without them. */
export const hasHandlers = (seed: number): boolean => seed % 2 === 0;

/** Whether a seed plays a scenario of `load/` instead. Those cost several times as much as the others. */
export const hasOpenLoad = (seed: number): boolean => seed % 24 === 23;

/** The seed of a run's random numbers. Runs without handlers count 1, 2, 3, so that they leave none out. */
export const streamOf = (seed: number): number => (hasHandlers(seed) ? seed : (seed + 1) / 2);

/** With handlers, a plan has more shards, and limits that a few records can reach. */
export function drawClusterPlan(seed: number): SplitPlan {
  const plan = drawPlainPlan(streamOf(seed));
  if (!hasHandlers(seed)) return plan;
  const random = new Random(seed ^ 0x4a2d);
  const { appendBytesMax, uncommittedBytesMax, discovery, electionTimeoutMs } = plan.options;
  const { loadedMax, loadedBytesMax, timersMax } = discovery;
  return {
    ...plan,
    shards: random.pick([1, 2, 2]),
    splitEveryMs: plan.splitEveryMs || random.pick([0, 0, 0, 3 * electionTimeoutMs]),
    options: {
      ...plan.options,
      // Small messages part a cursor from the outputs behind it.
      appendBytesMax: random.chance(0.2) ? 400 : appendBytesMax,
      uncommittedBytesMax: random.chance(0.15) ? 1_500 : uncommittedBytesMax,
      discovery: {
        keysMax: random.pick([3, discovery.keysMax]),
        queuedMax: random.chance(0.2) ? 2 : discovery.queuedMax,
        ...random.pick([
          { loadedMax: 4, loadedBytesMax: 10_000, timersMax: 8 },
          { loadedMax, loadedBytesMax, timersMax },
        ]),
      },
    },
  };
}

/**
 * What a seed decides for a run of the whole path. The nodes have the timing of production, because the
 * client and the Worker have it too. Each fault is off in about half of the runs (swarm testing).
 */
function drawPlainPlan(seed: number): SplitPlan {
  const random = new Random(seed ^ 0xc105);
  const production = optionsFrom({ TIMBERLINE_PLAN: random.pick(["free", "paid"]) });
  const timeoutMs = production.electionTimeoutMs;
  const plan = drawPlan(seed, timeoutMs);
  const every = (timeouts: number, chance: number): number =>
    random.chance(chance) ? timeoutMs * timeouts * (0.5 + random.float()) : 0;
  const nodes = random.pick([1, 3, 3, 3, 3, 3, 3, 3, 3, 5]);
  const { network, disk, clock, nemesis, clients, options } = plan;
  // A real client's batch alone could fill the smallest pin, or need hundreds of chunks.
  const store = { ...options.store, chunkBytes: 8 * options.store.chunkBytes };
  return {
    ...plan,
    nodes,
    regions: regions.slice(0, nodes),
    options: { ...production, archive: options.archive, store },
    network: { ...network, loss: network.loss / 6, slow: network.slow / 2, timeoutMs },
    disk: { ...disk, syncMsMax: random.pick([1, 20]), stall: disk.stall / 2 },
    // A node that nobody calls depends on its alarm alone.
    clock: { ...clock, jumpEveryMs: clock.jumpEveryMs / 5, alarmMissing: 0, alarmLate: clock.alarmLate / 3 },
    nemesis: {
      ...nemesis,
      crashEveryMs: every(2, 0.4),
      crashAllEveryMs: every(5, 0.3),
      evictEveryMs: every(0.7, 0.5),
      ringEveryMs: every(1.5, 0.5),
    },
    clients: { ...clients, loss: clients.loss / 3, thinkMsMax: random.pick([300, 1_000, 3_000]) },
    shards: random.pick([1, 1, 1, 2]),
    cause: "hand",
    splitEveryMs: every(4, 0.25),
    transferEveryMs: every(2, 0.5),
    changeEveryMs: every(6, 0.2),
    ambush: 0.2,
    hasTurnover: false,
    hasRelays: false,
    hasRealClients: true,
    decay: random.chance(0.15) ? "both" : null,
    paddingMax: 0,
  };
}
