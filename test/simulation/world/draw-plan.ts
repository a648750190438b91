/**
 * Turns a seed into a plan.
 *
 * The order of the random draws matters. A draw inserted in the middle shifts all later ones, and the seeds
 * that tests use may no longer reach the cases they expect. Add new draws at the end.
 */

import { defaultStoreOptions, type StoreOptions } from "../../../src/base/store-options.ts";
import {
  defaultDiscovery,
  defaultForgetting,
  defaultHeldBackMax,
  type NodeOptions,
  pools,
} from "../../../src/protocol/platform/node-options.ts";
import type { ClientsPlan, ClockPlan, DiskPlan, NemesisPlan, NetworkPlan, Plan } from "./plan.ts";
import { Random } from "./random.ts";

/** Half of the faults are off in a run, so that the others get room (a "swarm"). */
const on = 0.5;

const regions = ["weur", "enam", "apac"];

/** Draws all that a seed decides before the run begins. All times scale with the election timeout. */
export function drawPlan(seed: number, timeoutMs?: number): Plan {
  const random = new Random(seed);
  const rate = (max: number): number => (random.chance(on) ? random.float() * max : 0);
  const nodes = random.pick([1, 3, 3, 3, 3, 3, 3, 3, 3, 5, 5, 5, 5, 5]);
  const electionTimeoutMs = timeoutMs ?? random.between(50, 300);
  const every = (timeouts: number): number =>
    random.chance(on) ? electionTimeoutMs * timeouts * (0.3 + random.float()) : 0;
  const sizes = new Random(seed ^ 0x5702e);
  const plan = {
    nodes,
    regions: Array.from({ length: nodes }, () => random.pick(regions)),
    options: {
      ...drawOptions(random, electionTimeoutMs),
      // Simulated batches are tiny. Three seeds in four store them like large ones.
      store: { ...drawStore(sizes, electionTimeoutMs), ...(seed % 4 !== 0 && { blobBytesMin: 1 }) },
      ...endless,
      sleepAfterMs: 0,
      forgetting: forgettingOf(seed, electionTimeoutMs),
      ...speedOf(seed, electionTimeoutMs),
    },
    memory: {
      cacheBytes: sizes.pick([30_000, 1_000_000, 1_000_000]),
      changeBytes: sizes.pick([1_500, 6_000, 1_000_000]),
    },
    network: drawNetwork(random, electionTimeoutMs, rate),
    disk: drawDisk(random, electionTimeoutMs, rate, every),
    clock: drawClock(random, electionTimeoutMs, rate, every),
    nemesis: {
      ...drawNemesis(random, electionTimeoutMs, every),
      ...sleepUndisturbed,
      sickEveryMs: hasSickNodes(seed) ? 4 * electionTimeoutMs : 0,
      nonMemberEveryMs: 0,
      splitInstancesEveryMs: 0,
    },
    clients: { ...drawClients(random, electionTimeoutMs), ...drawnLater },
    sleepsAtEnd: false,
    archive: noArchive,
  };
  const whole = withForks(random.chance(0.6) ? withSleep(plan, random) : plan, random);
  const peopled = withCrowd(withLeases(withNonMember(whole, every(2)), random), random);
  const timed = withExactClocks(withArchive(withSmallDisks(peopled, random), random), random);
  return withSummarizers({ ...timed, nemesis: { ...timed.nemesis, splitInstancesEveryMs: every(4) } }, seed);
}

/** A ping may be shorter than a round trip, so that many suspicions are wrong. The rule draws nothing. */
const speedOf = (seed: number, timeoutMs: number) => ({
  queueDelayMsMax: timeoutMs,
  pingMs: timeoutMs * (seed % 3 === 0 ? 0.25 : 1),
  writesForReads: seed % 5 < 2,
  // Diagnoses are hasty, so that a short run has many, and many are wrong.
  sickness: { isDetected: hasSickNodes(seed), intervalMs: timeoutMs / 5, slowMs: timeoutMs / 50 },
});

const hasSickNodes = (seed: number): boolean => new Random(seed ^ 0x51c4).chance(1 / 3);

