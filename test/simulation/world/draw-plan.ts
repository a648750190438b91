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
  runnerPoolsByPlan,
} from "../../../src/protocol/platform/node-options.ts";
import type { ClientsPlan, ClockPlan, DiskPlan, NemesisPlan, NetworkPlan, Plan } from "./plan.ts";
import { Random } from "./random.ts";

/** Half of the faults are off in a run, so that the others get room (a "swarm"). */
const on = 0.5;

const regions = ["weur", "enam", "apac"];

/** A plan that is still being drawn. */
type Draft = Writable<{ [Part in keyof Plan]: Writable<Plan[Part]> }>;
type Writable<T> = { -readonly [Key in keyof T]: T[Key] };

class PlanRandom extends Random {
  /** The chance of a fault, or 0 if it is off. */
  rate(max: number): number {
    return this.chance(on) ? this.float() * max : 0;
  }

  /** The mean interval of a fault, or 0 if it is off. */
  every(ms: number): number {
    return this.chance(on) ? ms * (0.3 + this.float()) : 0;
  }
}

/** Draws all that a seed decides before the run begins. All times scale with the election timeout. */
export function drawPlan(seed: number, electionTimeoutMs?: number): Plan {
  const random = new PlanRandom(seed);
  const nodes = random.pick([1, 3, 3, 3, 3, 3, 3, 3, 3, 5, 5, 5, 5, 5]);
  const timeoutMs = electionTimeoutMs ?? random.between(50, 300);
  const sizes = new Random(seed ^ 0x5702e);
  // Simulated batches are tiny. Three seeds in four store them like large ones.
  const store = { ...drawStore(sizes, timeoutMs), ...(seed % 4 !== 0 && { blobBytesMin: 1 }) };
  const plan: Draft = {
    nodes,
    regions: Array.from({ length: nodes }, () => random.pick(regions)),
    options: drawOptions(seed, random, timeoutMs, store),
    memory: {
      cacheBytes: sizes.pick([30_000, 1_000_000, 1_000_000]),
      changeBytes: sizes.pick([1_500, 6_000, 1_000_000]),
    },
    network: drawNetwork(random, timeoutMs),
    disk: drawDisk(random, timeoutMs),
    clock: drawClock(random, timeoutMs),
    nemesis: drawNemesis(seed, random, timeoutMs),
    clients: drawClients(random, timeoutMs),
    sleepsAtEnd: false,
    archive: { isThere: false, loss: 0, lostAnswer: 0, doubling: 0, slow: 0, damage: 0, timeoutMs: 0 },
  };
  addFeatures(plan, seed, random);
  return plan;
}

/** These are drawn last, so that the rest of the plan is the same with and without them. */
function addFeatures(plan: Draft, seed: number, random: PlanRandom): void {
  const { clients, nemesis, clock, options } = plan;
  if (random.chance(0.6)) addSleep(plan, random);
  if (random.chance(on)) {
    clients.expirers = random.below(3);
    clients.forkers = random.between(clients.expirers > 0 ? 0 : 1, 4);
  }
  nemesis.nonMemberEveryMs = random.every(2 * options.electionTimeoutMs);
  if (random.chance(on)) clients.leaseHolders = random.between(2, 3);
  // Of many appends at once, some share an entry.
  if (random.chance(0.2)) clients.appenders = random.between(6, 12);
  if (random.chance(0.3)) shrinkDisks(plan, random);
  if (random.chance(on)) addArchive(plan, random);
  if (random.chance(0.3)) plan.clock = { ...clock, isExact: true, drift: 0, jumpEveryMs: 0, jumpMsMax: 0 };
  nemesis.splitInstancesEveryMs = random.every(4 * options.electionTimeoutMs);
  // This rule draws nothing, and leaves out the seeds that tests have chosen.
  if (seed % 18 === 15) plan.clients = { ...clients, summarizers: 2, forkers: Math.max(1, clients.forkers) };
}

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

