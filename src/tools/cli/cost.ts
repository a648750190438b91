/**
 * The cost model. It predicts the requests, written rows and active time that Cloudflare bills for a steady
 * workload, and prices them. See docs/explanation/cost.md.
 */

import { EVICTION_MS, PRESTARTS_MAX } from "../../protocol/platform/eviction.ts";
import { nodeOptionsFrom, runnerPoolsByPlan } from "../../protocol/platform/node-options.ts";
import { BUSY_STREAK } from "../../raft/third-copy.ts";
import { OBJECT_GB } from "../strict/rules.ts";

/** A steady load: appends at a constant rate. */
export interface Workload {
  readonly appendsPerS: number;
  /** Whether they come at random times, and not at equal intervals. */
  readonly areRandom?: boolean;
  /** Clients that follow a log over WebSockets, spread over the nodes. */
  readonly readers: number;
  readonly nodes: number;
  /** The round trip from the leader to its farthest follower. */
  readonly roundTripMs: number;
  /** The round trip from the leader to its nearest majority. @default roundTripMs */
  readonly commitMs?: number;
  /** The round trip to the leader from each region with producers. It is 0 if no follower is nearer. */
  readonly forwardMs?: readonly number[];
  /** How many logs the appends are spread over, round-robin. @default 1 */
  readonly logs?: number;
  /** How many handlers process each record. @default 0 */
  readonly handlers?: number;
  /** How long the last handler waits for I/O, for each record. @default 0 */
  readonly waitMs?: number;
  /** How many of the handlers emit a record for each one that they get. @default 0 */
  readonly emitting?: number;
  /** Whether each handler sets a timer for each record. */
  readonly setsTimers?: boolean | undefined;
  /** Whether each record changes each handler's state. */
  readonly hasState?: boolean | undefined;
  /** Whether each append is a call to the first handler. */
  readonly areCalls?: boolean | undefined;
  /** Further writes of clients, which no handler gets. @default 0 */
  readonly otherWritesPerS?: number;
}

/** How long an object spends on a request, not counting the RPCs that it waits for. */
const HANDLED_S = 0.002;

const { heartbeatMs, sleepAfterMs, electionTimeoutMs } = nodeOptionsFrom({});

/** How long a timer keeps a node active after its last work. */
const LINGER_S = 0.1;

/** A follower draws a new election timeout with each message, and sets its alarm again if that is earlier. */
const SETS_OF_ELECTION_ALARM = 2.5;

/** How long progress without effects waits for its entry, and how many transactions can be in flight. */
const PROGRESS_S = 0.5;
const TRANSACTIONS_MAX = 4;

/** From this rate of writes on, handlers' commits wait for one of them: see `node/shared-cycles.ts`. */
const BUSY_PER_S = 8 / 1.5;
const SHARING_S = 0.25;

/** What happens per second. A cycle with entries costs a row on each node, and a round of messages. */
export function cycleRatesOf(load: Workload) {
  const { appendsPerS, logs = 1, handlers = 0, waitMs = 0, commitMs = load.roundTripMs } = load;
  const writes = appendsPerS + (load.otherWritesPerS ?? 0);
  const hasEffects = Boolean(load.emitting || load.setsTimers || load.hasState || load.areCalls);
  // A log has one job at a time, and the next one waits until the effects are committed.
  const jobs = Math.min(appendsPerS, (logs * 1_000) / (waitMs + (hasEffects ? commitMs : 0)));
  const prompt = Math.min(jobs, (TRANSACTIONS_MAX * 1_000) / commitMs);
  const lingering = jobs / (1 + Math.floor(jobs * PROGRESS_S));
  // Handlers that end together commit together.
  const isOneLater = handlers > 1 && waitMs > 0;
  const commits = handlers === 0 ? 0 : (hasEffects ? prompt : lingering) + (isOneLater ? lingering : 0);
  // A commit does not wait if a caller does, or if its log has the next record already.
  const isUrgent = load.areCalls || (hasEffects && jobs < appendsPerS);
  const waitsInVain = load.areRandom ? Math.exp(-writes * SHARING_S) : 0;
  const alone = writes < BUSY_PER_S ? commits : isUrgent ? prompt : commits * waitsInVain;
  // Trims share the cycles of appends.
  const sleeps = 1_000 / writes > sleepAfterMs;
  // A timer fires with the next event. Without the answers to third copies, that is often an append.
  const timers = load.setsTimers ? prompt / (load.nodes === 3 && !sleeps ? 2 : 1) : 0;
  return { writes, background: alone + timers, invocations: handlers * jobs, sleeps };
}

