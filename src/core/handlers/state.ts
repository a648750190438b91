/**
 * What a shard stores about its handlers (decision 36). Each handler has one `Control` and one `Checkpoint`,
 * a `Cursor` for each log, and a `Letter` for each open dead letter.
 *
 * All of it is metadata of `HANDLERS_LOG`, so it outlives the logs that it describes. A split copies
 * everything, and each half ignores what belongs to the other. Times are in ms since the epoch. A *stamp* is
 * an increasing number that orders the changes that operators make.
 */
import { pack, unpack } from "../log/packed.ts";
import type { Batch } from "../log/types.ts";

/** The form of a handler's name. */
export const handlerNamePattern = /^[A-Za-z0-9][\w.-]{0,63}$/;

/** The state that applies to all logs of a handler. Each shard has its own copy, which operators change. */
export interface Control {
  /** The handler should get every record of the logs that were created since this time. */
  readonly createdAt: number;
  /** The time at which the handler starts in a log without a cursor. 0 means the earliest record. */
  readonly from: number;
  /**
   * The secrets from which record ids are derived, ordered by the first slot that each applies to. A shard
   * generates just one. A restore merges those of all shards, so that records keep their ids.
   */
  readonly secrets: readonly (readonly [slot: number, secret: string])[];
  readonly isPaused: boolean;
  /** The last replay of all logs. Each cursor applies it once, at its next turn. */
  readonly replay: Replay | null;
  /** The stamp of the last resume, which cancels all earlier retry states. */
  readonly resumedAt: number;
  /** The stamp of the last change. Stamps only grow, so a late request can't undo a newer one. */
  readonly changedAt: number;
}

export interface Replay {
  /** The stamp of the request for this replay. */
  readonly at: number;
  /** The timestamp 0 means the earliest record. */
  readonly from: { readonly timestamp: number } | { readonly seq: number };
  /** Whether the repeated records emit again. */
  readonly emits: boolean;
}

/**
 * A handler's progress in one log. All incarnations of a name share a cursor, so they are handled in order.
 */
export interface Cursor {
  /** The incarnation that the positions refer to, or 0 if there is none yet. */
  readonly log: number;
  /** The next record for the handler. */
  readonly position: number;
  /** The records before this one are being replayed, and their outputs are dropped. */
  readonly emitsFrom: number;
  /** The end of a batch that failed. Records before it are sent one at a time, to find the bad one. */
  readonly singlyUntil: number;
  /** How many invocations in a row may have been lost because the runner or the leader went away. */
  readonly lostCalls: number;
  /** Null unless the record at `position` is failing. */
  readonly retry: RetryState | null;
  /** The stamp of the last replay that was applied. */
  readonly replayedAt: number;
  /** What still has to be delivered. Null once the delivery is confirmed. */
  readonly outbox: Outbox | null;
  /** A pending replay of just this log, with the incarnation that it was requested for. */
  readonly replay: (Replay & { readonly log: number }) | null;
  /** The dead letters that are still to be retried, as ranges of their ids. */
  readonly redrives: readonly { readonly after: string; readonly last: string }[];
}

export const blankCursor: Cursor = {
  log: 0,
  position: 0,
  emitsFrom: 0,
  singlyUntil: 0,
  lostCalls: 0,
  retry: null,
  replayedAt: 0,
  outbox: null,
  replay: null,
  redrives: [],
};

export interface RetryState {
  readonly error: string;
  /** When the first and the last failure happened. */
  readonly since: number;
  readonly at: number;
  /** The number of consecutive failures, which determines the backoff. */
  readonly failures: number;
  /** How many of them count towards `maxRetries`. A failure of Timberline itself does not. */
  readonly attempts: number;
  /** Null if the handler has stopped in this log, and waits for an operator. */
  readonly backoff: Delay | null;
  /** `Control.resumedAt` at the time of the failure. */
  readonly resumedAt: number;
}

