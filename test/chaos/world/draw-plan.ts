import { Random } from "../../simulation/world/random.ts";
import type { Version } from "../worker/network.ts";
import { groupIds, groupOfLog } from "./groups.ts";
import type {
  ConsumerPlan,
  FaultKind,
  FaultPlan,
  FollowerForm,
  FollowerPlan,
  LogKind,
  LogPlan,
  Plan,
  ReaderPlan,
  SubscriptionPlan,
  WriterForm,
  WriterPlan,
} from "./plan.ts";

const nodes = 3;
const kinds: readonly LogKind[] = ["text", "json", "plain"];
const writerForms: readonly WriterForm[] = ["session", "session", "http", "stream"];
export const followerForms: readonly FollowerForm[] = [
  "socket",
  "session",
  "events",
  "poll",
  "stream-events",
  "stream-poll",
];
const changesOfVersion: readonly FaultKind[] = [
  "upgrade a node",
  "downgrade a node",
  "upgrade all",
  "roll back all",
];
const faultKinds: readonly FaultKind[] = [
  "crash leader",
  "crash leader",
  "crash follower",
  "crash two",
  "crash all",
  "crash deliverer",
  "move leadership",
  "cut all lines",
  "sleep",
  "crash asleep",
  "replace a member",
  "fill the storage",
  "cut off a node",
  "cut off from peers",
  "cut off from peers",
  "cut one way",
  "rough network",
  "shift the clock",
  ...changesOfVersion,
];
/** Probability that the Worker, and each node, begins as the last release. */
const oldShares: readonly number[] = [0, 0, 0.3, 0.5, 1];

/** Faults that the strict runtime makes. Each seed has all of them. */
const platformFaults: readonly FaultKind[] = ["late alarms", "retried calls", "two lives"];

/** How often a seed kills the whole process. */
const kills = 0.15;

/** How often a seed damages rows. */
const flips = 0.3;

/** Draws all that a seed decides. `batches`: of all writers together. */
export function drawPlan(seed: number, batches: number): Plan {
  const random = new Random(seed);
  const logs = draws(random.between(1, 3), (at) => drawLog(random, `seed${seed}/log${at}`));
  const plan = {
    seed,
    logs,
    writers: drawWriters(random, logs, batches),
    followers: drawFollowers(random, logs, batches),
    readers: draws(random.between(1, 2), (at) => drawReader(random, logs, at)),
    consumers: draws(random.below(3), (at) => drawConsumer(random, logs, at)),
    subscriptions: draws(random.below(3), (at) => drawSubscription(random, `seed${seed}-sub${at}`)),
    faults: drawFaults(random, batches),
    versions: drawVersions(random),
    isRough: random.chance(0.8),
  };
  const drawn = random.chance(flips) ? withDamage(plan) : plan;
  const faults = [...drawn.faults, ...platformFaults.map((kind) => drawFault(random, kind, batches))];
  return { ...drawn, faults: faults.toSorted((a, b) => a.at - b.at) };
}

/** The plan with damaged rows. */
const withDamage = (plan: Plan): Plan => ({ ...plan, faults: afterDeployments(plan.faults, "flip bits") });

/** The plan for a cluster with an archive. Nothing fills such a cluster, so the archive fails instead. */
export const withArchive = (plan: Plan): Plan => ({
  ...plan,
  faults: afterDeployments(plan.faults, "lose the archive").map((fault) =>
    fault.kind === "fill the storage" ? { ...fault, kind: "lose the archive" } : fault,
  ),
});

/** Adds a fault of this kind after each change of version, so that both versions meet it. */
const afterDeployments = (faults: readonly FaultPlan[], kind: FaultKind): readonly FaultPlan[] =>
  faults.flatMap((fault) => (changesOfVersion.includes(fault.kind) ? [fault, { ...fault, kind }] : [fault]));

/** The plan with a forced recovery. No rows are damaged, because a survivor has no peer with good copies. */
export function withRecovery(plan: Plan, batches: number): Plan {
  const loss = drawFault(new Random(~plan.seed), "lose the majority", batches);
  const others = plan.faults.filter(({ kind }) => kind !== "flip bits");
  return { ...plan, faults: [...others, loss].toSorted((a, b) => a.at - b.at) };
}

/**
 * The plan for a cluster with several groups. Each fault strikes one of them, most often a group with a log of the writers. All
 * run the sources, so a change of version becomes a crash.
 */
