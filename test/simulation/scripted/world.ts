import { defaultStoreOptions } from "../../../src/base/store-options.ts";
import {
  defaultDiscovery,
  defaultForgetting,
  defaultHeldBackMax,
  type NodeOptions,
  runnerPoolsByPlan,
} from "../../../src/protocol/platform/node-options.ts";
import { defaultMemoryLimits } from "../../../src/store/memory.ts";
import { AsyncWorld } from "../world/async-world.ts";
import { drawPlan } from "../world/draw-plan.ts";
import { Random } from "../world/random.ts";

/** Round times, and limits that a test can reach with a few requests. Nodes don't sleep. */
export const testOptions: NodeOptions = {
  electionTimeoutMs: 1_000,
  heartbeatMs: 100,
  pingMs: 500,
  queueDelayMsMax: 100,
  writesForReads: false,
  checkQuorum: true,
  sleepAfterMs: 0,
  inflightMax: 4,
  appendBytesMax: 10_000,
  uncommittedBytesMax: 8_000,
  requestsMax: 8,
  readersMax: 4,
  callBytesMax: 8_388_608,
  tenantQuota: 0.25,
  store: defaultStoreOptions,
  forgetting: defaultForgetting,
  storageBytesMax: 1_000_000_000,
  leaderRegions: [],
  followWriters: true,
  writers: { windowMs: 1_000, windows: 3, share: 0.6, appendsMin: 4, coolDownMs: 5_000 },
  sickness: { isDetected: false, intervalMs: 1_000, slowMs: 100 },
  archive: {
    rule: { afterBytes: null, afterAgeMs: null },
    segmentBytes: 100,
    blockBytes: 50,
    scanMs: 100,
    retryMs: 1_000,
    orphanScanMs: 10_000,
  },
  discovery: defaultDiscovery,
  retentionRules: [],
  heldBackMax: defaultHeldBackMax,
  pool: runnerPoolsByPlan.paid,
  split: { isAutomatic: true, shardsMax: 1, writesPerSecond: 300, afterMs: 5_000 },
};

class NoChance extends Random {
  override float(): number {
    return 0.5;
  }
}

/**
 * The simulator's world without chance: clocks are exact, disks take no time, and nothing fails by itself.
 */
export class ScriptedWorld extends AsyncWorld {
  override readonly random: Random = new NoChance(0);
  override healed = true;

  constructor(options: NodeOptions, regions: readonly string[]) {
    // A healed world ignores the plan's rates of faults, so any seed will do for those.
    const plan = drawPlan(0);
    super(0, false, {
      ...plan,
      options,
      memory: defaultMemoryLimits,
      regions,
      nodes: regions.length,
      disk: { ...plan.disk, syncMsMin: 0, syncMsMax: 0 },
      clock: { ...plan.clock, drift: 0, jumpMsMax: 0, alarmLostAfterMs: 2_000 },
      nemesis: { ...plan.nemesis, downMsMax: 0 },
    });
  }
}

/** A store with small pages. It takes a checkpoint after a few rows, and keeps little for slow members. */
export const eagerStore: NodeOptions["store"] = {
  ...defaultStoreOptions,
  pageBytes: 600,
  chunkBytes: 1_000,
  replayMax: { rows: 4, bytes: 10_000 },
  catchUpMax: { rows: 4, bytes: 10_000 },
};