/** A wait. It carries its length, so that a wrong clock can't make it much longer: see `isInForce`. */
export interface Delay {
  readonly until: number;
  readonly ms: number;
}

/**
 * The effects of an invocation, stored in the same entry as the new position (a transactional outbox).
 * Delivery is idempotent, and the log gets no further invocation until it is complete.
 */
export interface Outbox {
  /** The end of the Raft log when the outbox was created. Each outbox of a log has a higher index. */
  readonly index: number;
  readonly decidedAt: number;
  readonly producer: string;
  readonly outputs: readonly (Output & { readonly epoch: number })[];
  /** Dead letters to store, by id. Null closes one. */
  readonly letters: readonly (readonly [id: string, letter: Letter | null])[];
  /** Null unless a target refuses, or can't be reached. */
  readonly retry: RetryState | null;
}

/** Emitted records for one log. */
export interface Output extends Batch {
  readonly log: string;
  /** Whether all the records are JSON values. */
  readonly isJson: boolean;
}

/** An open dead letter: a record that the handler gave up on, or a range of records that it never got. */
export interface Letter {
  readonly log: string;
  readonly seq: number;
  /** More than 1 only for records that were trimmed or have expired. */
  readonly count: number;
  /** The record's timestamp, or null if the handler never got the records. */
  readonly timestamp: number | null;
  /** A copy of the record, as a batch. Null if it is too large, in which case a retry reads the log. */
  readonly record: Uint8Array | null;
  readonly error: string;
  readonly attempts: number;
  readonly failedAt: number;
  /** False if the record failed in a replay that drops outputs. A retry then drops them too. */
  readonly emits: boolean;
}

/**
 * Where a new leader must look for a handler's work: in the `pending` logs, and in each log that has a row
 * after `index`. This saves it from reading idle logs. An outdated checkpoint is still correct, just slower.
 */
export interface Checkpoint {
  /** The pattern, start and replay that the checkpoint is valid for: see `scopeOf`. */
  readonly scope: string;
  readonly index: number;
  /**
   * Up to this index, any log may have work. Every log has a row with its state, so the scan can skip the
   * rows of batches.
   */
  readonly rescanUntil: number;
  readonly pending: readonly string[];
}

export const scopeOf = (pattern: string, { from, replay }: Control): string =>
  `${pattern} ${from} ${replay?.at ?? 0}`;

/** The keys in `HANDLERS_LOG`. Names contain no spaces, so an empty last part gives a prefix to scan. */
export const keys = {
  control: (handler: string) => `control ${handler}`,
  checkpoint: (handler: string) => `checkpoint ${handler}`,
  cursor: (handler: string, log: string) => `cursor ${handler} ${log}`,
  letter: (handler: string, id: string) => `letter ${handler} ${id}`,
  /** The `Delay` after which a sleeping shard has work. */
  due: "due",
} as const;

/** The id prefix of the dead letters of a log, or of one record. Ids sort by log and position. */
export const letterPrefix = (log: string, seq?: number): string =>
  seq === undefined ? `${log} ` : `${log} ${String(seq).padStart(16, "0")} `;

/** An id includes the timestamp, because a fork that reuses a deleted log's name can repeat its positions. */
export const letterId = ({ log, seq, timestamp }: Letter): string =>
  `${letterPrefix(log, seq)}${timestamp ?? 0}`;

export const logOfLetter = (id: string): string => id.slice(0, id.indexOf(" "));

/** The limit on a handler's open dead letters per shard. Once it is reached, logs wait at failing records. */
export const LETTERS_MAX = 10_000;

/** A dead letter includes a copy of its record up to this size. */
export const LETTER_COPY_BYTES_MAX = 8_192;

/** Values are stored as maps, so that a later version can add a field. */
export const encodeValue = (value: object): Uint8Array => pack([value]);

/** The inverse of `encodeValue`. Throws `CodecError`. */
export const decodeValue = <T>(bytes: Uint8Array): T => unpack(bytes)[0] as T;
