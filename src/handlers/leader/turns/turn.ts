/**
 * A turn is one step of a handler in one log. Usually it gives the next records to a runner, and commits what
 * comes back. The rules are in `handlers/rules/`, and this file does the I/O for them.
 *
 * Invariants:
 * - Only committed records reach a handler.
 * - A log gets no job while it has an outbox, which keeps its outputs in order.
 */

import { clipBatch } from "../../../log/records.ts";
import { type StoredBatch, toSeq } from "../../../log/types.ts";
import { BlocksMissing, isFault, StorageError } from "../../../node/layer/layer.ts";
import type { PageResult, PageStart } from "../../../protocol/transport/requests.ts";
import { copyJobRecords, type Job } from "../../rules/invocation.ts";
import { emissionOf, type Letter, letterId, letterPrefix, parseTimerOrigin } from "../../rules/letters.ts";
import { type LiveTimer, timerForRetry } from "../../rules/named-timers.ts";
import { nextStep, type PlannedStep, recordIdSecret, retryUnlessResumed } from "../../rules/plan.ts";
import { awaitsStart, type HandlerSource, importError, isReadable } from "../../rules/position.ts";
import {
  afterLostRpc,
  CRASHED,
  changesOnlyCursor,
  cursorOnlyEffects,
  effectsOfGap,
  effectsOfJob,
  effectsOfRedrive,
  endOfJob,
  isLetterOf,
  LOST_RPCS_MAX,
  type RedriveResult,
  retryAfterOutage,
  stopLog,
} from "../../rules/results.ts";
import { isFarAhead } from "../../rules/schedule.ts";
import type { Cursor, Delay, Output } from "../../rules/state.ts";
import { DELIVERY_MS } from "../host.ts";
import { readAcceptedVersions } from "../metadata/accepted.ts";
import { failedCallsIn, readAppState } from "../metadata/app-state.ts";
import { hasDeadLetter, scanDeadLetters } from "../metadata/letters.ts";
import { liveTimers } from "../metadata/timer-names.ts";
import { deliverOutbox } from "../outputs/delivery.ts";
import { mayRetryEarly } from "./early-retry.ts";
import { admitJob } from "./tenant-limits.ts";
import type { Coroutine, TurnContext } from "./turn-context.ts";
import type { TurnEnd } from "./work-queue.ts";

/** The most bytes of records in one job, unless a single append is larger. */
const JOB_BYTES_MAX = 262_144;

/** The most dead letters from one job. */
const SKIPS_MAX = 64;

/** The delay before retrying a failure that is not recorded in the cursor. */
const UNAVAILABLE_MS = 5_000;

/** How soon an outbox checks again whether a backup still holds it. */
const HELD_MS = 250;

const FULL = "The storage is full, so the handler's result can't be stored.";

const later = ({ deps }: TurnContext, ms = UNAVAILABLE_MS): Delay => ({ until: deps.host.now() + ms, ms });

/** Does a handler's next work in one log. `source` is null if a split has moved the log. */
export function* takeTurn(turn: TurnContext, source: HandlerSource | null): Coroutine<TurnEnd> {
  const { item, deps } = turn;
  item.readAt = deps.indexes.applied;
  item.tail = source === null ? 0 : committedTail(turn, source);
  turn.tailAtStart = item.tail;
  item.wasTooLarge = false;
  if (source === null) return "idle";
  try {
    const records = { earliest: source.incarnation.state.earliest, tail: item.tail };
    const cursor = mayRetryEarly(turn, source) ? { ...item.cursor, retry: null } : item.cursor;
    const delay = yield* work(turn, source, nextStep(cursor, source.control, records, deps.host.now()));
    return delay ?? (item.isIdle ? "idle" : "again");
  } catch (error) {
    // Starting over is safe, because a turn reads before it writes.
    if (error instanceof BlocksMissing) return (yield* fetchBlocks(turn, error)) ? "again" : later(turn);
    if (isFault(error, "unreadable")) return later(turn);
    throw error;
  }
}

function committedTail({ deps, cursors }: TurnContext, { incarnation }: HandlerSource): number {
  const isSource = isReadable(incarnation) && cursors.reads(incarnation.name);
  return isSource && incarnation.id <= deps.indexes.applied ? deps.replica.tail(incarnation.id) : 0;
}

function* fetchBlocks(turn: TurnContext, missing: BlocksMissing): Coroutine<boolean> {
  const { term, deps } = turn;
  const answers: boolean[] = [];
  let isWaiting = false;
  while (term.subrequestsLeft <= 0) yield;
  term.subrequestsLeft -= 1;
  const done = (isThere: boolean): void => {
    answers.push(isThere);
    // If the fetch ends synchronously, this turn is still running and must not be resumed.
    if (isWaiting) term.resume();
  };
  deps.replica.fetch(missing, { tenant: "", isWaiting: () => true, done });
  isWaiting = true;
  yield* turn.until(() => answers.length > 0, DELIVERY_MS);
  return answers.includes(true);
}

