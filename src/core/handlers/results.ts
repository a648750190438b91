/**
 * Turns the result of an invocation into the next cursor: progress, retries, dead letters and outputs.
 *
 * A handler may run more than once for a record, but only one run's outputs are kept. They are stored in the
 * cursor's outbox, in the same entry as the new position. They are then appended with a producer id, so a new
 * leader can deliver the outbox again without creating duplicates.
 */
import { JSON_TYPE } from "../log/decide-append.ts";
import { PRODUCER_MEMORY_MS } from "../log/limits.ts";
import type { Outcome } from "../log/outcome.ts";
import { sliceBatch } from "../log/records.ts";
import { slotOfLog } from "../log/slot.ts";
import { appendCommand } from "../log/state.ts";
import type { AppendCommand } from "../log/types.ts";
import type { Handled, Invocation, RecordFailure } from "./invocation.ts";
import type { HandlerSource } from "./plan.ts";
import {
  type Cursor,
  LETTER_COPY_BYTES_MAX,
  LETTERS_MAX,
  type Letter,
  letterId,
  type Outbox,
  type Output,
  type RetryState,
} from "./state.ts";

/** A handler and its source log, plus what the leader knows when a result arrives. */
export interface ResultContext extends HandlerSource {
  /** The leader's clock, in ms since the epoch. */
  readonly now: number;
  /** Returns a uniformly distributed number in [0, 1). */
  readonly random: () => number;
  /** The end of the Raft log. */
  readonly lastIndex: number;
  /** How many dead letters of the handler are open in this shard. */
  readonly openLetters: number;
}

const BACKOFF_MS_MAX = 3_600_000;

/**
 * The state after one more failure. The delay doubles up to 60 times the first one. After that it grows
 * with the length of the outage, so that a log that fails for days wakes its shard only once an hour.
 */
export function failedAgain(before: RetryState | null, error: string, context: ResultContext): RetryState {
  const { handler, control, now, random } = context;
  const { since = now, failures = 0, attempts = 0 } = before ?? {};
  const capMs = Math.min(BACKOFF_MS_MAX, Math.max(60 * handler.retryDelayMs, (now - since) / 10));
  const ms = Math.ceil(Math.min(handler.retryDelayMs * 2 ** failures, capMs) * (0.75 + random() / 2));
  const backoff = { until: now + ms, ms };
  return { error, since, at: now, failures: failures + 1, attempts, backoff, resumedAt: control.resumedAt };
}

const UNREACHED_MS_MIN = 3_000;

/**
 * The state after outputs could not reach their shard. The handler's `retryDelay` is meant for its own
 * failures, and may be an hour. This delay is a tenth of the outage so far, so a short one ends promptly.
 */
export function unreachedAgain(before: RetryState | null, error: string, context: ResultContext): RetryState {
  const { now, random } = context;
  const failed = failedAgain(before, error, context);
  const meanMs = Math.min(BACKOFF_MS_MAX, Math.max(UNREACHED_MS_MIN, (now - failed.since) / 10));
  const ms = Math.ceil(meanMs * (0.75 + random() / 2));
  return { ...failed, backoff: { until: now + ms, ms } };
}

/** Backs off after a failure that isn't the record's fault, without using up one of its attempts. */
export function postponed(cursor: Cursor, error: string, context: ResultContext): Cursor {
  return { ...cursor, retry: failedAgain(cursor.retry, error, context) };
}

export function afterInvocation(
  before: Cursor,
  invocation: Invocation,
  { next, outputs, skipped, failure }: Handled,
  context: ResultContext,
): Cursor {
  const letters = skipped.map(({ seq, error }) => letterOf(invocation, seq, error, context.now));
  const retry = next === before.position ? before.retry : null;
  let cursor: Cursor = { ...before, position: next, lostCalls: 0, retry };
  if (failure !== null) {
    cursor = afterFailure(cursor, invocation, failure, context);
    if (cursor.position > next) letters.push(letterOf(invocation, next, failure.error, context.now));
  }
  return { ...cursor, outbox: outboxOf(outputs, letters.map(opening), context) };
}

