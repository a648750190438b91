/**
 * Turns the result of a job into its effects: the next cursor, outputs, state and dead letters.
 *
 * A handler may run more than once for a record, but only one run's effects are kept. The leader commits them
 * in one transaction (`handlers/leader/turns/commit.ts`).
 */

import { sortableNumber } from "../../base/sortable.ts";
import { epochBefore } from "../../log/epochs.ts";
import { sliceBatch } from "../../log/records.ts";
import type { LogState } from "../../log/types.ts";
import type { Incarnation } from "../../log/view.ts";
import { type CallResult, isCallTo } from "./app-state.ts";
import type { Declaration, Job, JobProgress, RecordFailure } from "./invocation.ts";
import {
  emissionOf,
  gapError,
  gapLetter,
  LETTER_COPY_BYTES_MAX,
  type Letter,
  type LetterChange,
  letterId,
  openLetterChange,
} from "./letters.ts";
import { handlesLog } from "./plan.ts";
import type { Cursor, HandlerControl, RetryState } from "./state.ts";

/** A handler and its source log, plus what the leader knows when a result arrives. */
export interface ResultContext {
  readonly handler: Declaration;
  readonly control: HandlerControl;
  readonly incarnation: Incarnation;
  /** The leader's clock, in ms since the epoch. */
  readonly now: number;
  /** Returns a uniformly distributed number in [0, 1). */
  readonly random: () => number;
}

/** What is committed together for one log. */
export interface JobEffects extends Pick<JobProgress, "outputs" | "timers" | "liveTimers" | "state"> {
  readonly cursor: Cursor;
  readonly letters: readonly LetterChange[];
  readonly results: readonly CallResult[];
}

/** The effects of a step that changes nothing but the cursor. */
export function cursorOnlyEffects(cursor: Cursor): JobEffects {
  return { cursor, outputs: [], timers: [], letters: [], state: null, results: [] };
}

export const changesOnlyCursor = ({
  outputs,
  timers,
  liveTimers,
  letters,
  state,
  results,
}: JobEffects): boolean =>
  liveTimers === undefined &&
  state === null &&
  outputs.length + timers.length + letters.length + results.length === 0;

const BACKOFF_MS_MAX = 3_600_000;

/**
 * The state after one more failure. The delay doubles up to 60 times the first one. After that it grows
 * with the length of the outage, so that a log that fails for days wakes its shard only once an hour.
 */
export function retryAfterFailure(
  before: RetryState | null,
  error: string,
  context: ResultContext,
): RetryState {
  const { handler, control, now, random } = context;
  // A wait for a timer has no failures, and stays in an idle cursor. Days later, it is not this outage.
  const { since = now, failures = 0, attempts = 0 } = before?.failures ? before : {};
  const capMs = Math.min(BACKOFF_MS_MAX, Math.max(60 * handler.retryDelayMs, (now - since) / 10));
  const ms = Math.ceil(Math.min(handler.retryDelayMs * 2 ** failures, capMs) * (0.75 + random() / 2));
  const backoff = { until: now + ms, ms };
  return { error, since, at: now, failures: failures + 1, attempts, backoff, resumedAt: control.resumedAt };
}

const OUTAGE_DELAY_MS_MIN = 3_000;

/** The delay after a failure of Timberline: a tenth of the outage so far, so a short one ends promptly. */
export function outageDelayMs(outageMs: number, random: number): number {
  const meanMs = Math.min(BACKOFF_MS_MAX, Math.max(OUTAGE_DELAY_MS_MIN, outageMs / 10));
  return Math.ceil(meanMs * (0.75 + random / 2));
}

/**
 * The state after a runner or another shard could not be reached. This uses up no attempt, and ignores the
 * handler's `retryDelay`, which is meant for its own failures and may be an hour.
 */
export function retryAfterOutage(
  before: RetryState | null,
  error: string,
  context: ResultContext,
): RetryState {
  const { now, random } = context;
  const failed = retryAfterFailure(before, error, context);
  const ms = outageDelayMs(now - failed.since, random());
  return { ...failed, backoff: { until: now + ms, ms } };
}

function movedTo(cursor: Cursor, position: number): Cursor {
  if (position === cursor.position) return cursor;
  const suspects = position < (cursor.suspects?.until ?? 0) ? cursor.suspects : null;
  return { ...cursor, position, suspects, retry: null };
}

