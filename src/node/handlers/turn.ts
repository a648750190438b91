/**
 * One turn of a handler in one log: it delivers what is left in the outbox, invokes the handler once, and
 * stores the result. The rules are in `core/handlers/`.
 *
 * Invariants: only committed records reach a handler. A result takes effect in one entry, or not at all. An
 * outbox is replaced only after it is delivered.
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
import { sliceBatch } from "../../core/log/records.ts";
import { type StoredBatch, toSeq } from "../../core/log/types.ts";
import type { PageResult, PageStart } from "../../protocol/transport/requests.ts";
import { BlocksMissing } from "../archive/reading.ts";
import { DELIVERY_MS } from "../host.ts";
import { isFault, StorageError } from "../storage/contract.ts";
import { deliver } from "./delivery.ts";
import type { Coroutine, TurnContext } from "./turn-context.ts";
import type { TurnEnd } from "./work-queue.ts";

/** The stored bytes of an invocation's records, unless a single append was larger. */
const BATCH_BYTES_MAX = 262_144;

/** The records of an invocation while the speed of its handler is unknown, or low. */
const BATCH_SIZE_MIN = 100;

/** The most dead letters from one invocation. They must fit into the cursor's entry. */
const SKIPS_MAX = 16;

/** How long a busy shard leaves a delivered outbox in its cursor, ms. The next result removes it for free. */
const LINGER_MS = 500;

/** The delay after a failure that no cursor notes, ms. */
const UNAVAILABLE_MS = 5_000;

const later = ({ deps }: TurnContext): TurnEnd => ({
  until: deps.host.now() + UNAVAILABLE_MS,
  ms: UNAVAILABLE_MS,
});

export function* takeTurn(turn: TurnContext): Coroutine<TurnEnd> {
  const { replica } = turn.deps;
  for (;;) {
    try {
      return yield* work(turn);
    } catch (error) {
      // Records are read before anything is decided, so the turn can simply begin again.
      if (error instanceof BlocksMissing) {
        const fetch = (done: (isThere: boolean) => void) =>
          replica.fetch(error, { tenant: "", isWaiting: () => true, done });
        const [isThere] = yield* turn.call(DELIVERY_MS, [fetch]);
        if (isThere) continue;
      } else if (!isFault(error, "unreadable")) throw error;
      return later(turn);
    }
  }
}

function* work(turn: TurnContext): Coroutine<TurnEnd> {
  const { item, deps } = turn;
  const { value: stored, version } = turn.cursor;
  // One batch for each commit. Otherwise a leader that is cut off would run through the whole backlog.
  if (version > deps.raft.state.commitIndex) {
    yield* turn.committed(version);
    return "again";
  }
  const source = turn.source();
  if (source === null) return yield* forgetMoved(turn, stored);
  if (stored.outbox !== null && stored.outbox.index !== item.delivered) return yield* flush(turn, source);
  const hasRedrive = stored.redrives.length > 0;
  if (hasRedrive && !source.control.isPaused) return yield* redrive(turn, source, stored);

  const seek = (timestamp: number) => readPage(turn, { at: "time", timestamp }, 0).from;
  const step = nextStep({ ...stored, outbox: null }, { ...source, seek }, deps.host.now());
  item.isFailing = step.cursor.retry !== null;
  switch (step.kind) {
    case "invoke":
      return yield* invoke(turn, source, step);
    case "gap":
      return yield* decide(turn, source, (context) => afterGap(step.cursor, step.until, step.error, context));
    case "store":
      yield* turn.update(({ replay, redrives }) => ({
        ...step.cursor,
        replay: replay?.at === stored.replay?.at ? null : replay,
        redrives,
      }));
      return "again";
    case "wait":
      return yield* rest(turn, stored, step.delay ?? "parked");
    case "idle":
      return yield* rest(turn, stored, hasRedrive ? "parked" : "idle");
  }
}

