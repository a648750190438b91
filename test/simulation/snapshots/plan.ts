/** What a seed decides. The network and the disks are those of the simulation of one shard. */

import { defaultStoreOptions, type StoreOptions } from "../../../src/base/store-options.ts";
import type { Options } from "../../../src/raft/types.ts";
import { drawPlan } from "../world/draw-plan.ts";
import type { Plan } from "../world/plan.ts";
import { Random } from "../world/random.ts";
import type { Surroundings } from "../world/world.ts";

/** The election timeout. */
export const TIMEOUT_MS = 100;

/** `…EveryMs` are means, 0 for never. */
export interface SnapshotPlan extends Plan {
  readonly raft: Options;
  readonly store: StoreOptions;
  /** The free space for pins. */
  readonly pinRoomBytes: number;
  /** How many different keys there are. */
  readonly keys: number;
  readonly writeEveryMs: number;
  readonly vacuumEveryMs: number;
  /** Such a vacuum compacts the whole log, so a member that lags for a moment needs a snapshot. */
  readonly areVacuumsOverdue: boolean;
  readonly changeEveryMs: number;
  /** Whether backups run during the faults. Their pins spare lagging members many a snapshot. */
  readonly hasBackups: boolean;
  /** The chance of a fault at either end when a chunk has been stored. */
  readonly ambush: number;
  /** The chance that a cycle leaves committed entries for a later one to apply. */
  readonly lateApply: number;
}

export type SnapshotWorld = Surroundings<SnapshotPlan>;

/** All sizes are tiny, so that a hundred keys take many pages, steps and chunks. */
export function drawSnapshotPlan(seed: number): SnapshotPlan {
  const plan = drawPlan(seed, TIMEOUT_MS);
  const random = new Random(seed ^ 0xc0b1);
  const logSize = (...rows: number[]) => ({ rows: random.pick(rows), bytes: 1_000_000 });
  return {
    ...plan,
    nodes: random.pick([3, 3, 3, 5]),
    raft: {
      electionTimeoutMs: TIMEOUT_MS,
      heartbeatMs: TIMEOUT_MS / random.pick([2, 3]),
      rank: 0,
      ranks: 1,
      checkQuorum: plan.options.checkQuorum,
      sleepAfterMs: plan.options.sleepAfterMs,
      inflightMax: plan.options.inflightMax,
      appendBytesMax: random.pick([100, 500, 65_536]),
      uncommittedBytesMax: 2_000,
    },
    store: {
      ...defaultStoreOptions,
      pageBytes: random.pick([120, 400]),
      stepBytes: random.pick([400, 2_000]),
      rowBytes: random.pick([300, 100_000]),
      blobBytesMin: plan.options.store.blobBytesMin,
      spareRows: 64,
      replayMax: logSize(4, 12, 40),
      replayAsleepMax: logSize(3),
      catchUpMax: logSize(1, 10, 100),
      chunkBytes: random.pick([100, 200, 600]),
      pinIdleMsMax: 5 * TIMEOUT_MS,
    },
    pinRoomBytes: random.pick([1_500, 6_000]),
    memory: { cacheBytes: random.pick([20_000, 1_000_000]), changeBytes: random.pick([8_000, 1_000_000]) },
    keys: random.pick([30, 100]),
    writeEveryMs: TIMEOUT_MS * random.pick([0.25, 0.6]),
    vacuumEveryMs: TIMEOUT_MS * random.pick([0, 0.5, 0.5, 1, 1, 3]),
    areVacuumsOverdue: random.chance(0.8),
    changeEveryMs: TIMEOUT_MS * random.pick([0, 4, 20]),
    hasBackups: random.chance(0.25),
    ambush: random.pick([0, 0.1, 0.25]),
    lateApply: random.pick([0, 0.3]),
  };
}