export function effectsOfJob(
  before: Cursor,
  job: Job,
  handled: JobProgress,
  context: ResultContext,
): JobEffects {
  const { next, outputs, timers, liveTimers, state, failure } = handled;
  const givenUp = [...handled.skipped];
  let cursor = { ...movedTo(before, next), lostCalls: 0 };
  if (failure !== null) {
    cursor = afterFailure(cursor, job, failure, context);
    if (cursor.position > next) givenUp.push({ seq: next, error: failure.error });
  }
  const { replay } = before;
  // A call has one result, which is that of its first run. If it fails in a replay, it gets a dead letter.
  const failedCalls = givenUp.filter(
    ({ seq }) => replay === null && isCallTo(context.handler.name, recordAt(job, seq).records),
  );
  const letters = givenUp
    .filter((one) => !failedCalls.includes(one))
    .map(({ seq, error }) => openLetterChange(letterOf(job, seq, error, context)));
  if (replay !== null) {
    // Suppose that each tick of a monthly timer sets the next. A replay would begin one more series for each.
    const outward = timers.filter(({ output }) => !handlesLog(context.handler, output.log));
    return { ...cursorOnlyEffects(cursor), outputs, timers: outward, letters };
  }
  const results = [...handled.results, ...failedCalls]
    .map((result) => ({ ...result, at: context.now }))
    .sort((a, b) => a.seq - b.seq);
  return { cursor, outputs, timers, letters, state, results, ...(liveTimers && { liveTimers }) };
}

/** How often a batch is retried as a whole. Most failures pass, and have nothing to do with one record. */
const WHOLE_RETRIES_MAX = 3;

function afterFailure(cursor: Cursor, job: Job, failure: RecordFailure, context: ResultContext): Cursor {
  const { error, cause, delayMs } = failure;
  // Each later record would fail in the same way. If that used up attempts, all would become dead letters.
  if (cause === "state" || cause === "version" || cause === "rollout")
    return { ...cursor, retry: { ...retryAfterOutage(cursor.retry, error, context), reason: cause } };
  const { retryDelayMs, maxRetries } = context.handler;
  const failed = retryAfterFailure(cursor.retry, error, context);
  if (cause === "old-call") return { ...cursor, retry: { ...failed, reason: cause, backoff: null } };
  // Suppose that a handler takes its delay from a `Retry-After` header that is missing, and so asks for 0.
  // That would use up all retries at once, so `retryDelayMs` is the minimum. A failed batch needs no minimum,
  // because it uses up no attempt.
  const ms = delayMs === null || cause === "batch" ? delayMs : Math.max(delayMs, retryDelayMs);
  const backoff = ms === null ? failed.backoff : { until: context.now + ms, ms };
  const retry = { ...failed, backoff };
  if (cause === "cluster") return { ...cursor, retry };
  if (cause === "batch") {
    const mayPass = ms !== 0 && retry.failures <= Math.min(WHOLE_RETRIES_MAX, maxRetries);
    if (mayPass && cursor.suspects === null) return { ...cursor, retry };
    const until = endOfJob(job);
    return { ...cursor, retry, suspects: { until, size: Math.ceil((until - cursor.position) / 2) } };
  }
  const counted = { ...retry, attempts: retry.attempts + 1 };
  const mayRetry = cause === "record" && counted.attempts <= maxRetries;
  if (mayRetry) return { ...cursor, retry: counted };
  return context.handler.onFailure === "stop"
    ? { ...cursor, retry: { ...counted, backoff: null } }
    : movedTo(cursor, cursor.position + 1);
}

/**
 * The origin of a record's dead letter is the record's epoch, which a restore keeps. The log's creation time
 * would not do: an import can repeat it, and a restore backdates a fork that has lost its source.
 */
const originAt = (state: LogState, seq: number): string => sortableNumber(epochBefore(state, seq + 1) ?? 0);

/** The fields that the dead letters of a log's records share. */
export function letterBaseFields({ name, state }: Incarnation, seq: number, failedAt: number) {
  // A fork within a record begins with a part of it. That part has the source's epoch, as it would in the
  // next such fork. So its letter takes the fork's own epoch, from the next position.
  const isPart = state.fork !== null && state.fork.subOffset > 0 && state.fork.anchor === seq;
  return { log: name, origin: originAt(state, isPart ? seq + 1 : seq), seq, failedAt };
}

/**
 * Whether a letter is for one of this log's own records, and not for one of an earlier log with its name.
 * The next position counts too, because a fork that is restored without its source forgets where it began.
 */
export const isLetterOf = ({ seq, origin, epoch = origin }: Letter, { state }: Incarnation): boolean =>
  seq >= state.start && [seq, seq + 1].some((at) => originAt(state, at) === epoch);

/** Moves past records that are trimmed. The whole gap gets a single dead letter. */
export function skipGap(before: Cursor, incarnation: Incarnation, until: number, now: number): JobEffects {
  const letter = gapLetter(letterBaseFields(incarnation, before.position, now), until, "were trimmed");
  return { ...cursorOnlyEffects(movedTo(before, until)), letters: [openLetterChange(letter)] };
}

/** Makes a log wait for an operator. */
export const stopLog = (before: Cursor, error: string, context: ResultContext): JobEffects =>
  cursorOnlyEffects({
    ...before,
    retry: { ...retryAfterFailure(before.retry, error, context), backoff: null },
  });

/**
 * Handles records that were trimmed. A state would lack them, so it only goes on if someone has said so. An
 * explicit `from` does that for the start of a log. A forced trim moves the cursor itself, and leaves no gap.
 */