/** A third of the seeds drop tombstones within moments. None is a seed that a known fault remembers. */
function forgettingOf(seed: number, timeoutMs: number): NodeOptions["forgetting"] {
  const random = new Random(seed ^ 0x606d);
  if (!random.chance(1 / 3)) return defaultForgetting;
  return {
    afterMs: timeoutMs * random.pick([0, 0, 2]),
    everyMs: timeoutMs * random.pick([0.5, 2]),
    stepKeys: random.pick([9, 50, 1_024]),
  };
}

const endless = { storageBytesMax: Number.MAX_SAFE_INTEGER };

const noArchive = { isThere: false, loss: 0, lostAnswer: 0, doubling: 0, slow: 0, damage: 0, timeoutMs: 0 };

const drawnLater = {
  quietEveryMs: 0,
  quietMsMax: 0,
  forkers: 0,
  expirers: 0,
  leaseHolders: 0,
  fillers: 0,
  summarizers: 0,
};

const sleepUndisturbed = { evictSleepers: 0, crashSleeper: 0, cutSleeper: 0 };

/** Drawn after the rest, so that the rest of the plan is the same with and without it. */
function withSleep(plan: Plan, random: Random): Plan {
  const { electionTimeoutMs } = plan.options;
  const targeted = (): number => (random.chance(on) ? random.float() : 0);
  return {
    ...plan,
    options: { ...plan.options, sleepAfterMs: electionTimeoutMs * random.pick([0.1, 0.5, 2]) },
    nemesis: {
      ...plan.nemesis,
      evictSleepers: targeted(),
      crashSleeper: targeted(),
      cutSleeper: targeted(),
    },
    clients: {
      ...plan.clients,
      quietEveryMs: electionTimeoutMs * (5 + random.float() * 20),
      quietMsMax: electionTimeoutMs * random.pick([5, 15]),
    },
    sleepsAtEnd: random.chance(0.5),
  };
}

/** Drawn after that, for the same reason. */
function withForks(plan: Plan, random: Random): Plan {
  if (!random.chance(on)) return plan;
  const expirers = random.below(3);
  return {
    ...plan,
    clients: { ...plan.clients, expirers, forkers: random.between(expirers > 0 ? 0 : 1, 4) },
  };
}

/** Drawn late, so that the earlier draws stay the same. */
function withNonMember(plan: Plan, nonMemberEveryMs: number): Plan {
  return { ...plan, nemesis: { ...plan.nemesis, nonMemberEveryMs } };
}

/** Drawn late, so that the earlier draws stay the same. */
function withLeases(plan: Plan, random: Random): Plan {
  if (!random.chance(on)) return plan;
  return { ...plan, clients: { ...plan.clients, leaseHolders: random.between(2, 3) } };
}

/** Drawn late, so that the earlier draws stay the same. Of many appends at once, some share an entry. */
function withCrowd(plan: Plan, random: Random): Plan {
  if (!random.chance(0.2)) return plan;
  return { ...plan, clients: { ...plan.clients, appenders: random.between(6, 12) } };
}

/**
 * Drawn late, so that the earlier draws stay the same. The schema and the logs of the other clients can take
 * 200 kB, and must leave room.
 */
function withSmallDisks(plan: Plan, random: Random): Plan {
  if (!random.chance(0.3)) return plan;
  const storageBytesMax = random.between(300_000, 600_000);
  // As in production, the reserve has room for several messages to a node that lags.
  const appendBytesMax = Math.min(plan.options.appendBytesMax, storageBytesMax / 32);
  return {
    ...plan,
    options: { ...plan.options, storageBytesMax, appendBytesMax },
    disk: { ...plan.disk, bytesMax: storageBytesMax },
    clients: { ...plan.clients, fillers: random.between(1, 2) },
  };
}