function afterFailure(
  cursor: Cursor,
  invocation: Invocation,
  { error, cause, delayMs }: RecordFailure,
  context: ResultContext,
): Cursor {
  const failed = failedAgain(cursor.retry, error, context);
  // Suppose that a handler takes its delay from a `Retry-After` header that is missing, and so asks for 0.
  // That would use up all retries at once, so `retryDelayMs` is the minimum. A failed batch needs no minimum,
  // because it uses up no attempt.
  const ms =
    delayMs === null || cause === "batch" ? delayMs : Math.max(delayMs, context.handler.retryDelayMs);
  const backoff = ms === null ? failed.backoff : { until: context.now + ms, ms };
  const retry = { ...failed, backoff };
  if (cause === "cluster") return { ...cursor, retry };
  if (cause === "batch") return { ...cursor, retry, singlyUntil: endOf(invocation) };
  const counted = { ...retry, attempts: retry.attempts + 1 };
  const mayRetry = cause === "record" && counted.attempts <= context.handler.maxRetries;
  return mayRetry ? { ...cursor, retry: counted } : giveUp(cursor, counted, cursor.position + 1, context);
}

/**
 * Gives up on the records before `next`. If the cursor moves past them, the caller must write a dead letter.
 * The cursor stays where it is if the handler stops on failure, or has too many open dead letters.
 */
function giveUp(cursor: Cursor, retry: RetryState, next: number, context: ResultContext): Cursor {
  // Never stop in an expired log. It can't be replayed, so no operator could get the handler moving again.
  const isOver = cursor.log === context.incarnation.state.expired?.log;
  if (context.handler.onFailure === "stop" && !isOver)
    return { ...cursor, retry: { ...retry, backoff: null } };
  if (context.openLetters < LETTERS_MAX) return { ...cursor, position: next, retry: null };
  const error = `There are ${LETTERS_MAX} open dead letters. Retry or dismiss some. ${retry.error}`;
  return { ...cursor, retry: { ...retry, error } };
}

/** Handles records that were trimmed or have expired. The whole gap gets a single dead letter. */
export function afterGap(before: Cursor, until: number, error: string, context: ResultContext): Cursor {
  const cursor = giveUp(before, failedAgain(before.retry, error, context), until, context);
  if (cursor.position < until) return cursor;
  const letter: Letter = {
    log: context.incarnation.name,
    seq: before.position,
    count: until - before.position,
    timestamp: null,
    record: null,
    error,
    attempts: 0,
    failedAt: context.now,
    emits: false,
  };
  return { ...cursor, outbox: outboxOf([], [opening(letter)], context) };
}

/**
 * After this many lost calls in a row, records are sent one at a time, to find the one that crashes the
 * runner. Two lost calls are normal in a deployment, which restarts both the runner and the leader.
 */
const LOST_CALLS_SUSPECT = 3;
/** After this many lost calls in a row, each counts as a failed attempt of the record that it carried. */
export const LOST_CALLS_MAX = 5;
export const CRASHED = "The handler was reset during each call. It may have run out of memory or CPU time.";

/**
 * Suppose that a record of another log crashes the isolate. This log's call is lost too, and that repeats for
 * as long as both logs retry at the same time. Jitter needs a few retries to separate them. So a crash gets
 * at least this many retries, whatever `maxRetries` says.
 */
const CRASH_RETRIES_MIN = 10;

/** Counts a call that may have been lost. `invocation` has the records that the call probably carried. */
export function afterLostCall(before: Cursor, invocation: Invocation, context: ResultContext): Cursor {
  const lostCalls = before.lostCalls + 1;
  if (lostCalls < LOST_CALLS_SUSPECT) return { ...before, lostCalls };
  const suspect = { ...before, lostCalls, singlyUntil: Math.max(before.singlyUntil, endOf(invocation)) };
  if (lostCalls < LOST_CALLS_MAX) return suspect;
  const failure = { error: CRASHED, cause: "record", delayMs: null } as const;
  const result = { kind: "handled", next: before.position, outputs: [], skipped: [], failure } as const;
  const handler = { ...context.handler, maxRetries: Math.max(context.handler.maxRetries, CRASH_RETRIES_MIN) };
  const cursor = afterInvocation(suspect, invocation, result, { ...context, handler });
  // `afterInvocation` resets `lostCalls`. Keep the count while we are still at the same record, so that each
  // further lost call is another failed attempt.
  return cursor.position === before.position ? { ...cursor, lostCalls } : cursor;
}