/** The billed work per second of a cluster with production settings, between two checkpoints. */
export function billedWorkOf(load: Workload): BilledWork {
  const { appendsPerS, nodes, roundTripMs, forwardMs = [0] } = load;
  const { writes, background: rounds, invocations, sleeps } = cycleRatesOf(load);
  const base = (sleeps ? asleepBetween : awake)({ ...load, appendsPerS: writes });
  // A follower that forwards an append wakes first, which costs a row.
  const forwards = nodes === 3 ? forwardMs.filter((ms) => ms > 0) : [];
  const regionPerS = writes / forwardMs.length;
  const forwarded = forwards.length * regionPerS;
  const saved = savedByThirdCopy(load, writes + rounds, regionPerS);
  const requests = base.requests + forwarded + invocations + rounds * (nodes - 1) - saved.requests;
  // Concurrent RPCs overlap, so a node is active for at most one second in each second.
  const waitedS = (rpcs: number, events: number): number =>
    Math.min(1, (rpcs * roundTripMs) / 1_000 + events * LINGER_S);
  const waitingJobs = (appendsPerS * (load.waitMs ?? 0)) / 1_000;
  const leaderS = Math.min(1, waitedS(base.rpcs + rounds, writes) + waitingJobs);
  const forwardingS = forwards.reduce((sum, ms) => sum + Math.min(1, (regionPerS * ms) / 1_000), 0);
  // A follower that has just woken has a timer in place of its alarm, until it sleeps again.
  const followersS = sleeps ? (nodes - 1) * waitedS(writes + rounds, 0) : forwardingS;
  return {
    requests,
    rows: base.rows + nodes * (writes + rounds) + (sleeps ? forwarded : 0) - saved.rows,
    activeS: leaderS + followersS + runnersFor(waitingJobs) + requests * HANDLED_S,
  };
}

/** The work per second that the slower of two followers is spared: see `raft/third-copy.ts`. */
function savedByThirdCopy(load: Workload, cycles: number, regionPerS: number): Omit<BilledWork, "activeS"> {
  const { nodes, readers, areRandom, roundTripMs, forwardMs = [] } = load;
  const heartbeatS = heartbeatMs / 1_000;
  if (nodes !== 3 || readersAtFollowers(nodes, readers) === 2) return { requests: 0, rows: 0 };
  /** How likely the next event is to come within a heartbeat. */
  const isSoon = (perS: number): number =>
    areRandom ? 1 - Math.exp(-perS * heartbeatS) : Math.min(1, perS * heartbeatS);
  const callers = forwardMs.includes(roundTripMs) ? regionPerS : 0;
  const messages = callers === 0 ? 1 / heartbeatS : callers / isSoon(callers);
  const busyShare = isSoon(cycles) ** BUSY_STREAK;
  const rows = busyShare * Math.max(0, cycles - messages);
  // The faster follower gets those heartbeats too.
  return { rows, requests: rows === 0 ? 0 : rows - busyShare * (messages - callers) };
}

/** How many runners of a handler are active on average. The pool fills one before it starts the next. */
const runnersFor = (jobs: number): number =>
  Math.min(jobs, Math.ceil(jobs / runnerPoolsByPlan.paid.connections));

/** Work per second, excluding the rows of entries. `rpcs` counts the leader's rounds of messages. */
type Rates = Omit<BilledWork, "activeS"> & { readonly rpcs: number };

