/** The part of the cost model that counts the entries of a load, and the rows that they write at one node. */

/** A steady load: appends at equal intervals. */
export interface Workload {
  readonly appendsPerS: number;
  /** Clients that follow a log over WebSockets, spread over the nodes. */
  readonly readers: number;
  readonly nodes: number;
  /** The round trip from the leader to its farthest follower. */
  readonly roundTripMs: number;
  /** The round trip from the leader to its nearest majority. @default roundTripMs */
  readonly commitMs?: number;
  /** How many clients or isolates take turns to append. Infinity if each append has an `id`. @default 1 */
  readonly producers?: number;
  /** The round trip to the leader from each region with producers. It is 0 if no follower is nearer. */
  readonly forwardMs?: readonly number[];
  /** How many logs the appends are spread over, round-robin. @default 1 */
  readonly logs?: number;
  /** How many handlers process each record. @default 0 */
  readonly handlers?: number;
  /** How long each handler waits for I/O, for each record. @default 0 */
  readonly waitMs?: number;
  /** Whether each handler emits a record for each one that it gets, to one log of its own. */
  readonly emits?: boolean | undefined;
  /** Whether each handler sets a timer for each record, to the same log. */
  readonly setsTimers?: boolean | undefined;
  /** Whether each record changes each handler's state. */
  readonly hasState?: boolean | undefined;
  /** Whether each append is a call to the first handler. */
  readonly areCalls?: boolean | undefined;
  /** Whether retention trims the logs as fast as they grow. */
  readonly hasRetention?: boolean | undefined;
}

/** The most rows that an append writes: the entry, plus one each in the log and producer indexes. */
export const ROWS_OF_ENTRY = 3;

/** A trim stores the log's state, which is in six indexes. */
const ROWS_OF_TRIM = 7;

/** The length of a run, and the widest gap within it, in entries: see `node/storage/sparse-index.ts`. */
const RUN_SPAN = 64;
const RUN_GAP_MAX = 32;

/** How often a shard that stays awake collects garbage. */
const COLLECT_S = 10;

/** A timer is in three indexes, and its removal in two. Both are metadata entries. */
const ROWS_OF_TIMER = 4 + 3;

/** How long progress without effects waits for its entry, and how many transactions can be in flight. */
const LINGER_S = 0.5;
const TRANSACTIONS_MAX = 4;

/** What happens per second, in addition to the appends. */
export interface Entries {
  /** Requests to runners. */
  readonly invocations: number;
  /** Transactions, each of which ends with a handler's progress. */
  readonly commits: number;
  readonly outputs: number;
  /** Entries with a log's state, or the results of its calls. */
  readonly states: number;
  readonly timers: number;
  readonly trims: number;
}

export function entriesOf(load: Workload): Entries {
  const { appendsPerS, logs = 1, handlers = 0, waitMs = 0, commitMs = load.roundTripMs } = load;
  const stateful = load.hasState ? handlers : load.areCalls ? 1 : 0;
  const withEffects = load.emits || load.setsTimers ? handlers : stateful;
  // A log has one job at a time, and the next one waits until the effects are committed.
  const jobs = Math.min(appendsPerS, (logs * 1_000) / (waitMs + (withEffects > 0 ? commitMs : 0)));
  const prompt = Math.min(jobs, (TRANSACTIONS_MAX * 1_000) / commitMs);
  const lingering = jobs / (1 + Math.floor(jobs * LINGER_S));
  const fired = load.setsTimers ? handlers * prompt : 0;
  const timers = load.setsTimers ? handlers * jobs : 0;
  // A pass is due after a second. A leader with peers waits for the alarm of its next heartbeat.
  const sweepS = load.nodes === 1 ? 1 : 1.2;
  return {
    invocations: handlers * jobs,
    commits: withEffects * prompt + (handlers - withEffects) * lingering + fired,
    outputs: (load.emits ? handlers * prompt : 0) + timers,
    states: stateful * jobs,
    timers,
    trims: load.hasRetention ? Math.min(appendsPerS, logs / sweepS) : 0,
  };
}

/** The rows that one node writes per second for entries. `sleeps` means that it sleeps between appends. */
export function entryRowsOf(load: Workload, sleeps: boolean): number {
  const { appendsPerS, logs = 1, handlers = 0, producers = 1, commitMs = load.roundTripMs } = load;
  const { commits, outputs, states, timers, trims } = entriesOf(load);
  const plain = appendsPerS + commits + outputs + states;
  /** How many of these entries get an index row when they rotate through `series` logs or producers. */
  const anchors = (entries: number, series: number): number => {
    if (entries === 0) return 0;
    const gap = ((plain + 2 * timers + trims) * series) / entries;
    return gap > RUN_GAP_MAX ? entries : entries / (Math.floor(RUN_SPAN / gap) + 1);
  };
  // A client has a producer for each append to a log that is in flight. Each call and timer has its own.
  const inFlight = Math.ceil((appendsPerS * commitMs) / logs / 1_000);
  const indexRows =
    anchors(appendsPerS, logs) +
    anchors(appendsPerS, load.areCalls ? Infinity : logs * Math.max(producers, inFlight)) +
    2 * anchors(commits, handlers) +
    2 * anchors(states, load.hasState ? handlers * logs : logs) +
    anchors(outputs, handlers) +
    timers;
  const written = plain + indexRows + timers * ROWS_OF_TIMER + trims * ROWS_OF_TRIM;
  if (!load.hasRetention) return written;

  // Each deleted row is billed once. A collection also notes its progress, for the node and for each log.
  const deleted = appendsPerS + replacedOf(load) + trims;
  const collections = sleeps ? appendsPerS : 1 / COLLECT_S;
  // If a log's appends share their index rows, the first one that stays has to take them over.
  const rowsOfLog = anchors(appendsPerS, logs) < appendsPerS ? 4 : 2;
  return written + deleted + 6 * collections + rowsOfLog * Math.min(trims, logs * collections);
}

/** The entries of handlers per second that a later one replaces. */
function replacedOf(load: Workload): number {
  const { commits, states, timers } = entriesOf(load);
  return commits + states + timers;
}

/**
 * The rows per second that all nodes spend on deleting replaced entries. Without retention, those are
 * deleted in bulk after hundreds of entries, so the cost shows up on a monthly bill but not in a short run.
 */
export const deferredRowsOf = (load: Workload): number =>
  load.hasRetention ? 0 : load.nodes * replacedOf(load);