/** Drawn late, so that the earlier draws stay the same. A segment has a few records, or a few dozen. */
function withArchive(plan: Plan, random: Random): Plan {
  if (!random.chance(on)) return plan;
  const { electionTimeoutMs } = plan.options;
  const rate = (max: number): number => (random.chance(on) ? random.float() * max : 0);
  const afterBytes = random.pick([null, 1, 1, 200]);
  const afterAgeMs = afterBytes === null ? electionTimeoutMs * random.between(1, 10) : null;
  const archive = {
    rule: { afterBytes, afterAgeMs },
    segmentBytes: random.pick([1, 50, 50, 200]),
    blockBytes: random.pick([1, 50, 1_000]),
    scanMs: electionTimeoutMs * random.pick([0, 1, 5]),
    retryMs: electionTimeoutMs,
    orphanScanMs: electionTimeoutMs * random.between(1, 5),
  };
  const faults = { loss: rate(0.3), lostAnswer: rate(0.3), doubling: rate(0.3), slow: rate(0.5) };
  const timeoutMs = electionTimeoutMs * random.pick([0.5, 3, 20]);
  return {
    ...plan,
    options: { ...plan.options, archive },
    archive: { isThere: true, ...faults, damage: rate(0.2), timeoutMs },
    // Forks are what makes it hard to tell which objects are needed.
    clients: { ...plan.clients, forkers: Math.max(plan.clients.forkers, random.below(4)) },
  };
}

/** Drawn late, so that the earlier draws stay the same. */
function withExactClocks(plan: Plan, random: Random): Plan {
  if (!random.chance(0.3)) return plan;
  return { ...plan, clock: { ...plan.clock, isExact: true, drift: 0, jumpEveryMs: 0, jumpMsMax: 0 } };
}

/**
 * One seed in 18 has clients that save snapshots. The rule draws nothing, and leaves out the seeds that tests
 * have chosen.
 */
function withSummarizers(plan: Plan, seed: number): Plan {
  if (seed % 18 !== 15) return plan;
  return {
    ...plan,
    clients: { ...plan.clients, summarizers: 2, forkers: Math.max(1, plan.clients.forkers) },
  };
}

/** In half of the runs the log is so short that a node that falls behind for a moment needs a snapshot. */
function drawStore(random: Random, timeoutMs: number): StoreOptions {
  const logSize = (...rows: number[]) => ({ rows: random.pick(rows), bytes: 20_000 });
  const isEager = random.chance(on);
  return {
    ...defaultStoreOptions,
    pageBytes: random.pick([400, 1_500, 4_000]),
    stepBytes: random.pick([2_000, 8_000, 50_000]),
    rowBytes: random.pick([300, 100_000]),
    spareRows: random.pick([4, 32]),
    replayMax: isEager ? logSize(2, 4, 8) : logSize(12, 40),
    replayAsleepMax: logSize(3, 12),
    catchUpMax: isEager ? logSize(1, 4) : logSize(20, 200),
    chunkBytes: random.pick([200, 600, 4_000]),
    pinIdleMsMax: 10 * timeoutMs,
  };
}

type DrawnLater =
  | "store"
  | keyof ReturnType<typeof speedOf>
  | "forgetting"
  | "sleepAfterMs"
  | "storageBytesMax";

function drawOptions(random: Random, electionTimeoutMs: number): Omit<NodeOptions, DrawnLater> {
  return {
    electionTimeoutMs,
    heartbeatMs: electionTimeoutMs / random.pick([2, 4, 8]),
    checkQuorum: random.chance(0.5),
    inflightMax: random.pick([1, 2, 4, 64]),
    appendBytesMax: random.pick([1, 60, 300, 65_536]),
    uncommittedBytesMax: random.pick([1, 200, 2_000, 1_000_000]),
    requestsMax: random.pick([1, 3, 1_000, 1_000, 1_000]),
    tenantQuota: 0.25,
    readersMax: random.pick([1, 1_000, 1_000]),
    callBytesMax: 8_388_608,
    discovery: defaultDiscovery,
    heldBackMax: defaultHeldBackMax,
    pool: pools.paid,
    split: { shardsMax: 1, writesPerSecond: 1, afterMs: 1 },
    leaderRegions: random.pick([[], [], ["weur"], ["enam", "weur"]]),
    followWriters: random.chance(on),
    writers: {
      windowMs: electionTimeoutMs * random.pick([0.5, 2]),
      windows: random.between(1, 3),
      share: random.pick([0.5, 0.8]),
      appendsMin: random.between(1, 4),
      coolDownMs: electionTimeoutMs * random.pick([0, 2, 10]),
    },
    archive: {
      rule: { afterBytes: null, afterAgeMs: null },
      segmentBytes: 1,
      blockBytes: 1,
      scanMs: 0,
      retryMs: 0,
      orphanScanMs: 0,
    },
  };
}

