/**
 * What a shard stores about its handlers (decisions 36 and 43). Each handler has one `HandlerControl` and one
 * `HandlerProgress`, and a `Cursor` in each log. `key-table.ts` lists all kinds.
 *
 * Times are in ms since the epoch. A *stamp* is an increasing number that orders the changes that operators
 * make.
 */

import type { Batch, LogId, SchemaVersion } from "../../log/types.ts";

/** The form of a handler's name. */
export const handlerNamePattern = /^[A-Za-z0-9][\w.-]{0,63}$/;

/** The settings that apply to all logs of a handler. Each shard has its own copy, which operators change. */
export interface HandlerControl {
  /** The handler should get every record of the logs that were created since this time. */
  readonly createdAt: number;
  /** The time at which the handler starts in a log that is new to it. 0 means the earliest record. */
  readonly from: number;
  /**
   * The secrets from which record ids are derived, ordered by the first slot that each applies to. A shard
   * generates just one. A restore merges those of all shards, so that records keep their ids.
   */
  readonly secrets: readonly (readonly [slot: number, secret: string])[];
  /** The pattern with which the handler last ran, or null if it has not begun: see `admission.ts`. */
  readonly pattern: string | null;
  /** Its earlier patterns that reach beyond that one. Its data stays there until an operator deletes it. */
  readonly formerPatterns: readonly string[];
  /** Set for good once the handler has run with the option `state`. Code without it then gets no records. */
  readonly hasState: boolean;
  readonly isPaused: boolean;
  /** The stamp of the last resume, which cancels all earlier retry states. */
  readonly resumedAt: number;
  /** The stamp of the last change. Stamps only grow, so a late request can't undo a newer one. */
  readonly changedAt: number;
  /**
   * Set by the first step of a deletion. Suppose that it stops there, and the handler is deployed again.
   * Some logs would keep their position without their state. So the leader first completes the deletion.
   */
  readonly isDeleted?: boolean;
}

/** A handler's passes over the logs of one shard, and its totals there. It is never restored. */
export interface HandlerProgress {
  /** A random part of producer ids. Epochs are Raft indexes, and start over in a restored cluster. */
  readonly nonce: string;
  /** A pass for each pattern that the handler has had. The last one has the pattern that is in force. */
  readonly scans: readonly LogScan[];
  /** The last replay that an operator asked for. */
  readonly replay: (Replay & LogScan) | null;
  readonly counts: KeyCounts;
  /** The highest version of any state that was stored. */
  readonly stateVersion: number;
  /** Set for good with the first named timer. Until then, no job has to look for any. */
  readonly hasNamedTimers?: boolean;
  /**
   * Where the newest failed call is, for operators. Its error stays in its log's results, so that an erasure
   * has nothing to remove here. Backups leave this out.
   */
  readonly lastFailedCall?: { readonly log: LogId; readonly seq: number; readonly at: number };
  /** How many slots the shard had when it last removed the keys of logs that a split has moved. */
  readonly slots: number;
}

/** A pass over the logs of a pattern, in the order of their names. */
export interface LogScan {
  readonly pattern: string;
  /** The last name that was scanned: empty at the start, and null once the pass is complete. */
  readonly after: string | null;
}

/** Totals over a handler's keys, so that a status does not have to read them. */
export interface KeyCounts {
  readonly letters: number;
  readonly timers: number;
  /** The logs that are `PendingWork`. The next three numbers are parts of this one. */
  readonly waiting: number;
  readonly failing: number;
  readonly stopped: number;
  readonly replaying: number;
}

export const noCounts: KeyCounts = {
  letters: 0,
  timers: 0,
  waiting: 0,
  failing: 0,
  stopped: 0,
  replaying: 0,
};

export interface Replay {
  /** The stamp of the request for this replay. */
  readonly at: number;
  /** The timestamp 0 means the earliest record. */
  readonly from: { readonly timestamp: number } | { readonly seq: number };
  /** Whether the repeated records emit again. */
  readonly emits: boolean;
}

/** Where a handler is in one incarnation of a log. It is stored beside that log's tail, and ends with it. */
export interface LogCursor {
  /** The next record for the handler. */
  readonly position: number;
  /** Unless this is 0, the position still has to move past the records that are older than this time. */
  readonly notBefore: number;
  /** The records before `until` have failed together. Smaller batches of `size` find the bad one. */
  readonly suspects: { readonly until: number; readonly size: number } | null;
  /** How many jobs in a row may have been lost because the runner or the leader went away. */
  readonly lostCalls: number;
  /** Null unless the record at `position` is failing. */
  readonly retry: RetryState | null;
  readonly replay: RunningReplay | null;
  /** The stamp of the last replay that was applied. */
  readonly replayedAt: number;
  /** Where the state began. If null, `currentCursor` begins it at `position`, unless it `awaitsStart`. */
  readonly stateStart: number | null;
}

/** What a handler has still to do for a name, even if its log is deleted. */
interface Obligations {
  /** Null unless outputs are on their way to another shard, or wait for a log that is being restored. */
  readonly outbox: Outbox | null;
  /** The dead letters that are still to be retried, as ranges of their ids. */
  readonly redrives: readonly { readonly after: string; readonly last: string }[];
}

/** All that decides a handler's next step for a name. */
export interface Cursor extends LogCursor, Obligations {
  /** The incarnation that the positions refer to, or 0 if there is none. */
  readonly log: number;
}

