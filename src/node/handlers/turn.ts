/**
 * A turn is one step of a handler in one log. Usually it invokes the handler with the next records, and
 * stores the new position in the log's cursor. The same entry has an outbox with the outputs and dead
 * letters, which the turn then delivers. The rules are in `core/handlers/`, and this file does the I/O for
 * them.
 *
 * Invariants:
 * - Only committed records reach a handler.
 * - A position and its outputs are stored in one entry, so a crash can't keep one without the other.
 * - An outbox is only replaced after it has been delivered.
 */
import {
  type Invocation,
  type InvocationResult,
  invocationMs,
  TIME_SLICE_MS,
} from "../../core/handlers/invocation.ts";
import { type HandlerSource, nextStep, type PlannedStep, secretOf } from "../../core/handlers/plan.ts";
import {
  afterGap,
  afterInvocation,
  afterLostCall,
  afterRedrive,
  CRASHED,
  LOST_CALLS_MAX,
  postponed,
  type ResultContext,
} from "../../core/handlers/results.ts";
import { type Cursor, keys, LETTERS_MAX, type Letter, letterPrefix } from "../../core/handlers/state.ts";
import { isInForce } from "../../core/log/metadata.ts";
import { clipBatch } from "../../core/log/records.ts";
import { type StoredBatch, toSeq } from "../../core/log/types.ts";
import type { PageResult, PageStart } from "../../protocol/transport/requests.ts";
import { BlocksMissing } from "../archive/reading.ts";
import { DELIVERY_MS } from "../host.ts";
import { isFault, StorageError } from "../storage/contract.ts";
import { deliver } from "./delivery.ts";
import type { Coroutine, TurnContext } from "./turn-context.ts";
import type { TurnEnd } from "./work-queue.ts";

/** The most bytes of records in one invocation, unless a single append is larger. */
const BATCH_BYTES_MAX = 262_144;

/** How many records an invocation gets if its handler is slow, or its speed is not known yet. */
const BATCH_SIZE_MIN = 100;

/** The most dead letters from one invocation. They must fit into the cursor's entry. */
const SKIPS_MAX = 16;

/**
 * How long a delivered outbox may stay in its cursor. If another result comes by then, that saves a write.
 */
const LINGER_MS = 500;

/** The delay before retrying a failure that is not recorded in the cursor. */
const UNAVAILABLE_MS = 5_000;

const retryLater = ({ deps }: TurnContext): TurnEnd => ({
  until: deps.host.now() + UNAVAILABLE_MS,
  ms: UNAVAILABLE_MS,
});

export function* takeTurn(turn: TurnContext): Coroutine<TurnEnd> {
  const { replica } = turn.deps;
  for (;;) {
    try {
      return yield* work(turn);
    } catch (error) {
      // Fetch the archived records and start over. That is safe because a turn reads before it writes.
      if (error instanceof BlocksMissing) {
        const fetch = (done: (isThere: boolean) => void) =>
          replica.fetch(error, { tenant: "", isWaiting: () => true, done });
        const [isThere] = yield* turn.call(DELIVERY_MS, [fetch]);
        if (isThere) continue;
      } else if (!isFault(error, "unreadable")) throw error;
      return retryLater(turn);
    }
  }
}

function* work(turn: TurnContext): Coroutine<TurnEnd> {
  const { item, deps } = turn;
  const { value: stored, version } = turn.cursor;
  // Wait until the previous result is committed. Otherwise a partitioned leader would run the handler through
  // the whole backlog, and the real leader would repeat all of those side effects.
  if (version > deps.raft.state.commitIndex) {
    yield* turn.committed(version);
    return "again";
  }
  const source = turn.source();
  if (source === null) return yield* forgetMoved(turn, stored);
  if (stored.outbox !== null && stored.outbox.index !== item.delivered) return yield* flush(turn, source);
  const hasRedrive = stored.redrives.length > 0;
  if (hasRedrive && !source.control.isPaused) return yield* redrive(turn, source, stored);

  // Replace `source.seek`, which can't find an exact position among archived records.
  const seek = (timestamp: number) => readPage(turn, { at: "time", timestamp }, 0).from;
  const step = nextStep({ ...stored, outbox: null }, { ...source, seek }, deps.host.now());
  item.isFailing = step.cursor.retry !== null;
  switch (step.kind) {
    case "invoke":
      return yield* invoke(turn, source, step);
    case "gap":
      return yield* storeResult(turn, source, (context) =>
        afterGap(step.cursor, step.until, step.error, context),
      );
    case "store":
      // The step has applied `stored.replay`. Keep a replay only if an operator has requested another since.
      yield* turn.update(({ replay, redrives }) => ({
        ...step.cursor,
        replay: replay?.at === stored.replay?.at ? null : replay,
        redrives,
      }));
      return "again";
    case "wait":
      return yield* endWithoutWork(turn, stored, step.delay ?? "parked");
    case "idle":
      return yield* endWithoutWork(turn, stored, hasRedrive ? "parked" : "idle");
  }
}

