/**
 * Turns a seed into a chaos plan: its logs, clients and faults. Keep the order of the random draws, or
 * existing seeds will get different plans.
 */

import { Random } from "../../../simulation/world/random.ts";
import { shardIds, shardOfLog } from "../../../support/cluster/shards.ts";
import type {
  ConsumerPlan,
  FaultKind,
  FaultPlan,
  LiveReaderForm,
  LiveReaderPlan,
  LogKind,
  LogPlan,
  Plan,
  ReaderPlan,
  WriterForm,
  WriterPlan,
} from "./plan.ts";

const nodes = 3;
const kinds: readonly LogKind[] = ["text", "json", "plain"];
const writerForms: readonly WriterForm[] = ["session", "session", "http", "stream"];
export const liveReaderForms: readonly LiveReaderForm[] = [
  "client",
  "session",
  "events",
  "poll",
  "stream-events",
  "stream-poll",
];
const faultKinds: readonly FaultKind[] = [
  "crash leader",
  "crash leader",
  "crash follower",
  "crash two",
  "crash all",
  "crash runners",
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
];

/** Faults that the strict runtime makes. Each seed has all of them. */
const platformFaults: readonly FaultKind[] = ["late alarms", "retried calls", "two instances"];

/** Faults that take long, each with the share of the seeds that have it. */
const rareFaults: readonly (readonly [FaultKind, number])[] = [
  ["kill process", 0.15],
  ["lose storage", 0.4],
  ["damage a row", 0.5],
  ["damage a row", 0.2],
];

/** Draws all that a seed decides. `batches`: of all writers together. */
export function drawPlan(seed: number, batches: number): Plan {
  const random = new Random(seed);
  const logs = draws(random.between(1, 3), (at) => drawLog(random, `seed${seed}/log${at}`));
  return {
    seed,
    logs,
    writers: drawWriters(random, logs, batches),
    liveReaders: drawLiveReaders(random, logs, batches),
    readers: draws(random.between(1, 2), (at) => drawReader(random, logs, at)),
    consumers: draws(random.below(3), (at) => drawConsumer(random, logs, at)),
    faults: drawFaults(random, batches),
    isRough: random.chance(0.8),
  };
}

/**
 * The plan for a cluster with an archive, which fails at least once. Nothing fills such a cluster, so the
 * archive fails instead.
 */
export function withArchive(plan: Plan, batches: number): Plan {
  const others = plan.faults.map(
    (fault): FaultPlan =>
      fault.kind === "fill the storage" ? { ...fault, kind: "lose the archive" } : fault,
  );
  return {
    ...plan,
    faults: inOrder([...others, drawFault(new Random(~plan.seed), "lose the archive", batches)]),
  };
}

/**
 * The plan for a cluster with the bank. The other clients do little, to leave it the processor. Any three
 * consecutive seeds have all of `faultKinds` and `rareFaults`.
 */
export function withBank(plan: Plan, batches: number): Plan {
  const random = new Random(plan.seed ^ 0xba_2c);
  const due = [...new Set([...faultKinds, ...rareFaults.map(([kind]) => kind)])]
    .filter((_, at) => at % 3 === plan.seed % 3)
    .filter((kind) => !plan.faults.some((fault) => fault.kind === kind));
  const always: readonly FaultKind[] = ["deploy", "deploy", "crash runners", "back up"];
  const added = [...due, ...always].map((kind) => drawFault(random, kind, batches));
  return {
    ...plan,
    writers: plan.writers.map((writer) => ({ ...writer, recordsMax: 1 })),
    readers: plan.readers.map((reader) => ({ ...reader, thinkMsMax: 500 })),
    liveReaders: [],
    consumers: [],
    faults: inOrder([...plan.faults, ...added]),
  };
}

/** The plan for a cluster with distant regions, one of which hangs once or twice. */
export function withHangs(plan: Plan, batches: number): Plan {
  const random = new Random(plan.seed ^ 0x4a_96);
  const hangs: readonly FaultKind[] = ["hang", "hang-in", "hang-out"];
  const added = draws(random.between(1, 2), () => drawFault(random, random.pick(hangs), batches));
  return { ...plan, faults: inOrder([...plan.faults, ...added]) };
}

/**
 * Adds faults that overlap with an election or a membership change. All others strike one at a time, so a
 * follower has caught up before the next election, and every member hears of a change. A build that votes for
 * an older log, or skips the joint configuration, would pass.
 */
export function withOverlaps(plan: Plan, batches: number): Plan {
  const random = new Random(plan.seed ^ 0x0e_71);
  const overlaps: readonly FaultKind[] = [
    "cut off a follower, then the leader",
    "replace a member in a partition",
  ];
  const added = overlaps.filter(() => random.chance(0.5)).map((kind) => drawFault(random, kind, batches));
  return { ...plan, faults: inOrder([...plan.faults, ...added]) };
}

/**
 * The plan for a cluster with several shards. Each fault strikes one of them, most often a shard with a log
 * of the writers.
 */
export function withShards(plan: Plan, count: number): Plan {
  const random = new Random(plan.seed + count);
  const busy = plan.logs.map(({ name }) => shardOfLog(name, count));
  const faults = plan.faults.map((fault) => ({
    ...fault,
    shard: random.pick(random.chance(0.6) ? busy : shardIds(count)),
  }));
  return { ...plan, faults };
}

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

function drawLiveReaders(
  random: Random,
  logs: readonly LogPlan[],
  batches: number,
): readonly LiveReaderPlan[] {
  return draws(random.between(6, 9), (at) => {
    // Two readers always share the client's sessions.
    const form = at < 2 ? "client" : random.pick(liveReaderForms);
    return {
      name: `reader${at} (${form})`,
      form,
      log: random.pick(logs),
      joinsAt: random.chance(0.5) ? 0 : random.below(batches),
      near: random.pick([null, 1, 2, 3]),
      isLocal: random.chance(0.5),
      from: form === "session" && random.chance(0.2) ? "tail" : "earliest",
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

function drawFaults(random: Random, batches: number): readonly FaultPlan[] {
  const chosen = faultKinds.filter(() => random.chance(0.6));
  const some = chosen.length === 0 ? faultKinds : chosen;
  const faults = draws(random.between(2, 6), () => drawFault(random, random.pick(some), batches));
  const rare = rareFaults.filter(([, share]) => random.chance(share)).map(([kind]) => kind);
  const added = [...rare, ...platformFaults].map((kind) => drawFault(random, kind, batches));
  return inOrder([...faults, ...added]);
}

const inOrder = (faults: readonly FaultPlan[]): readonly FaultPlan[] =>
  faults.toSorted((a, b) => a.at - b.at);

function drawFault(random: Random, kind: FaultKind, batches: number): FaultPlan {
  return { kind, at: random.below(Math.ceil(batches * 0.9)), place: random.below(nodes) };
}