/**
 * A replay in progress: the records before `until` are being handled again. A handler with state never has
 * one.
 */
export interface RunningReplay extends Pick<Replay, "at" | "emits"> {
  readonly until: number;
}

export const blankCursor: Cursor = {
  log: 0,
  position: 0,
  notBefore: 0,
  suspects: null,
  lostCalls: 0,
  retry: null,
  replay: null,
  replayedAt: 0,
  stateStart: null,
  outbox: null,
  redrives: [],
};

/** Stored for a name whose work has to wait, or is more than reading on. */
export interface PendingWork extends Obligations {
  /** Its key in the index by due time (`due.ts`). */
  readonly due: string;
  /** What it adds to `KeyCounts`. The cursor can't tell, because a split takes that away. */
  readonly counts: Pick<KeyCounts, "failing" | "stopped" | "replaying">;
}

/** The records from `start` to `end` await a handler. Only a status relies on these numbers. */
export interface UnprocessedRecords {
  readonly start: number;
  readonly end: number;
  /** About when the first one was appended. */
  readonly timestamp: number;
}

export interface RetryState {
  /** For people to read. A deployment may reword it, so rules go by `reason`. */
  readonly error: string;
  /** Missing after an ordinary failure or an outage. */
  readonly reason?: WaitReason | undefined;
  /** When the first and the last failure happened. */
  readonly since: number;
  readonly at: number;
  /** The number of consecutive failures, which determines the backoff. */
  readonly failures: number;
  /** How many of them count towards `maxRetries`. A failure of Timberline itself does not. */
  readonly attempts: number;
  /** Null if the handler has stopped in this log, and waits for an operator. */
  readonly backoff: Delay | null;
  /** `HandlerControl.resumedAt` at the time of the failure. */
  readonly resumedAt: number;
}

/**
 * The waits that have a rule of their own.
 *
 * - `version`, `state`, `rollout`, `old-call`: see `RecordFailure.cause`.
 * - `tenant-rate`, `tenant-bytes`: the log's tenant is at that limit.
 * - `old-outbox`: the target of an output may no longer recognize a repeat.
 */
export const waitReasons = [
  "version",
  "state",
  "rollout",
  "old-call",
  "tenant-rate",
  "tenant-bytes",
  "old-outbox",
] as const;

export type WaitReason = (typeof waitReasons)[number];

/** A wait. It carries its length, so that a wrong clock can't make it much longer: see `isLeaseValid`. */
export interface Delay {
  readonly until: number;
  readonly ms: number;
}

/**
 * Outputs that were committed with a position, but could not be appended in the same transaction (a
 * transactional outbox). Delivery is idempotent, and the log gets no further job until it is complete.
 */
export interface Outbox {
  readonly decidedAt: number;
  readonly producer: string;
  readonly outputs: readonly (Output & { readonly epoch: number })[];
  /** Null unless a target can't be reached. */
  readonly retry: RetryState | null;
}

/** Emitted records for one log. */
export interface Output extends Batch {
  readonly log: string;
  /** Whether all the records are JSON values. */
  readonly isJson: boolean;
  /** The record of the source log that emitted the first of them. */
  readonly seq: number;
  /**
   * Set while a dead letter is retried, so that another refusal opens the same letter again. A new id could
   * lie in the range that is being retried, and the retries would never end.
   */
  readonly origin?: string;
  /** The versions of the target's handlers in the code that emitted the records. */
  readonly schemas?: readonly SchemaVersion[];
}

/** An output that is appended later. */
export interface Timer {
  readonly handler: string;
  /** The log whose record set the timer. */
  readonly log: string;
  /**
   * That log's `changedAt.incarnation`. Its own creation time would not do, because a restore keeps that. A
   * timer from after the backup would then reach a state that never set it.
   */
  readonly createdAt: number;
  /** Unique among the timers of that log, even across restores. Ids sort by their original due time. */
  readonly id: string;
  /** The output is not appended before this time. */
  readonly at: number;
  readonly output: Output;
  /** See `named-timers.ts`. Only a timer with a name can repeat. */
  readonly name?: string;
  readonly repeat?: Repeat;
}

export type Schedule = { readonly everyMs: number } | { readonly cron: string };

export interface Repeat {
  readonly schedule: Schedule;
  /** The scheduled time of the waiting tick. Unlike `Timer.at`, no restore or operator changes it. */
  readonly tick: number;
  /** The ticks that the series last passed over. Those fire if the clock comes back: see `series.ts`. */
  readonly skipped?: SkippedTicks;
}

/** From the scheduled time `from`, up to but not including `until`. It may be empty. */
export interface SkippedTicks {
  readonly from: number;
  readonly until: number;
}

export const timerId = ({ log, id }: Pick<Timer, "log" | "id">): string => `${log} ${id}`;

/** The newest code that has written to the shard, and when it first did. A restore leaves this out. */
export interface NewestVersion {
  /** When that code was uploaded. */
  readonly version: number;
  readonly seenAt: number;
  /** That code's views (`views.ts`), once its Worker has sent a request. */
  readonly views?: readonly number[];
  /** Those of them that older code lacks, and about when that code last sent a request. */
  readonly dispute?: { readonly views: readonly number[]; readonly at: number };
}
