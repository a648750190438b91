/** What follows from an invocation or a delivery. Each rule returns the next cursor, with its outbox. */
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

/** A source, and what the leader knows when a result arrives. */
export interface ResultContext extends HandlerSource {
  /** Ms since the epoch. */
  readonly now: number;
  /** Uniform in [0, 1). */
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

/** A failure that counts against no record. */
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
  // A missing `Retry-After` easily becomes 0, which would use up all retries at once. A batch fails only
  // once.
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

/** Goes on to `next`, unless the log must stop or wait. If it goes on, the caller writes the letter. */
function giveUp(cursor: Cursor, retry: RetryState, next: number, context: ResultContext): Cursor {
  // An expired log can't be replayed, so nothing could ever move it on from a stop.
  const isOver = cursor.log === context.incarnation.state.expired?.log;
  if (context.handler.onFailure === "stop" && !isOver)
    return { ...cursor, retry: { ...retry, backoff: null } };
  if (context.openLetters < LETTERS_MAX) return { ...cursor, position: next, retry: null };
  const error = `There are ${LETTERS_MAX} open dead letters. Retry or dismiss some. ${retry.error}`;
  return { ...cursor, retry: { ...retry, error } };
}

/** Records that are gone get one letter for the whole gap. */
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

/** One deployment can lose two calls: one with the runner, one with the leader. More make a log suspect. */
const LOST_CALLS_SUSPECT = 3;
/** From this many on, each lost call counts against the one record that it carried. */
export const LOST_CALLS_MAX = 5;
export const CRASHED = "The handler was reset during each call, maybe for lack of memory or processor time.";

/**
 * Suppose that a record of another log crashes the isolate. This log's calls are lost with it, until jitter
 * has moved their retries apart. So a crash gets at least this many retries, whatever `maxRetries` says.
 */
const CRASH_RETRIES_MIN = 10;

/** The last invocation may have been lost. `invocation` is the one that would repeat it. */
export function afterLostCall(before: Cursor, invocation: Invocation, context: ResultContext): Cursor {
  const lostCalls = before.lostCalls + 1;
  if (lostCalls < LOST_CALLS_SUSPECT) return { ...before, lostCalls };
  const suspect = { ...before, lostCalls, singlyUntil: Math.max(before.singlyUntil, endOf(invocation)) };
  if (lostCalls < LOST_CALLS_MAX) return suspect;
  const failure = { error: CRASHED, cause: "record", delayMs: null } as const;
  const result = { kind: "handled", next: before.position, outputs: [], skipped: [], failure } as const;
  const handler = { ...context.handler, maxRetries: Math.max(context.handler.maxRetries, CRASH_RETRIES_MIN) };
  const cursor = afterInvocation(suspect, invocation, result, { ...context, handler });
  return cursor.position === before.position ? { ...cursor, lostCalls } : cursor;
}

/**
 * The retry of a letter is over. If it has succeeded, the letter is closed in the same entry that decides
 * its outputs. Otherwise it stays open, with the new error.
 */
export function afterRedrive(
  before: Cursor,
  letter: Letter,
  result: { readonly outputs: readonly Output[] } | { readonly error: string },
  context: ResultContext,
): Cursor {
  const id = letterId(letter);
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

/** More than the outputs of any invocation. */
const EPOCHS_PER_OUTBOX = 1_024;

/**
 * Each output is an epoch of its own, of a producer that stands for the handler and the source log. No client
 * can name that producer, because its id has spaces. Epochs come from the Raft index, which grows through
 * elections and splits. A restored log begins at a lower index, so it gets another producer.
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

/** The append that delivers an output. Later outputs may have other forms, so a new log gets no type. */
export function appendOf({ producer: id }: Outbox, output: Outbox["outputs"][number]): AppendCommand {
  return appendCommand(output.log, output, {
    producer: { id, epoch: output.epoch, seq: 0 },
    contentType: output.isJson ? JSON_TYPE : null,
    creates: "untyped",
  });
}

/**
 * Why an output is not in its log; null: it is. Outputs go to a log one at a time. So a newer epoch proves
 * that this one was stored before it.
 */
export function whyUndelivered(outcome: Outcome): string | null {
  if (outcome.kind !== "refused") return null;
  const { reason } = outcome.refusal;
  return reason === "stale-producer-epoch" || reason === "batch-trimmed" ? null : reason;
}

/**
 * Whether sending an outbox again could store it twice. Suppose that it was delivered, its shard was down for
 * a week before it could note that, and the target has trimmed the records and forgotten their producer.
 */
export const mayBeForgotten = ({ decidedAt }: Outbox, now: number): boolean =>
  now - decidedAt > PRODUCER_MEMORY_MS * (6 / 7);