export function withGroups(plan: Plan, count: number): Plan {
  const random = new Random(plan.seed + count);
  const busy = plan.logs.map(({ name }) => groupOfLog(name, count));
  const faults = plan.faults.map((fault) => ({
    ...fault,
    kind: changesOfVersion.includes(fault.kind) ? "crash leader" : fault.kind,
    group: random.pick(random.chance(0.6) ? busy : groupIds(count)),
  }));
  return { ...plan, faults, versions: plan.versions.map(() => "present") };
}

/** The streams that a plan's subscriptions cover, without wake streams. */
export const patternOf = ({ seed }: Plan): string => `seed${seed}/*`;

function draws<T>(count: number, draw: (at: number) => T): readonly T[] {
  return Array.from({ length: count }, (_, at) => draw(at));
}

function drawLog(random: Random, name: string): LogPlan {
  return { name, kind: random.pick(kinds), closes: random.chance(0.5) };
}

/** Each log has a writer. */
function drawWriters(random: Random, logs: readonly LogPlan[], batches: number): readonly WriterPlan[] {
  const count = random.between(logs.length, 5);
  return draws(count, (at) => {
    const form = random.pick(writerForms);
    return {
      name: `writer${at}`,
      form,
      log: logs[at] ?? random.pick(logs),
      batches: Math.ceil(batches / count),
      recordsMax: random.pick([1, 3, 20]),
      charactersMax: random.pick([0, 100, 100, 2_000, 2_000, 10_000]),
      window: random.between(1, 30),
      isProducer: random.chance(0.7),
      newEpoch: random.pick([0, 0, 0.5]),
      leavesAfterMax: random.pick([null, 20]),
      doomed: random.pick([0, 0.05]),
      thinkMsMax: random.pick([0, 5, 30]),
    };
  });
}

function drawFollowers(random: Random, logs: readonly LogPlan[], batches: number): readonly FollowerPlan[] {
  return draws(random.between(4, 8), (at) => {
    const form = random.pick(followerForms);
    const isSocket = form === "socket" || form === "session";
    return {
      name: `follower${at} (${form})`,
      form,
      log: random.pick(logs),
      joinsAt: random.chance(0.5) ? 0 : random.below(batches),
      near: random.pick([null, 1, 2, 3]),
      isLocal: random.chance(0.5),
      from: isSocket && random.chance(0.2) ? "tail" : "earliest",
      credit: random.pick([1, 300, 5_000, 65_536]),
      leavesAfterMax: random.pick([null, 10, 100]),
    };
  });
}

function drawReader(random: Random, logs: readonly LogPlan[], at: number): ReaderPlan {
  return { name: `reader${at}`, log: random.pick(logs), thinkMsMax: random.pick([5, 50]) };
}

function drawConsumer(random: Random, logs: readonly LogPlan[], at: number): ConsumerPlan {
  return {
    name: `consumer${at}`,
    log: random.pick(logs),
    leaseMs: random.between(100, 1_000),
    workers: random.between(2, 3),
    diligence: random.pick([0.5, 0.9]),
  };
}

function drawSubscription(random: Random, id: string): SubscriptionPlan {
  return {
    id,
    type: random.pick(["webhook", "pull-wake"]),
    isExplicit: random.chance(0.5),
    leaseMs: random.between(1_000, 2_000),
    workers: random.between(1, 2),
    diligence: random.pick([0.5, 0.8]),
  };
}

function drawVersions(random: Random): readonly Version[] {
  const share = random.pick(oldShares);
  return draws(1 + nodes, () => (random.chance(share) ? "last" : "present"));
}

function drawFaults(random: Random, batches: number): readonly FaultPlan[] {
  const chosen = faultKinds.filter(() => random.chance(0.6));
  const some = chosen.length === 0 ? faultKinds : chosen;
  const faults = draws(random.between(2, 6), () => drawFault(random, random.pick(some), batches));
  const killed = random.chance(kills) ? [drawFault(random, "kill process", batches)] : [];
  return [...faults, ...killed].toSorted((a, b) => a.at - b.at);
}

function drawFault(random: Random, kind: FaultKind, batches: number): FaultPlan {
  return { kind, at: random.below(Math.ceil(batches * 0.9)), place: random.below(nodes) };
}