/**
 * Handles the result of a redrive, which is an operator's retry of a dead letter. On success, the same outbox
 * holds the outputs and closes the letter. Otherwise the letter stays open, with the new error.
 */
export function afterRedrive(
  before: Cursor,
  letter: Letter,
  result: { readonly outputs: readonly Output[] } | { readonly error: string },
  context: ResultContext,
): Cursor {
  const id = letterId(letter);
  // `redrives` is a queue of id ranges. Move the first range past this letter, and drop it once it is empty.
  const redrives = before.redrives.map((range, at) => (at === 0 ? { ...range, after: id } : range));
  const cursor = { ...before, lostCalls: 0, redrives: redrives.filter(({ after, last }) => after < last) };
  if ("outputs" in result) return { ...cursor, outbox: outboxOf(result.outputs, [[id, null]], context) };
  const failed = { ...letter, error: result.error, attempts: letter.attempts + 1, failedAt: context.now };
  return { ...cursor, outbox: outboxOf([], [opening(failed)], context) };
}

const opening = (letter: Letter) => [letterId(letter), letter] as const;

const endOf = ({ batches }: Invocation): number => Math.max(...batches.map((one) => one.start + one.count));

function letterOf(invocation: Invocation, seq: number, error: string, failedAt: number): Letter {
  const { log, batches, emits } = invocation;
  const batch = batches.findLast(({ start }) => start <= seq);
  if (batch === undefined) throw new RangeError(`the runner never got record ${seq} of ${log}`);
  const { records } = sliceBatch(batch.records, seq - batch.start, seq - batch.start + 1);
  const record = records.length <= LETTER_COPY_BYTES_MAX ? records : null;
  const attempts = 1 + (seq === batches[0]?.start ? invocation.attempts : 0);
  return { log, seq, count: 1, timestamp: batch.timestamp, record, error, attempts, failedAt, emits };
}

/** The producer epochs reserved for each outbox. No invocation has this many outputs. */
const EPOCHS_PER_OUTBOX = 1_024;

/**
 * Builds an outbox, or returns null if there is nothing to deliver.
 *
 * Outputs are appended by a producer that stands for the handler and the source log. Its id contains spaces,
 * so no client can use it. Each output is batch 0 of a new epoch, which avoids keeping a counter for every
 * target. Epochs are derived from the Raft index, which keeps growing across elections and splits. After a
 * restore the index can be lower, so a restored log gets a different producer id.
 */
function outboxOf(outputs: readonly Output[], letters: Outbox["letters"], context: ResultContext) {
  if (outputs.length === 0 && letters.length === 0) return null;
  const { handler, incarnation, lastIndex: index, now } = context;
  const source = `${slotOfLog(incarnation)}.${incarnation.id}.${incarnation.state.changedAt.incarnation}`;
  return {
    index,
    decidedAt: now,
    producer: `handler ${handler.name} ${source}`,
    outputs: outputs.map((output, at) => ({ ...output, epoch: index * EPOCHS_PER_OUTBOX + at })),
    letters,
    retry: null,
  } satisfies Outbox;
}

/** The append that delivers an output. A log that it creates is untyped, as later outputs may not be JSON. */
export function appendOf({ producer: id }: Outbox, output: Outbox["outputs"][number]): AppendCommand {
  return appendCommand(output.log, output, {
    producer: { id, epoch: output.epoch, seq: 0 },
    contentType: output.isJson ? JSON_TYPE : null,
    creates: "untyped",
  });
}

/**
 * Why an output didn't reach its log, or null if it did. Two refusals count as delivered. `batch-trimmed`
 * means that the output was stored earlier. So does a stale epoch, because the next output to a log is only
 * sent once the previous one is stored.
 */
export function whyUndelivered(outcome: Outcome): string | null {
  if (outcome.kind !== "refused") return null;
  const { reason } = outcome.refusal;
  return reason === "stale-producer-epoch" || reason === "batch-trimmed" ? null : reason;
}

/**
 * Whether delivering an outbox again could store it twice. Suppose that it was delivered, but its shard went
 * down for a week before recording that. By then the target may have trimmed the records and forgotten their
 * producer. The check leaves a margin of one day.
 */
export const mayBeForgotten = ({ decidedAt }: Outbox, now: number): boolean =>
  now - decidedAt > PRODUCER_MEMORY_MS * (6 / 7);