/**
 * The rates if each append wakes the cluster. Each node writes its sleep state when it falls asleep again.
 */
function asleepBetween({ appendsPerS, nodes, readers, handlers = 0, areCalls }: Workload): Rates {
  const followers = nodes - 1;
  // A follower with readers gets an extra message about the commit, if it is among the first majority that
  // has the entry.
  const notified = Math.min(readersAtFollowers(nodes, readers), Math.floor(nodes / 2));
  const alarms = handlers > 0 ? nodes : 0;
  const isEvicted = 1_000 / appendsPerS >= EVICTION_MS;
  const prestarts = isEvicted ? Math.min(PRESTARTS_MAX, followers + (areCalls ? 1 : 0)) : 0;
  const requests = appendsPerS * (1 + 2 * followers + notified + alarms + prestarts);
  return { requests, rows: appendsPerS * (nodes + alarms), rpcs: 2 * appendsPerS };
}

/**
 * The rates of an awake cluster. Alarms fire for heartbeats and elections, mostly with nothing to do. Setting
 * an alarm writes a row.
 */
function awake({ appendsPerS, nodes, readers, handlers = 0 }: Workload): Rates {
  const followers = nodes - 1;
  // A single node has alarms for its sleep, its sweeper and its handlers, which reschedule one another.
  if (followers === 0) return { requests: appendsPerS + 2, rows: handlers > 0 ? 5 : 3, rpcs: 0 };
  const distanceMs = 1_000 / appendsPerS;
  const heartbeats = distanceMs > heartbeatMs ? appendsPerS : 0;
  const alarms = heartbeats > 0 ? 2 * heartbeats : 1_000 / (heartbeatMs - distanceMs / 2);
  // An election timeout is drawn from one to two times the minimum, so it averages 1.5 times.
  const elections = (followers * 1_000) / (1.5 * electionTimeoutMs);
  const notified = readersAtFollowers(nodes, readers);
  const requests = appendsPerS * (1 + followers + notified) + heartbeats * followers + alarms + elections;
  return { requests, rows: alarms + elections * SETS_OF_ELECTION_ALARM, rpcs: appendsPerS + heartbeats };
}

/** The followers that have readers. */
const readersAtFollowers = (nodes: number, readers: number): number => Math.min(nodes - 1, readers);

/** The work of a cluster that Cloudflare bills. */
export interface BilledWork {
  /** Requests to objects, and alarms that fired. 20 WebSocket messages count as one request. */
  readonly requests: number;
  /** Rows written, with index rows and each alarm that was set. */
  readonly rows: number;
  /** Seconds in which an object works, summed over all objects. */
  readonly activeS: number;
}

/** A price beyond what the plan includes each month. */
interface Price {
  readonly included: number;
  /** The price of one unit in dollars. */
  readonly each: number;
  /** What exceeds the allowance is rounded up to a multiple of this many units. */
  readonly step: number;
}

const MILLION = 1_000_000;

/** The Workers Paid plan in 2026: docs/explanation/cost.md has the sources. */
export const prices = {
  plan: 5,
  requests: { included: MILLION, each: 0.15 / MILLION, step: MILLION },
  rows: { included: 50 * MILLION, each: 1 / MILLION, step: MILLION },
  activeS: { included: 400_000 / OBJECT_GB, each: (12.5 / MILLION) * OBJECT_GB, step: MILLION / OBJECT_GB },
  storedGb: { included: 5, each: 0.2, step: 1 },
  workerRequests: { included: 10 * MILLION, each: 0.3 / MILLION, step: MILLION },
} as const satisfies Record<string, number | Price>;

/** The monthly cost of an amount in dollars, after the plan's allowance. */
export const priceOf = ({ included, each, step }: Price, amount: number): number =>
  Math.ceil(Math.max(0, amount - included) / step) * step * each;

/** The cost of work in dollars, without the plan's allowance and without rounding. */
export const fullPriceOf = ({ requests, rows, activeS }: BilledWork): number =>
  requests * prices.requests.each + rows * prices.rows.each + activeS * prices.activeS.each;