/** Ends a turn without work. A log stays in the queue until its cursor shows that its outbox is delivered. */
function* endWithoutWork(turn: TurnContext, { outbox }: Cursor, end: TurnEnd): Coroutine<TurnEnd> {
  turn.item.isInDoubt = false;
  if (outbox === null) return end;
  const delay = { until: outbox.decidedAt + LINGER_MS, ms: LINGER_MS };
  if (end === "idle" && isInForce(delay, turn.deps.host.now())) return delay;
  yield* turn.update(withoutOutbox);
  return end;
}

const withoutOutbox = (cursor: Cursor): Cursor => ({ ...cursor, outbox: null });

function* invoke(
  turn: TurnContext,
  source: HandlerSource,
  step: PlannedStep & { kind: "invoke" },
): Coroutine<TurnEnd> {
  const { handler, item, store } = turn;
  const { cursor, until } = step;
  const { position } = cursor;
  const room = handler.onFailure === "stop" ? 0 : LETTERS_MAX - store.openLetters(handler.name);
  const size = handler.form === "batch" ? Infinity : Math.max(BATCH_SIZE_MIN, item.batchSize);
  const invocation: Invocation = {
    handler: handler.name,
    log: item.log,
    batches: readRecords(turn, position, Math.min(until - position, size)),
    attempts: cursor.retry?.attempts ?? 0,
    emits: position >= cursor.emitsFrom,
    skipsMax: Math.min(SKIPS_MAX, room),
    secret: secretOf(source),
  };
  const beganAt = turn.deps.now();
  const result = yield* callRunner(turn, invocation);
  // Size the next invocation to fit one time slice. The runner can't always enforce the slice itself: its
  // clock only advances on I/O, so it stands still for a handler that only computes.
  const slices = Math.max(1, turn.deps.now() - beganAt) / TIME_SLICE_MS;
  if (result.kind === "handled") item.batchSize = Math.ceil((result.next - position) / slices);
  return yield* storeResult(turn, source, (context) => {
    if (result.kind === "handled") return afterInvocation(cursor, invocation, result, context);
    if (result.kind === "lost") return afterLostCall(cursor, invocation, context);
    return postponed(cursor, result.error, context);
  });
}

/**
 * Invokes the runner, unless an earlier call may have been lost without being counted.
 *
 * A runner may share its isolate with the leader. A record that exhausts the memory then restarts both, and
 * nobody is left to count the lost call, so the record would crash them forever. That is why a new leader
 * counts one lost call for each log in which it finds work.
 */
function* callRunner(turn: TurnContext, invocation: Invocation): Coroutine<InvocationResult> {
  const { item, handler, deps } = turn;
  const lost = { kind: "lost" } as const;
  if (item.isInDoubt) {
    item.isInDoubt = false;
    return lost;
  }
  yield* turn.confirmed();
  const timeoutMs = invocationMs(handler);
  const start = (done: (result: InvocationResult) => void) =>
    deps.host.handlers.invoke(invocation, timeoutMs, done);
  const [result = lost] = yield* turn.call(timeoutMs, [start]);
  // A full shard still accepts new positions, so that a backlog can be handled and then trimmed. But it has
  // no room for outputs or dead letters.
  const needsSpace = result.kind === "handled" && result.outputs.length + result.skipped.length > 0;
  if (!needsSpace || !deps.storageLimit.isFull) return result;
  return { kind: "unavailable", error: "The storage is full, so the handler's result can't be stored." };
}

/**
 * Stores the next cursor and delivers its outbox. Keeps any replay or redrive that was requested meanwhile.
 */
function* storeResult(
  turn: TurnContext,
  source: HandlerSource,
  rule: (context: ResultContext) => Cursor,
): Coroutine<TurnEnd> {
  const isStored = yield* turn.update((latest) => {
    // If the log was deleted and restored during the call, keep the cursor that came with the restore.
    if (latest.log > source.incarnation.id) return latest;
    return { ...rule(turn.resultContext(source)), replay: latest.replay, redrives: latest.redrives };
  });
  return isStored ? yield* flush(turn, source) : "again";
}