function drawNetwork(random: Random, timeoutMs: number, rate: (max: number) => number): NetworkPlan {
  return {
    latencyMsMin: 0.1,
    latencyMsMax: timeoutMs * random.pick([0.02, 0.1, 0.3]),
    slow: rate(0.1),
    extraDelayMsMax: timeoutMs * random.pick([1, 4]),
    loss: rate(0.3),
    doubling: rate(0.2),
    replay: rate(0.2),
    lostResponse: rate(0.2),
    silentLoss: rate(0.5),
    damage: rate(0.1),
    timeoutMs: timeoutMs * random.pick([0.5, 1, 3]),
  };
}

function drawDisk(
  random: Random,
  timeoutMs: number,
  rate: (max: number) => number,
  every: (timeouts: number) => number,
): DiskPlan {
  return {
    syncMsMin: 0.1,
    syncMsMax: random.pick([0.2, 1, timeoutMs / 10]),
    stall: rate(0.02),
    stallMsMax: timeoutMs * 2,
    exception: rate(0.01),
    fullEveryMs: every(30),
    fullMsMax: timeoutMs * random.pick([1, 4]),
    bytesMax: Number.MAX_SAFE_INTEGER,
  };
}

function drawClock(
  random: Random,
  timeoutMs: number,
  rate: (max: number) => number,
  every: (timeouts: number) => number,
): ClockPlan {
  return {
    isExact: false,
    drift: random.pick([0, 0.05, 0.5]),
    jumpEveryMs: every(20),
    jumpMsMax: timeoutMs * 5,
    alarmLate: rate(0.3),
    alarmLateMsMax: timeoutMs * random.pick([0.1, 1, 5]),
    alarmEarly: rate(0.3),
    alarmDoubled: rate(0.3),
    alarmMissing: rate(0.1),
    alarmLostAfterMs: timeoutMs * random.pick([0.5, 3]),
  };
}

function drawNemesis(
  random: Random,
  timeoutMs: number,
  every: (timeouts: number) => number,
): Omit<
  NemesisPlan,
  keyof typeof sleepUndisturbed | "sickEveryMs" | "nonMemberEveryMs" | "splitInstancesEveryMs"
> {
  const targeted = (max: number): number => (random.chance(on) ? random.float() * max : 0);
  return {
    crashEveryMs: every(6),
    crashAllEveryMs: every(30),
    downMsMax: timeoutMs * random.pick([0.1, 2, 6]),
    evictEveryMs: every(15),
    partitionEveryMs: every(8),
    isolateLeaderEveryMs: every(6),
    oneWayEveryMs: every(8),
    bridgeEveryMs: every(12),
    ringEveryMs: every(12),
    supersedeEveryMs: every(6),
    overlapMsMax: timeoutMs * random.pick([1, 4]),
    healAfterMsMax: timeoutMs * random.pick([2, 4, 8]),
    crashVoter: targeted(0.3),
    cutNewLeader: targeted(0.3),
    cutAppender: targeted(0.03),
    replayAtElection: targeted(1),
    crashAcknowledger: targeted(0.02),
    holdAcknowledgements: targeted(0.05),
    holdVotes: targeted(0.3),
    cutConfigurer: targeted(0.5),
  };
}

function drawClients(random: Random, timeoutMs: number): Omit<ClientsPlan, keyof typeof drawnLater> {
  return {
    appenders: random.between(1, 3),
    producers: random.between(1, 3),
    readers: random.between(1, 3),
    churners: random.below(5),
    loss: random.pick([0, 0, 0.02, 0.1]),
    thinkMsMax: timeoutMs * random.pick([0.05, 0.3, 1]),
    timeoutMsMin: timeoutMs * 0.5,
    timeoutMsMax: timeoutMs * random.pick([2, 6]),
    batchMax: random.pick([1, 3, 6]),
    logs: random.between(1, 2),
    movers: random.chance(0.3) ? 1 : 0,
    changers: random.chance(0.4) ? random.between(1, 2) : 0,
  };
}