/** Returns a delay if the log must wait. */
function* work(turn: TurnContext, source: HandlerSource, step: PlannedStep): Coroutine<Delay | null> {
  const { item } = turn;
  const { outbox, notBefore: timestamp } = item.cursor;
  if ((step.kind === "invoke" || step.kind === "gap") && awaitsStart(item.cursor, source)) {
    yield* turn.finish((latest) => stopLog(latest, importError(latest, source), turn.resultContext(source)));
    return null;
  }
  switch (step.kind) {
    case "idle":
      return null;
    case "wait":
      return step.delay;
    case "invoke":
      return yield* invoke(turn, source, step.until);
    case "redrive":
      return yield* redrive(turn, source);
    case "deliver":
      // If an election undid the outbox, the handler would run again and might emit something else. The
      // other shard would keep the outputs of the first run.
      yield* turn.committed(item.savedAt);
      if (!turn.term.hold.maySend()) return later(turn, HELD_MS);
      if (outbox !== null) yield* deliverOutbox(turn, source, outbox);
      return null;
    case "gap":
      yield* turn.finish((latest) => effectsOfGap(resumed(latest, source), turn.resultContext(source)));
      return null;
    case "end-replay":
      yield* turn.finish((latest) => cursorOnlyEffects({ ...latest, replay: null }));
      return null;
    case "seek": {
      const { from } = readPage(turn, { at: "time", timestamp }, 0);
      yield* turn.finish((latest) => {
        const position = Math.min(Math.max(latest.position, from), latest.replay?.until ?? Infinity);
        return cursorOnlyEffects({ ...latest, position, notBefore: 0, stateStart: null });
      });
      return null;
    }
  }
}

const resumed = (cursor: Cursor, { control }: HandlerSource): Cursor => ({
  ...cursor,
  retry: retryUnlessResumed(cursor.retry, control),
});

function* invoke(turn: TurnContext, source: HandlerSource, until: number): Coroutine<Delay | null> {
  const { item, deps } = turn;
  const emitsMax = yield* admitJob(turn, source);
  if (emitsMax === 0) return null;

  const { position } = item.cursor;
  const count = Math.min(until - position, turn.jobSize);
  const next = nextJob(turn, source, readRecords(turn, position, count));
  const job = copyJobRecords(emitsMax === Infinity ? next : { ...next, emitsMax });
  item.waitingSince = job.batches[0]?.timestamp ?? null;
  const beganAt = deps.now();
  const result = yield* turn.run(job);
  if (result.kind === "declined") {
    // Suppose that sixty logs have large states. Each would otherwise get a whole slice before it pays.
    yield* turn.pay(job.state?.json.length ?? 0);
    return null;
  }
  if (result.kind === "handled" && result.next > position)
    item.recordMs = (deps.now() - beganAt) / (result.next - position);
  yield* turn.finish((latest) => {
    const cursor = resumed(latest, source);
    const context = turn.resultContext(source);
    const postponed = (why: string) =>
      cursorOnlyEffects({ ...cursor, retry: retryAfterOutage(cursor.retry, why, context) });
    if (result.kind === "unavailable") return postponed(result.error);
    if (result.kind === "lost") return afterLostRpc(cursor, job, context);
    const effects = effectsOfJob(cursor, job, result, context);
    // A full shard still accepts new positions, so that a backlog can be handled and then trimmed.
    return changesOnlyCursor(effects) || hasSpace(turn) ? effects : postponed(FULL);
  });
  if (result.kind === "handled") yield* turn.pay(result.copiedBytes ?? 0);
  return null;
}

/**
 * Suppose that a shard is full of records that retention keeps for this handler. Only the handler can free
 * that space, so it may use the reserve.
 */
function hasSpace({ deps, term, handler, item }: TurnContext): boolean {
  const { isFull, hasReserve } = deps.storageLimit;
  return !isFull || (hasReserve && term.store.retention.holdsBack(handler.name, item.log));
}

function nextJob(turn: TurnContext, source: HandlerSource, batches: readonly StoredBatch[]): Job {
  const { handler, item } = turn;
  const { position, replay, retry } = resumed(item.cursor, source);
  const now = turn.deps.host.now();
  return {
    log: item.log,
    batches,
    omitted: replay === null ? [] : failedCallsIn(turn.cursors, item.log, position, endOfJob({ batches })),
    attempts: retry?.attempts ?? 0,
    accepted: readAcceptedVersions(turn.cursors, item.log),
    emits: replay?.emits ?? true,
    ...(replay !== null && { replayedAt: replay.at }),
    skipsMax: handler.onFailure === "stop" ? 0 : SKIPS_MAX,
    secret: recordIdSecret(source.control, source.incarnation),
    state: stateOf(turn),
    ...withTimers(liveTimers(turn.cursors, item.log, position)),
    ...(isFarAhead(batches.at(-1)?.timestamp ?? 0, now) && { ticksAfter: now }),
  };
}

const withTimers = (timers: readonly LiveTimer[]): Pick<Job, "liveTimers"> =>
  timers.length > 0 ? { liveTimers: timers } : {};