function* flush(turn: TurnContext, source: HandlerSource): Coroutine<TurnEnd> {
  const { outbox, position } = turn.cursor.value;
  if (outbox === null) return "again";
  const end = yield* deliver(turn, source, outbox);
  if (end !== null) return end;
  // If more records are likely, the next result will replace the outbox anyway. Otherwise clear it now, which
  // saves a round of messages before the shard sleeps.
  const { role } = turn.deps.raft.state;
  const expectsMore = position < source.tail || (role.name === "leader" && role.isBusy);
  // A new leader delivers a leftover outbox again. Targets ignore repeated outputs, but that leader would
  // also write the dead letters again, and take an old `retry` for a current failure.
  const isPlain = outbox.letters.length === 0 && outbox.retry === null;
  if (!expectsMore || !isPlain) yield* turn.update(withoutOutbox);
  return "again";
}

/** Calls the handler for the next dead letter that an operator wants retried. */
function* redrive(turn: TurnContext, source: HandlerSource, stored: Cursor): Coroutine<TurnEnd> {
  const { store, handler, item } = turn;
  const { after = "", last = "" } = stored.redrives[0] ?? {};
  const [id] = store.letterIds(handler.name, letterPrefix(item.log), 1, after);
  const letter = id !== undefined && id <= last ? store.letter(handler.name, id) : null;
  if (id === undefined || letter === null) {
    yield* turn.update((latest) => ({ ...latest, redrives: latest.redrives.slice(1) }));
    return "again";
  }
  const result = turn.deps.storageLimit.isFull ? "unavailable" : yield* retryLetter(turn, source, letter);
  // Operators often retry right after deploying a fix. If the runner is not ready yet, keep the request.
  if (result === "unavailable") return retryLater(turn);
  const isStored = yield* turn.update((latest) => {
    const lostCalls = latest.lostCalls + 1;
    if (result === null && lostCalls < LOST_CALLS_MAX) return { ...withoutOutbox(latest), lostCalls };
    // An operator dismissed the letter during the call, so discard the result.
    if (store.letter(handler.name, id) === null) return withoutOutbox(latest);
    return afterRedrive(latest, letter, result ?? { error: CRASHED }, turn.resultContext(source));
  });
  return isStored ? yield* flush(turn, source) : "again";
}

const GONE = "The record is no longer in its log, and was too large to copy. ";

/** Invokes the handler with a dead letter's record. Returns null if the call was lost. */
function* retryLetter(turn: TurnContext, source: HandlerSource, letter: Letter) {
  const { log, attempts, emits, timestamp } = letter;
  // This letter stands for records that were trimmed or have expired, so there is nothing to retry.
  if (timestamp === null) return { error: letter.error };
  const batches = recordOf(turn, source, { ...letter, timestamp });
  if (batches.length === 0) return { error: GONE + letter.error.replace(GONE, "") };
  const terms = { attempts, emits, skipsMax: 0, secret: secretOf(source) };
  const result = yield* callRunner(turn, { handler: turn.handler.name, log, batches, ...terms });
  if (result.kind === "lost") return null;
  return result.kind === "handled" ? (result.failure ?? result) : result.kind;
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

/** After a split has moved a log, removes its outbox and dead letters here. They hold copies of records. */
function* forgetMoved({ store, handler, item }: TurnContext, { outbox }: Cursor): Coroutine<TurnEnd> {
  if (store.owns(item.log)) return "idle";
  if (outbox !== null) while (!store.write(keys.cursor(handler.name, item.log), null)) yield;
  const ids = store.letterIds(handler.name, letterPrefix(item.log), SKIPS_MAX);
  for (const id of ids) while (!store.writeLetter(handler.name, id, null)) yield;
  return ids.length > 0 ? "again" : "idle";
}

/** Reads at most `count` committed records, starting at `seq`. Throws the same errors as `readPage`. */
function readRecords(turn: TurnContext, seq: number, count: number): readonly StoredBatch[] {
  const { from, next, batches } = readPage(turn, { at: "seq", seq }, count);
  return batches.map((batch) => clipBatch(batch, from, next));
}

/** Throws `BlocksMissing` if archived records must be fetched first, and `StorageError` if the read fails. */
function readPage({ deps, item }: TurnContext, from: PageStart, recordsMax: number): PageResult {
  const query = { name: item.log, from, until: null, recordsMax, bytesMax: BATCH_BYTES_MAX };
  const page = deps.replica.page(query, deps.raft.state.commitIndex);
  if (page instanceof BlocksMissing) throw page;
  if (page?.kind !== "page") throw new StorageError("unreadable", `${item.log} can't be read`);
  return page;
}