export function effectsOfGap(before: Cursor, context: ResultContext): JobEffects {
  const { handler, incarnation, control, now } = context;
  const { start, earliest, createdAt } = incarnation.state;
  const stop = (advice: string): JobEffects =>
    stopLog(before, `${gapError(before.position, earliest, "were trimmed")} ${advice}`, context);
  const howToSkip = `To go on without them, replay this log from ${earliest}.`;
  const begun = { ...before, stateStart: null };
  if (control.hasState) {
    if (before.position > start) return stop(howToSkip);
    if (handler.from === null)
      return stop('To begin the state without them, set from: "earliest", and resume the handler.');
    if (createdAt < control.createdAt) return cursorOnlyEffects(movedTo(begun, earliest));
  }
  return handler.onFailure === "stop" ? stop(howToSkip) : skipGap(begun, incarnation, earliest, now);
}

/**
 * After this many lost RPCs in a row, records are sent one at a time, to find the one that crashes the
 * runner. Two lost RPCs are normal in a deployment, which restarts both the runner and the leader.
 */
const LOST_RPCS_SUSPECT = 3;
/** After this many lost RPCs in a row, each counts as a failed attempt of the record that it carried. */
export const LOST_RPCS_MAX = 5;
export const CRASHED = "The handler was reset during each run. It may have run out of memory or CPU time.";

/**
 * Suppose that a record of another log crashes the isolate. This log's RPC is lost too, and that repeats for
 * as long as both logs retry at the same time. Jitter needs a few retries to separate them. So a crash gets
 * at least this many retries, whatever `maxRetries` says.
 */
const CRASH_RETRIES_MIN = 10;

/** Counts an RPC that may have been lost. `job` has the records that the RPC probably carried. */
export function afterLostRpc(before: Cursor, job: Job, context: ResultContext): JobEffects {
  const lostCalls = before.lostCalls + 1;
  if (lostCalls < LOST_RPCS_SUSPECT) return cursorOnlyEffects({ ...before, lostCalls });
  const suspects = { until: Math.max(before.suspects?.until ?? 0, endOfJob(job)), size: 1 };
  const suspect = { ...before, lostCalls, suspects };
  if (lostCalls < LOST_RPCS_MAX) return cursorOnlyEffects(suspect);
  const nothing = { outputs: [], timers: [], state: null, results: [], skipped: [] };
  const failure = { error: CRASHED, cause: "record", delayMs: null } as const;
  const result = { kind: "handled", next: before.position, ...nothing, failure } as const;
  const handler = { ...context.handler, maxRetries: Math.max(context.handler.maxRetries, CRASH_RETRIES_MIN) };
  const effects = effectsOfJob(suspect, job, result, { ...context, handler });
  // `effectsOfJob` resets `lostCalls`. Keep the count while we are still at the same record, so that each
  // further lost RPC is another failed attempt.
  return effects.cursor.position === before.position
    ? cursorOnlyEffects({ ...effects.cursor, lostCalls })
    : effects;
}

export type RedriveResult =
  | Pick<JobProgress, "outputs" | "timers" | "liveTimers" | "state">
  | { readonly error: string };

/**
 * Handles the result of a redrive, which is an operator's retry of a dead letter. A success closes the
 * letter. Otherwise it stays open, with the new error.
 */
export function effectsOfRedrive(
  before: Cursor,
  letter: Letter,
  result: RedriveResult,
  now: number,
): JobEffects {
  const id = letterId(letter);
  // `redrives` is a queue of id ranges. Move the first range past this letter, and drop it once it is empty.
  const redrives = before.redrives.map((range, at) => (at === 0 ? { ...range, after: id } : range));
  const cursor = { ...before, lostCalls: 0, redrives: redrives.filter(({ after, last }) => after < last) };
  if ("error" in result) {
    const failed = { ...letter, error: result.error, attempts: letter.attempts + 1, failedAt: now };
    return { ...cursorOnlyEffects(cursor), letters: [openLetterChange(failed)] };
  }
  const { outputs, timers, liveTimers, state } = result;
  return {
    cursor,
    outputs,
    timers,
    state,
    letters: [[id, null]],
    results: [],
    ...(liveTimers && { liveTimers }),
  };
}

export const endOfJob = ({ batches }: Pick<Job, "batches">): number =>
  Math.max(...batches.map(({ start, count }) => start + count));

function recordAt({ log, batches }: Job, seq: number) {
  const batch = batches.findLast(({ start }) => start <= seq);
  if (batch === undefined) throw new RangeError(`the runner never got record ${seq} of ${log}`);
  const { records } = sliceBatch(batch.records, seq - batch.start, seq - batch.start + 1);
  return { records, timestamp: batch.timestamp };
}

function letterOf(job: Job, seq: number, error: string, { incarnation, now }: ResultContext): Letter {
  const { records, timestamp } = recordAt(job, seq);
  return {
    ...letterBaseFields(incarnation, seq, now),
    count: 1,
    timestamp,
    record: records.length <= LETTER_COPY_BYTES_MAX ? records : null,
    output: null,
    error,
    attempts: 1 + (seq === job.batches[0]?.start ? job.attempts : 0),
    ...emissionOf(job),
  };
}