const stateOf = ({ handler, cursors, item }: TurnContext): Job["state"] =>
  handler.hasState ? (readAppState(cursors, item.log)?.state ?? null) : null;

/** Retries the next dead letter that an operator has asked for. */
function* redrive(turn: TurnContext, source: HandlerSource): Coroutine<Delay | null> {
  const { cursors, item, deps } = turn;
  const { after = "", last = "" } = item.cursor.redrives[0] ?? {};
  const [letter] = scanDeadLetters(cursors, letterPrefix(item.log), after);
  if (letter === undefined || letterId(letter) > last) {
    yield* turn.apply((latest) => cursorOnlyEffects({ ...latest, redrives: latest.redrives.slice(1) }));
    return null;
  }
  const result = deps.storageLimit.isFull ? "unavailable" : yield* retryLetter(turn, source, letter);
  // Operators often retry right after deploying a fix. If the runner is not ready yet, keep the request.
  if (result === "unavailable") return later(turn);
  if (result === "declined") return null;
  yield* turn.finish((latest) => {
    const lostCalls = latest.lostCalls + 1;
    if (result === "lost" && lostCalls < LOST_RPCS_MAX) return cursorOnlyEffects({ ...latest, lostCalls });
    // An operator dismissed the letter during the run, so discard the result.
    if (!hasDeadLetter(cursors, letterId(letter))) return null;
    return effectsOfRedrive(latest, letter, result === "lost" ? { error: CRASHED } : result, deps.host.now());
  });
  return null;
}

const GONE = "The record is no longer in its log, and was too large to copy. ";

function* retryLetter(
  turn: TurnContext,
  source: HandlerSource,
  letter: Letter,
): Coroutine<RedriveResult | "declined" | "unavailable" | "lost"> {
  const { log, attempts, timestamp, output } = letter;
  const { control, incarnation } = source;
  const impossible = (why: string) => ({ error: why + letter.error.replace(why, "") });
  if (output !== null) return sentAgain(letter, output);
  // This letter stands for records that were trimmed or have expired, so there is nothing to retry.
  if (timestamp === null) return { error: letter.error };
  const hasEnded = incarnation.deleted || !isLetterOf(letter, incarnation);
  if (turn.handler.hasState && hasEnded) return impossible("The log is deleted, and its state with it. ");
  if (turn.handler.hasState && !isReadable(incarnation)) return "unavailable";
  const batches = recordOf(turn, source, { ...letter, timestamp });
  if (batches.length === 0) return impossible(GONE);
  // An operator has asked for this record, so it may be any call.
  const accepted = { ...readAcceptedVersions(turn.cursors, log), firstCall: 0 };
  const terms = {
    omitted: [],
    accepted,
    attempts,
    skipsMax: 0,
    secret: recordIdSecret(control, incarnation),
  };
  const job = { log, batches, ...terms, ...emissionOf(letter), state: stateOf(turn) };
  const timers = liveTimers(turn.cursors, log, turn.item.cursor.position).map(timerForRetry);
  const result = yield* turn.run({ ...job, ...withTimers(timers), ticksAfter: turn.deps.host.now() });
  return result.kind === "handled" ? (result.failure ?? result) : result.kind;
}

/** A timer for another log is set again under its old id, from which its producer is derived. */
function sentAgain({ log, origin }: Letter, output: Output): RedriveResult {
  const id = output.log === log ? null : parseTimerOrigin(origin);
  return id === null
    ? { outputs: [{ ...output, origin }], timers: [], state: null }
    : { outputs: [], timers: [{ output, due: { delayMs: 0 }, id }], state: null };
}

function recordOf(
  turn: TurnContext,
  { incarnation, tail }: HandlerSource,
  { seq, timestamp, record }: Letter & { readonly timestamp: number },
): readonly StoredBatch[] {
  if (record !== null) return [{ start: toSeq(seq), count: 1, timestamp, records: record }];
  const isThere = !incarnation.deleted && incarnation.state.earliest <= seq && seq < tail;
  // A fork that reuses a deleted log's name can have another record at `seq`, so compare the timestamp.
  return isThere ? readRecords(turn, seq, 1).filter((batch) => batch.timestamp === timestamp) : [];
}

/** Reads at most `count` committed records, starting at `seq`. Throws the same errors as `readPage`. */
function readRecords(turn: TurnContext, seq: number, count: number): readonly StoredBatch[] {
  const { from, next, batches } = readPage(turn, { at: "seq", seq }, count);
  return batches.map((batch) => clipBatch(batch, from, next));
}

/** Throws `BlocksMissing` if archived records must be fetched first, and `StorageError` if the read fails. */
function readPage({ deps, item }: TurnContext, from: PageStart, recordsMax: number): PageResult {
  const query = { name: item.log, from, until: null, recordsMax, bytesMax: JOB_BYTES_MAX };
  const page = deps.replica.page(query);
  if (page instanceof BlocksMissing) throw page;
  if (page?.kind !== "page") throw new StorageError("unreadable", `${item.log} can't be read`);
  return page;
}
