/** Dead letters and their ids. */
import { sortableNumber } from "../../base/sortable.ts";
import type { Output, Timer } from "./state.ts";

/**
 * An open dead letter: a record that the handler gave up on, a range of records that it never got, or an
 * output that its target refused.
 */
export interface Letter {
  readonly log: string;
  readonly seq: number;
  /**
   * Tells apart the letters of one position. For a record it is that record's epoch, because a fork that
   * reuses a deleted log's name can repeat its positions. Each output gets a unique one.
   */
  readonly origin: string;
  /**
   * Only set in a shard with early keys, where it replaces `origin` as the record's epoch. An early letter
   * keeps its `origin`, which is a part of its key: see `early-letters.ts`.
   */
  readonly epoch?: string;
  /** More than 1 only for records that were trimmed or have expired. */
  readonly count: number;
  /** The record's timestamp. Null for an output, and for records that the handler never got. */
  readonly timestamp: number | null;
  /** A copy of the record, as a batch. Null if it is too large, in which case a retry reads the log. */
  readonly record: Uint8Array | null;
  /** A refused output. A retry appends it again, and does not call the handler. */
  readonly output: Output | null;
  readonly error: string;
  readonly attempts: number;
  readonly failedAt: number;
  /** False if the record failed in a replay that drops outputs. A retry then drops them too. */
  readonly emits: boolean;
  /** The stamp of the replay in which the record failed, if any. A retry belongs to that replay. */
  readonly replayedAt?: number;
}

type Emission = Pick<Letter, "emits" | "replayedAt">;

/** How a run emits. A job passes that on to its letters, and a letter to the job that retries it. */
export const emissionOf = ({ emits, replayedAt }: Emission): Emission =>
  replayedAt === undefined ? { emits } : { emits, replayedAt };

/**
 * The letter that replaces an open one. Suppose that a record becomes a dead letter, and fails again in a
 * replay. The outputs of its first run were never stored, so a retry must still emit them, with their ids.
 */
export function reopenLetter(before: Letter | null, letter: Letter): Letter {
  const { replayedAt: _, ...rest } = letter;
  return before?.emits ? { ...rest, ...emissionOf(before) } : letter;
}

/** A dead letter includes a copy of its record up to this size. */
export const LETTER_COPY_BYTES_MAX = 8_192;

/** The prefix of the ids of a log's letters, or of those for the record `seq`. */
export const letterPrefix = (log: string, seq?: number): string =>
  seq === undefined ? `${log} ` : `${log} ${sortableNumber(seq)} `;

/** An id includes the timestamp, because a position can be used again after an older backup is restored. */
export const letterId = ({ log, seq, origin, timestamp }: Letter): string =>
  `${letterPrefix(log, seq)}${origin} ${timestamp ?? 0}`;

export const logOfLetter = (id: string): string => id.slice(0, id.indexOf(" "));

/** A letter to open or update. Null closes it. */
export type LetterChange = readonly [id: string, letter: Letter | null];

export const openLetterChange = (letter: Letter): LetterChange => [letterId(letter), letter];

const withoutRecord = { count: 1, timestamp: null, record: null, output: null, attempts: 0, emits: false };

type GapCause = "were trimmed" | "expired";

export const gapError = (seq: number, until: number, what: GapCause): string =>
  `Records ${seq} to ${until - 1} ${what} before they were handled.`;

/** The letter for the records from `seq` up to `until`, which are gone. */
export function gapLetter(
  place: Pick<Letter, "log" | "origin" | "seq" | "failedAt">,
  until: number,
  what: GapCause,
): Letter {
  const error = gapError(place.seq, until, what);
  return { ...withoutRecord, ...place, count: until - place.seq, error };
}

/**
 * The origin of a timer's letter, which includes the timer's id. Suppose that another shard has stored the
 * record, its answer is lost, and the clock jumps by a week. The letter's retry must have the same producer.
 */
export const timerOrigin = ({ output, id }: Timer): string => `~${sortableNumber(output.seq)}.timer.${id}`;

/** The id in an origin from `timerOrigin`, or null for any other. */
export const parseTimerOrigin = (origin: string): string | null => origin.split(".timer.")[1] ?? null;

/**
 * The dead letter for a timer whose log has expired. It has no output. A retry could only append it to a new
 * log, whose state never set that timer.
 */
export function expiredTimerLetter(timer: Timer, error: string, failedAt: number): Letter {
  const { log, output } = timer;
  return {
    ...withoutRecord,
    log,
    seq: output.seq,
    origin: `~${sortableNumber(output.seq)}.${timer.id}`,
    error,
    failedAt,
  };
}

/** The letter for an output that can't be appended. */
export function outputLetter(
  place: Pick<Letter, "log" | "origin" | "failedAt">,
  { log, seq, count, records, isJson, schemas }: Output,
  why: string,
): Letter {
  const error = `Can't append ${count === 1 ? "an output" : `${count} outputs`} to ${log}: ${why}`;
  const output = { log, seq, count, records, isJson, ...(schemas && { schemas }) };
  return { ...withoutRecord, ...place, seq, output, error, attempts: 1, emits: true };
}
