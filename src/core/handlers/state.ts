/**
 * What a shard stores about its handlers (decision 36). All of it is metadata of the system log
 * `HANDLERS_LOG`, so it outlives the logs that it is about. A split copies all of it, and each half ignores
 * what belongs to the other. Times are ms since the epoch.
 */
import { pack, unpack } from "../log/packed.ts";
import type { Batch } from "../log/types.ts";

/** The form of a handler's name. */
export const handlerNamePattern = /^[A-Za-z0-9][\w.-]{0,63}$/;

/** What holds for all logs of a handler. Operators change it, in each shard. */
export interface Control {
  /** The handler is owed all records of a log that was created since then. */
  readonly createdAt: number;
  /** A log without a cursor begins at this time; 0: at its earliest record. */
  readonly from: number;
  /**
   * The keys of record ids, each with its first slot, in order. A shard makes one key. A restore brings
   * those of all shards together, so that ids stay the same.
   */
  readonly secrets: readonly (readonly [slot: number, secret: string])[];
  readonly isPaused: boolean;
  /** The last replay of all logs. Each cursor applies it once, at its next turn. */
  readonly replay: Replay | null;
  /** The stamp of the last resume. It ends the retry states that are older. */
  readonly resumedAt: number;
  /** The stamp of the last change. Stamps only grow, so a late request can't undo a newer one. */
  readonly changedAt: number;
}

export interface Replay {
  /** Its stamp: see `Control.changedAt`. */
  readonly at: number;
  /** The timestamp 0 means the earliest record. */
  readonly from: { readonly timestamp: number } | { readonly seq: number };
  /** Whether the repeated records emit again. */
  readonly emits: boolean;
}

/** How far a handler is in one log. The incarnations of a name share one cursor, and so one order. */
export interface Cursor {
  /** The incarnation that the positions are for; 0: none yet. */
  readonly log: number;
  /** The next record for the handler. */
  readonly position: number;
  /** The records before this one come in a replay, so what they emit is dropped. */
  readonly emitsFrom: number;
  /** A batch that ended here has failed as a whole. So the records before this one come one at a time. */
  readonly singlyUntil: number;
  /** How many invocations in a row may have been lost, with their runner or their leader. */
  readonly lostCalls: number;
  /** Null unless the record at `position` is failing. */
  readonly retry: RetryState | null;
  /** The stamp of the last replay that was applied. */
  readonly replayedAt: number;
  /** Null once it is known to be delivered. */
  readonly outbox: Outbox | null;
  /** A replay of this log alone that is still to be applied, with the incarnation that it is for. */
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
  /** All failures in a row. */
  readonly failures: number;
  /** Those that count against the record. A failure of Timberline itself does not. */
  readonly attempts: number;
  /** Null: the log has stopped, and waits for an operator. */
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
 * What an invocation has decided (a transactional outbox). It is in the same entry as the new position.
 * Delivering it twice changes nothing, and the log gets no further invocation until all of it is delivered.
 */
export interface Outbox {
  /** The end of the Raft log when it was decided. It grows from each outbox of a log to the next. */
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
  /** Whether all of them are JSON values. */
  readonly isJson: boolean;
}

/** An open dead letter: a record that the handler has given up, or records that it never got. */
export interface Letter {
  readonly log: string;
  readonly seq: number;
  /** More than 1 only for records that were trimmed or have expired. */
  readonly count: number;
  /** The record's timestamp. Null: the handler never got the records. */
  readonly timestamp: number | null;
  /** A copy of the record, as a batch. Null: it is too large, and a retry reads it from its log. */
  readonly record: Uint8Array | null;
  readonly error: string;
  readonly attempts: number;
  readonly failedAt: number;
  /** False if the record failed in a replay, so that its outputs exist already. */
  readonly emits: boolean;
}

/**
 * Where a leader must look for a handler's work: in the `pending` logs, and in each log that has a row after
 * `index`. So a new leader never reads idle logs. An older checkpoint is right too, and only costs time.
 */
export interface Checkpoint {
  /** It holds only for the same pattern and the same replay: see `scopeOf`. */
  readonly scope: string;
  readonly index: number;
  /** Up to this index any log may have work. Each log has a row with its state, so batches are skipped. */
  readonly rescanUntil: number;
  readonly pending: readonly string[];
}

export const scopeOf = (pattern: string, { from, replay }: Control): string =>
  `${pattern} ${from} ${replay?.at ?? 0}`;

/** The keys in `HANDLERS_LOG`. No name has a space, so a key with an empty last part is a prefix. */
export const keys = {
  control: (handler: string) => `control ${handler}`,
  checkpoint: (handler: string) => `checkpoint ${handler}`,
  cursor: (handler: string, log: string) => `cursor ${handler} ${log}`,
  letter: (handler: string, id: string) => `letter ${handler} ${id}`,
  /** The `Delay` after which a sleeping shard has work. */
  due: "due",
} as const;

/** The beginning of the ids of a log's letters, or of one record's. Ids sort by log and position. */
export const letterPrefix = (log: string, seq?: number): string =>
  seq === undefined ? `${log} ` : `${log} ${String(seq).padStart(16, "0")} `;

/** A fork with the name of a deleted log may use its positions again, so an id has the timestamp too. */
export const letterId = ({ log, seq, timestamp }: Letter): string =>
  `${letterPrefix(log, seq)}${timestamp ?? 0}`;

export const logOfLetter = (id: string): string => id.slice(0, id.indexOf(" "));

/** The most open letters of a handler in one shard. Beyond that, a log waits at its bad record. */
export const LETTERS_MAX = 10_000;

/** A letter has a copy of its record if that takes at most this many bytes. */
export const LETTER_COPY_BYTES_MAX = 8_192;

/** Values are stored as maps, so that a later version can add a field. */
export const encodeValue = (value: object): Uint8Array => pack([value]);

/** Decodes what `encodeValue` gave. Throws `CodecError`. */
export const decodeValue = <T>(bytes: Uint8Array): T => unpack(bytes)[0] as T;
