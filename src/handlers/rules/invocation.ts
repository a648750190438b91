/**
 * The contract between the leader, which schedules handlers, and the runner, which calls the user's function
 * (decision 36). The runner has no storage: an invocation carries the records, and a result only takes
 * effect once the leader commits it.
 */

import type { StoredBatch } from "../../log/types.ts";
import type { AcceptedVersions } from "./accepted.ts";
import type { StoredState } from "./app-state.ts";
import type { LiveTimer } from "./named-timers.ts";
import type { Output, Timer } from "./state.ts";

/**
 * What the leader needs to know about a handler in the Worker's code. See `HandlerOptions` for the fields.
 */
export interface Declaration {
  readonly name: string;
  readonly pattern: string;
  readonly version: number;
  /** Whether the function takes one record or a list. */
  readonly form: "record" | "batch";
  /**
   * Where the handler starts. A number is a time in ms since the epoch, and 0 means the earliest record. Null
   * if the code does not say.
   */
  readonly from: number | "tail" | null;
  readonly maxBatchSize: number;
  /** Null if the pool grows by itself. */
  readonly maxConcurrency: number | null;
  readonly maxRetries: number;
  readonly retryDelayMs: number;
  readonly timeoutMs: number;
  readonly onFailure: "dead-letter" | "stop";
  readonly hasState: boolean;
  /** A node needs these two only to send the state to its readers. */
  readonly stateShape?: { readonly initial: StoredState } | null;
  readonly expose?: { readonly state: readonly string[] | null };
}

/**
 * A leader's request to a runner, with work from several logs.
 *
 * A runner never queues. It starts the jobs in order, and one that waits for I/O takes a connection. Once no
 * connection is free, it declines the rest. Then it sends its first `RunnerReport`, even an empty one, and a
 * further one whenever waiting jobs end. Each job is reported once.
 */
export interface Invocation {
  readonly handler: string;
  /** Which runner of the handler's pool, from 0. */
  readonly runner: number;
  readonly expected: ExpectedCode;
  readonly jobs: readonly Job[];
}

/** What the leader expects of a runner's code (decision 48). */
export interface ExpectedCode extends Pick<Declaration, "pattern" | "hasState"> {
  /** The newest version that has written to the shard, or 0, and the time since its first write. */
  readonly version: number;
  readonly knownForMs: number;
}

/** The next records of one log. */
export interface Job {
  readonly log: string;
  /** At least one record, and no gaps. */
  readonly batches: readonly StoredBatch[];
  /** The failed calls among replayed records. The runner moves past them. */
  readonly omitted: readonly number[];
  /** How often the first record has failed so far. */
  readonly attempts: number;
  /** Says which records need newer code, and which calls need an operator. */
  readonly accepted: AcceptedVersions;
  /** False if the records are being replayed and their outputs are to be dropped. */
  readonly emits: boolean;
  /** The job ends with the run that brings its outputs and timers to this many records. */
  readonly emitsMax?: number;
  /** The stamp of the replay that repeats these records, if any. It gives their outputs new ids. */
  readonly replayedAt?: number;
  /** How many permanently failing records the runner may skip before it has to stop. */
  readonly skipsMax: number;
  /** The secret from which record ids are derived. */
  readonly secret: string;
  /** The log's state, or null for the initial one. */
  readonly state: StoredState | null;
  /** The log's named timers, if it has any. */
  readonly liveTimers?: readonly LiveTimer[];
  /** The leader's time, if a new series can't go by its record's timestamp alone. See `firstTickOfSeries`. */
  readonly ticksAfter?: number;
}

/** Copies a job's records out of the page or message that they lie in, which it would keep in memory. */
export const copyJobRecords = (job: Job): Job => ({
  ...job,
  batches: job.batches.map((batch) => ({ ...batch, records: new Uint8Array(batch.records) })),
});

/** The results of some jobs, each with the job's index in its invocation. */
export type RunnerReport = readonly (readonly [job: number, result: JobResult])[];

export type JobResult =
  | JobProgress
  /** The runner had no room to start the job. Another runner can take it. */
  | { readonly kind: "declined" }
  /** The handler got no record, because the runner is unreachable or runs another version of the code. */
  | { readonly kind: "unavailable"; readonly error: string }
  /** The runner accepted the job but never answered. A record may have crashed it. */
  | { readonly kind: "lost" };

/** How far the runner got. It may stop after any record, to keep jobs short. */
export interface JobProgress {
  readonly kind: "handled";
  /** The records before this one are done, skipped or omitted. */
  readonly next: number;
  /** What the completed records emitted. Outputs to the same log are in order. */
  readonly outputs: readonly Output[];
  /** What they emitted for later. */
  readonly timers: readonly NewTimer[];
  /** All named timers after the completed records, if any has changed. The new ones are in `timers`. */
  readonly liveTimers?: readonly LiveTimer[];
  /** The state after the completed records. Null if it is unchanged. */
  readonly state: StoredState | null;
  /** What the function returned for the completed records that are calls: JSON, or null for `undefined`. */
  readonly results: readonly { readonly seq: number; readonly json: string | null }[];
  readonly skipped: readonly { readonly seq: number; readonly error: string }[];
  /** Why the record at `next` failed, or null if it wasn't attempted. */
  readonly failure: RecordFailure | null;
  /** The version of the runner's code, if that is known. */
  readonly version?: number;
  /**
   * How much JSON the runs have copied, if any: states, and records in the search for what a schema strips.
   * The log's tenant is charged for that time.
   */
  readonly copiedBytes?: number;
}

export interface RecordFailure {
  readonly error: string;
  /**
   * - `record`: another attempt may succeed.
   * - `permanent`: none can.
   * - `batch`: several records have failed together, and any of them may be the cause.
   * - `cluster`: the handler needed Timberline, which was unavailable.
   * - `state`: this code can't migrate the log's state, so the function did not run.
   * - `version`: the record or the state needs newer code.
   * - `rollout`: the record may be meant for code that is being deployed.
   * - `old-call`: only an operator may apply the record. See `AcceptedVersions.firstCall`.
   */
  readonly cause: "record" | "permanent" | "batch" | "cluster" | "state" | "version" | "rollout" | "old-call";
  /** The retry delay that the error asked for, if any. */
  readonly delayMs: number | null;
}

export interface NewTimer extends Pick<Timer, "name" | "repeat"> {
  readonly output: Output;
  /** A delay counts from the commit, on the leader's clock. It may be negative. */
  readonly due: { at: number } | { delayMs: number };
  /** Only a timer that comes back from a dead letter has an id already. */
  readonly id?: string;
}

/** A runner starts no new record after this long, so that one log's backlog can't hold up the others. */
export const TIME_SLICE_MS = 250;

/**
 * An invocation's time slice also ends once its runs have copied this much state, which takes about 100 ms.
 * The time slice alone would not stop them, because a Worker's clock stands still while code computes.
 */
export const SLICE_STATE_BYTES = 1_048_576;

/** How long the leader waits for an invocation. Its last record may start at the very end of the slice. */
export const invocationTimeoutMs = ({ timeoutMs }: Declaration): number => TIME_SLICE_MS + timeoutMs + 5_000;