function addSleep(plan: Draft, random: PlanRandom): void {
  const { options, nemesis, clients } = plan;
  options.sleepAfterMs = options.electionTimeoutMs * random.pick([0.1, 0.5, 2]);
  nemesis.evictSleepers = random.rate(1);
  nemesis.crashSleeper = random.rate(1);
  nemesis.cutSleeper = random.rate(1);
  clients.quietEveryMs = options.electionTimeoutMs * (5 + random.float() * 20);
  clients.quietMsMax = options.electionTimeoutMs * random.pick([5, 15]);
  plan.sleepsAtEnd = random.chance(0.5);
}

/** The schema and the logs of the other clients can take 200 kB, and must leave room. */
function shrinkDisks({ options, disk, clients }: Draft, random: Random): void {
  disk.bytesMax = random.between(300_000, 600_000);
  options.storageBytesMax = disk.bytesMax;
  // As in production, the reserve has room for several messages to a node that lags.
  options.appendBytesMax = Math.min(options.appendBytesMax, disk.bytesMax / 32);
  clients.fillers = random.between(1, 2);
}

/** A segment has a few records, or a few dozen. */
function addArchive(plan: Draft, random: PlanRandom): void {
  const { electionTimeoutMs } = plan.options;
  const afterBytes = random.pick([null, 1, 1, 200]);
  const afterAgeMs = afterBytes === null ? electionTimeoutMs * random.between(1, 10) : null;
  plan.options.archive = {
    rule: { afterBytes, afterAgeMs },
    segmentBytes: random.pick([1, 50, 50, 200]),
    blockBytes: random.pick([1, 50, 1_000]),
    scanMs: electionTimeoutMs * random.pick([0, 1, 5]),
    retryMs: electionTimeoutMs,
    orphanScanMs: electionTimeoutMs * random.between(1, 5),
  };
  plan.archive = {
    isThere: true,
    loss: random.rate(0.3),
    lostAnswer: random.rate(0.3),
    doubling: random.rate(0.3),
    slow: random.rate(0.5),
    timeoutMs: electionTimeoutMs * random.pick([0.5, 3, 20]),
    damage: random.rate(0.2),
  };
  // Forks are what makes it hard to tell which objects are needed.
  plan.clients.forkers = Math.max(plan.clients.forkers, random.below(4));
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

function drawOptions(seed: number, random: Random, timeoutMs: number, store: StoreOptions): NodeOptions {
  return {
    store,
    electionTimeoutMs: timeoutMs,
    queueDelayMsMax: timeoutMs,
    // A ping may be shorter than a round trip, so that many suspicions are wrong.
    pingMs: timeoutMs * (seed % 3 === 0 ? 0.25 : 1),
    writesForReads: seed % 5 < 2,
    // Diagnoses are hasty, so that a short run has many, and many are wrong.
    sickness: { isDetected: hasSickNodes(seed), intervalMs: timeoutMs / 5, slowMs: timeoutMs / 50 },
    forgetting: forgettingOf(seed, timeoutMs),
    sleepAfterMs: 0,
    storageBytesMax: Number.MAX_SAFE_INTEGER,
    heartbeatMs: timeoutMs / random.pick([2, 4, 8]),
    checkQuorum: random.chance(0.5),
    inflightMax: random.pick([1, 2, 4, 64]),
    appendBytesMax: random.pick([1, 60, 300, 65_536]),
    uncommittedBytesMax: random.pick([1, 200, 2_000, 1_000_000]),
    requestsMax: random.pick([1, 3, 1_000, 1_000, 1_000]),
    tenantQuota: 0.25,
    readersMax: random.pick([1, 1_000, 1_000]),
    callBytesMax: 8_388_608,
    discovery: defaultDiscovery,
    retentionRules: [],
    heldBackMax: defaultHeldBackMax,
    pool: runnerPoolsByPlan.paid,
    split: { isAutomatic: true, shardsMax: 1, writesPerSecond: 1, afterMs: 1 },
    leaderRegions: random.pick([[], [], ["weur"], ["enam", "weur"]]),
    followWriters: random.chance(on),
    writers: {
      windowMs: timeoutMs * random.pick([0.5, 2]),
      windows: random.between(1, 3),
      share: random.pick([0.5, 0.8]),
      appendsMin: random.between(1, 4),
      coolDownMs: timeoutMs * random.pick([0, 2, 10]),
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

function drawNetwork(random: PlanRandom, timeoutMs: number): NetworkPlan {
  return {
    latencyMsMin: 0.1,
    latencyMsMax: timeoutMs * random.pick([0.02, 0.1, 0.3]),
    slow: random.rate(0.1),
    extraDelayMsMax: timeoutMs * random.pick([1, 4]),
    loss: random.rate(0.3),
    doubling: random.rate(0.2),
    replay: random.rate(0.2),
    lostResponse: random.rate(0.2),
    silentLoss: random.rate(0.5),
    damage: random.rate(0.1),
    timeoutMs: timeoutMs * random.pick([0.5, 1, 3]),
  };
}

function drawDisk(random: PlanRandom, timeoutMs: number): DiskPlan {
  return {
    syncMsMin: 0.1,
    syncMsMax: random.pick([0.2, 1, timeoutMs / 10]),
    stall: random.rate(0.02),
    stallMsMax: timeoutMs * 2,
    exception: random.rate(0.01),
    fullEveryMs: random.every(30 * timeoutMs),
    fullMsMax: timeoutMs * random.pick([1, 4]),
    bytesMax: Number.MAX_SAFE_INTEGER,
  };
}

function drawClock(random: PlanRandom, timeoutMs: number): ClockPlan {
  return {
    isExact: false,
    drift: random.pick([0, 0.05, 0.5]),
    jumpEveryMs: random.every(20 * timeoutMs),
    jumpMsMax: timeoutMs * 5,
    alarmLate: random.rate(0.3),
    alarmLateMsMax: timeoutMs * random.pick([0.1, 1, 5]),
    alarmEarly: random.rate(0.3),
    alarmDoubled: random.rate(0.3),
    alarmMissing: random.rate(0.1),
    alarmLostAfterMs: timeoutMs * random.pick([0.5, 3]),
  };
}

function drawNemesis(seed: number, random: PlanRandom, timeoutMs: number): NemesisPlan {
  return {
    crashEveryMs: random.every(6 * timeoutMs),
    crashAllEveryMs: random.every(30 * timeoutMs),
    downMsMax: timeoutMs * random.pick([0.1, 2, 6]),
    evictEveryMs: random.every(15 * timeoutMs),
    partitionEveryMs: random.every(8 * timeoutMs),
    isolateLeaderEveryMs: random.every(6 * timeoutMs),
    oneWayEveryMs: random.every(8 * timeoutMs),
    bridgeEveryMs: random.every(12 * timeoutMs),
    ringEveryMs: random.every(12 * timeoutMs),
    supersedeEveryMs: random.every(6 * timeoutMs),
    overlapMsMax: timeoutMs * random.pick([1, 4]),
    healAfterMsMax: timeoutMs * random.pick([2, 4, 8]),
    crashVoter: random.rate(0.3),
    cutNewLeader: random.rate(0.3),
    cutAppender: random.rate(0.03),
    replayAtElection: random.rate(1),
    crashAcknowledger: random.rate(0.02),
    holdAcknowledgements: random.rate(0.05),
    holdVotes: random.rate(0.3),
    cutConfigurer: random.rate(0.5),
    sickEveryMs: hasSickNodes(seed) ? 4 * timeoutMs : 0,
    nonMemberEveryMs: 0,
    splitInstancesEveryMs: 0,
    evictSleepers: 0,
    crashSleeper: 0,
    cutSleeper: 0,
  };
}

function drawClients(random: PlanRandom, timeoutMs: number): ClientsPlan {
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
    quietEveryMs: 0,
    quietMsMax: 0,
    forkers: 0,
    expirers: 0,
    leaseHolders: 0,
    fillers: 0,
    summarizers: 0,
  };
}