/** Ends a turn without work. A log stays in the queue until its cursor shows that its outbox is delivered. */
function* rest(turn: TurnContext, { outbox }: Cursor, end: TurnEnd): Coroutine<TurnEnd> {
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
  // A runner's clock moves only on I/O, so it can't end the time slice of a handler that only computes.
  const slices = Math.max(1, turn.deps.now() - beganAt) / TIME_SLICE_MS;
  if (result.kind === "handled") item.batchSize = Math.ceil((result.next - position) / slices);
  return yield* decide(turn, source, (context) => {
    if (result.kind === "handled") return afterInvocation(cursor, invocation, result, context);
    if (result.kind === "lost") return afterLostCall(cursor, invocation, context);
    return postponed(cursor, result.error, context);
  });
}

/**
 * A runner may share its isolate with the leader. Then a record that exhausts the memory restarts both, and
 * nobody is left to count the lost call. So a new leader counts one for each log that it finds with work.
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
  // A full shard still takes cursors, so that a queue can be worked off and trimmed. It has no room for more.
  const grows = result.kind === "handled" && result.outputs.length + result.skipped.length > 0;
  if (!grows || !deps.storageLimit.isFull) return result;
  return { kind: "unavailable", error: "The storage is full, so the handler's result can't be stored." };
}

/** Stores the next cursor, and delivers its outbox. What operators have asked for meanwhile stays. */
function* decide(
  turn: TurnContext,
  source: HandlerSource,
  rule: (context: ResultContext) => Cursor,
): Coroutine<TurnEnd> {
  const isStored = yield* turn.update((latest) => {
    // The log was deleted and restored during the call, and has brought its own cursor.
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
  // A shard that is about to sleep notes the delivery now, and so saves a round of messages.
  const { role } = turn.deps.raft.state;
  const expectsMore = position < source.tail || (role.name === "leader" && role.isBusy);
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
  // A retry often follows a deployment at once. A runner that is not ready must not use it up.
  if (result === "unavailable") return later(turn);
  const isStored = yield* turn.update((latest) => {
    const lostCalls = latest.lostCalls + 1;
    if (result === null && lostCalls < LOST_CALLS_MAX) return { ...withoutOutbox(latest), lostCalls };
    // An operator has dismissed the letter during the call.
    if (store.letter(handler.name, id) === null) return withoutOutbox(latest);
    return afterRedrive(latest, letter, result ?? { error: CRASHED }, turn.resultContext(source));
  });
  return isStored ? yield* flush(turn, source) : "again";
}

const GONE = "The record is no longer in its log, and was too large to copy. ";

/** Null: the call was lost. */
function* retryLetter(turn: TurnContext, source: HandlerSource, letter: Letter) {
  const { log, attempts, emits, timestamp } = letter;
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
  return isThere ? readRecords(turn, seq, 1).filter((batch) => batch.timestamp === timestamp) : [];
}

/** Removes this shard's copies of the records of a log that a split has moved. */
function* forgetMoved({ store, handler, item }: TurnContext, { outbox }: Cursor): Coroutine<TurnEnd> {
  if (store.owns(item.log)) return "idle";
  if (outbox !== null) while (!store.write(keys.cursor(handler.name, item.log), null)) yield;
  const ids = store.letterIds(handler.name, letterPrefix(item.log), SKIPS_MAX);
  for (const id of ids) while (!store.writeLetter(handler.name, id, null)) yield;
  return ids.length > 0 ? "again" : "idle";
}

/** At most `count` committed records from `seq` on. Throws as `readPage`. */
function readRecords(turn: TurnContext, seq: number, count: number): readonly StoredBatch[] {
  const { from, next, batches } = readPage(turn, { at: "seq", seq }, count);
  return batches.map((batch) => {
    const first = Math.max(0, from - batch.start);
    const until = Math.min(batch.count, next - batch.start);
    if (until - first === batch.count) return batch;
    return { ...batch, start: toSeq(batch.start + first), ...sliceBatch(batch.records, first, until) };
  });
}

/** Throws `BlocksMissing`, and `StorageError`. */
function readPage({ deps, item }: TurnContext, from: PageStart, recordsMax: number): PageResult {
  const query = { name: item.log, from, until: null, recordsMax, bytesMax: BATCH_BYTES_MAX };
  const page = deps.replica.page(query, deps.raft.state.commitIndex);
  if (page instanceof BlocksMissing) throw page;
  if (page?.kind !== "page") throw new StorageError("unreadable", `${item.log} can't be read`);
  return page;
}
