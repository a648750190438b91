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
  /** Whether the writers are nearer to a follower than to the leader. */
  readonly isNearFollower?: boolean | undefined;
  /** How many logs the appends are spread over, round-robin. @default 1 */
  readonly logs?: number;
  /** Whether each append has a producer of its own: it has an `id`, or comes from a new isolate. */
  readonly hasNewProducers?: boolean | undefined;
  /** How many handlers process each record. They are assumed to return instantly. @default 0 */
  readonly handlers?: number;
  /** Whether each handler emits a record for each one that it gets, to one log of its own. */
  readonly emits?: boolean | undefined;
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

/** If a log gets no record for this long, its handler clears the outbox with an entry of its own. */
const LINGER_S = 0.6;

/** The entries written per second, in addition to the appends. */
export interface Entries {
  /** Handler invocations, each of which stores a cursor. */
  readonly invocations: number;
  readonly outputs: number;
  /** Cursors that are written only to record that the outputs were delivered. */
  readonly clearings: number;
  readonly trims: number;
}

export function entriesOf(load: Workload): Entries {
  const { appendsPerS, logs = 1, handlers = 0, commitMs = load.roundTripMs } = load;
  // A handler gets one batch of a log for each commit.
  const invocations = handlers * Math.min(appendsPerS, (logs * 1_000) / commitMs);
  const outputs = load.emits ? invocations : 0;
  // A pass is due after a second. A leader with peers waits for the alarm of its next heartbeat.
  const sweepS = load.nodes === 1 ? 1 : 1.2;
  return {
    invocations,
    outputs,
    clearings: logs / appendsPerS > LINGER_S ? outputs : 0,
    trims: load.hasRetention ? Math.min(appendsPerS, logs / sweepS) : 0,
  };
}

/** The rows that one node writes per second for entries. `sleeps` means that it sleeps between appends. */
export function entryRowsOf(load: Workload, sleeps: boolean): number {
  const { appendsPerS, logs = 1, handlers = 0, commitMs = load.roundTripMs } = load;
  const { invocations, outputs, clearings, trims } = entriesOf(load);
  const cursors = invocations + clearings;
  const all = appendsPerS + cursors + outputs + trims;
  /** How many of these entries get an index row when they rotate through `series` logs or producers. */
  const anchors = (entries: number, series: number): number => {
    if (entries === 0) return 0;
    const gap = (all * series) / entries;
    return gap > RUN_GAP_MAX ? entries : entries / (Math.floor(RUN_SPAN / gap) + 1);
  };
  // The client has a producer for each append to a log that is in flight.
  const inFlight = Math.max(1, Math.ceil((appendsPerS * commitMs) / logs / 1_000));
  const producers = load.hasNewProducers ? Infinity : logs * inFlight;
  const indexRows =
    anchors(appendsPerS, logs) +
    anchors(appendsPerS, producers) +
    2 * anchors(cursors, handlers * logs) +
    anchors(outputs, handlers) +
    anchors(outputs, handlers * logs);
  const written = all + indexRows + trims * (ROWS_OF_TRIM - 1);
  if (!load.hasRetention) return written;

  // Each deleted row is billed once. A collection also notes its progress, for the node and for each log.
  const deleted = appendsPerS + cursors + trims;
  const collections = sleeps ? appendsPerS : 1 / COLLECT_S;
  return written + deleted + 6 * collections + 4 * Math.min(trims, logs * collections);
}

/**
 * The rows per second that all nodes spend on deleting superseded cursors. Without retention, cursors are
 * deleted in bulk after hundreds of entries, so the cost shows up on a monthly bill but not in a short run.
 */
export function deferredRowsOf(load: Workload): number {
  const { invocations, clearings } = entriesOf(load);
  return load.hasRetention ? 0 : load.nodes * (invocations + clearings);
}
