import { SLOTS, slotOf } from "../../../../src/log/slot.ts";
import { Random } from "../../../simulation/world/random.ts";
import { nameAfter } from "../../../support/cluster/shards.ts";
import type { ChaosCluster } from "./chaos-cluster.ts";
import type { FaultKind, FaultPlan, LogPlan, Plan, SplitPlan } from "./plan.ts";

/** Faults that need the id of the new shard, so they come after a split by hand has begun. */
const ofNewShard: readonly FaultKind[] = [
  "crash new nodes",
  "crash new nodes",
  "erase a new node",
  "cancel the split",
];

/** Faults that may come before or after the beginning of any split. */
const ofOldShard: readonly FaultKind[] = [
  "crash leader",
  "crash leader",
  "crash two",
  "crash all",
  "kill process",
  "move leadership",
  "replace a member",
  "lose storage",
  "damage a row",
  "cut off a node",
  "cut off from peers",
  "cut the shards apart",
  "cut the shards apart",
  "rough network",
  "late alarms",
  "two instances",
  "back up",
  "back up",
];

/** An undisturbed split takes about this long. */
const splitMs = 400;
/** The command line takes about this long to start. */
const startMs = 1_000;
/** The longest pause of a writer. It is long, so that their batches last through a split. */
const thinkMsMax = 100;
/**
 * The same for the keeper. If it wrote much more, one half would have most of the load, and no split by load
 * would come.
 */
const keeperThinkMsMax = 300;

/**
 * The plan for a cluster whose shards split. It has two to four splits, each beside a fault of its own.
 * Most faults strike a shard with a log of the writers. In half of the seeds the first split is by load.
 */
export function withSplits(plan: Plan, batches: number, { shards, archives }: ChaosCluster): Plan {
  const random = new Random(plan.seed ^ 0x5_9117);
  const busy = plan.logs.map(({ name }) => slotOf(name));
  const drawSlot = (): number => (random.chance(0.8) ? random.pick(busy) : random.below(SLOTS));
  const count = random.between(2, 4);
  const added = Array.from({ length: count }, (_, nth): FaultPlan => {
    const by = nth === 0 && random.chance(0.5) ? "load" : "hand";
    const kind = random.pick<FaultKind>([
      ...ofOldShard,
      ...(by === "hand" ? ofNewShard : []),
      ...(archives ? (["lose the archive"] as const) : []),
    ]);
    const at = Math.floor((batches * (nth + 0.5)) / (count + 0.5));
    return {
      kind,
      at,
      place: random.below(3),
      slot: by === "load" ? 0 : drawSlot(),
      split: drawSplit(random, by, kind),
    };
  });
  const drawn = plan.faults.map((fault) => ({ ...fault, slot: drawSlot() }));
  // A split by load needs writes in both halves of the first shard.
  const loaded = [0, (0.75 * SLOTS) / shards].map(
    (slot): LogPlan => ({ name: nameAfter(slot, `seed${plan.seed}/load`), kind: "text", closes: false }),
  );
  return {
    ...plan,
    logs: [...plan.logs, ...loaded],
    writers: plan.writers.map((writer) => ({ ...writer, thinkMsMax })),
    keeperThinkMsMax,
    faults: [...drawn, ...added].toSorted((a, b) => a.at - b.at),
  };
}

function drawSplit(random: Random, by: SplitPlan["by"], kind: FaultKind): SplitPlan {
  if (kind === "back up") return { by, leadMs: -random.below(startMs) };
  const earliestMs = ofNewShard.includes(kind) ? 0 : -splitMs / 4;
  return { by, leadMs: earliestMs + random.below(splitMs) };
}
