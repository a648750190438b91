import type { NodeOptions } from "../../../src/protocol/platform/node-options.ts";
import { drawPlan } from "../world/draw-plan.ts";
import type { Plan } from "../world/plan.ts";
import { Random } from "../world/random.ts";

/** What a seed decides for a run with splits. An interval of 0 means never. */
export interface SplitPlan extends Plan {
  /** The shards of the bootstrap. */
  readonly shards: number;
  /** Why shards split. */
  readonly cause: "hand" | "load" | "storage";
  readonly splitEveryMs: number;
  readonly transferEveryMs: number;
  readonly changeEveryMs: number;
  /** The chance that a fault strikes just when a leader writes a step of a split. */
  readonly ambush: number;
  /** Whether members change while one is away, and former members lose their storage (`turnover.ts`). */
  readonly hasTurnover: boolean;
  /** Whether nodes get their snapshot from two leaders, and then lead (`relay.ts`). */
  readonly hasRelays: boolean;
  /** Whether one new node of each split is cut off from the step `split` until the release. */
  readonly hasStragglers?: true;
  /** Whether requests come from the real client, through the Worker (`../cluster/`). */
  readonly hasRealClients: boolean;
  /**
   * What happens to the storage of some nodes. Unless it is null, writes fail too, and objects have two
   * instances.
   */
  readonly decay: "wipe" | "damage" | "both" | null;
  /** The most bytes that pad a record. */
  readonly paddingMax: number;
}

/**
 * A twelfth of the plans have relays. About a tenth have stragglers, and as many have turnover. Each is drawn
 * from a stream of its own.
 */
export function drawSplitPlan(seed: number): SplitPlan {
  const plan = drawMildPlan(seed);
  const regions = ["weur", "enam", "apac"];
  if (new Random(seed ^ 0x4e47).chance(1 / 12)) {
    const store = { ...plan.options.store, chunkBytes: 600, catchUpMax: { rows: 1, bytes: 1 } };
    const options = { ...plan.options, appendBytesMax: 200, inflightMax: 1, store };
    return { ...plan, hasRelays: true, nodes: regions.length, regions, options };
  }
  if (new Random(seed ^ 0x57a6).chance(0.125)) {
    const split = { ...plan.options.split, afterMs: 4 * plan.options.electionTimeoutMs };
    return {
      ...plan,
      hasStragglers: true,
      splitEveryMs: plan.splitEveryMs / 4,
      options: { ...plan.options, split },
    };
  }
  return { ...plan, hasTurnover: new Random(seed ^ 0x5169).chance(0.125) };
}

/**
 * Takes the faults from the plan for one shard, but makes them milder: a split needs calm moments to get
 * anywhere.
 */
function drawMildPlan(seed: number): SplitPlan {
  const plan = drawPlan(seed);
  const random = new Random(seed ^ 0x5157);
  const { electionTimeoutMs: timeoutMs } = plan.options;
  const every = (timeouts: number): number => timeoutMs * timeouts * (0.5 + random.float());
  const cause = random.pick(["hand", "hand", "hand", "hand", "hand", "hand", "load", "storage"] as const);
  const regions = ["weur", "enam", "apac"].slice(0, random.pick([1, 2, 3, 3, 3, 3, 3, 3, 3, 3]));
  const { network, disk, clock, clients } = plan;
  return {
    ...plan,
    nodes: regions.length,
    regions,
    options: drawOptions(plan.options, cause, random),
    network: {
      ...network,
      latencyMsMax: timeoutMs * random.pick([0.02, 0.05, 0.15]),
      loss: network.loss / 4,
      slow: network.slow / 2,
    },
    disk: { ...disk, stall: disk.stall / 2 },
    // A node that nobody calls depends on its alarm alone.
    clock: { ...clock, alarmMissing: 0, alarmLate: clock.alarmLate / 3 },
    clients: { ...clients, loss: clients.loss / 2, thinkMsMax: timeoutMs * random.pick([0.5, 1, 2]) },
    shards: random.pick([1, 1, 1, 1, 2]),
    cause,
    splitEveryMs: cause === "hand" ? every(4) : 0,
    transferEveryMs: random.chance(0.4) ? every(6) : 0,
    changeEveryMs: random.chance(0.4) ? every(15) : 0,
    ambush: random.pick([0.2, 0.5, 0.8]),
    hasTurnover: false,
    hasRelays: false,
    hasRealClients: false,
    decay: seed % 4 === 3 ? random.pick(["wipe", "both", "damage"] as const) : null,
    paddingMax: cause === "storage" ? 700 : 24,
  };
}

function drawOptions(options: NodeOptions, cause: SplitPlan["cause"], random: Random): NodeOptions {
  const { electionTimeoutMs } = options;
  return {
    ...options,
    heartbeatMs: electionTimeoutMs / random.pick([2, 3]),
    appendBytesMax: random.pick(cause === "storage" ? [8_000] : [200, 1_000, 65_536]),
    uncommittedBytesMax: random.pick([200, 1_000_000, 1_000_000, 1_000_000]),
    inflightMax: random.pick([2, 8]),
    requestsMax: 1_000,
    readersMax: 1_000,
    storageBytesMax: cause === "storage" ? 220_000 : Number.MAX_SAFE_INTEGER,
    split: {
      shardsMax: cause === "hand" ? 1 : 4,
      writesPerSecond: cause === "load" ? 1 : 1_000_000,
      afterMs: electionTimeoutMs * (cause === "hand" ? random.pick([8, 30]) : 4),
    },
  };
}
