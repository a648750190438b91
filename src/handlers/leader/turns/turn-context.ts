/**
 * A turn is one round of a handler's work on one log. This file lets it wait for a write, a commit, or a call
 * to another object.
 *
 * A node runs in synchronous cycles, so a turn is a generator instead of an async function. As with `await`,
 * anything may change across a `yield`, except for the term: a deposed leader drops its turns.
 */

import { costMs, type Holders } from "../../../isolate/rate-limiter.ts";
import { BATCH_BYTES_MAX } from "../../../log/limits.ts";
import { type Declaration, invocationMs, type Job, type JobResult } from "../../rules/invocation.ts";
import { tenantOf } from "../../rules/pattern.ts";
import { hasWork } from "../../rules/plan.ts";
import type { HandlerSource } from "../../rules/position.ts";
import { isOnlyCursor, type JobEffects, type ResultContext } from "../../rules/results.ts";
import type { Cursor } from "../../rules/state.ts";
import type { Cursors } from "../cursors/cursors.ts";
import { isLarge, type LoadedCursor } from "../cursors/loaded-cursor.ts";
import type { HandlerDeps } from "../host.ts";
import type { TermContext } from "../term-context.ts";
import { bulkKeysOf, type Finished, weightOf } from "./commit.ts";
import { bytesOf, FAILING, type Pool } from "./pool.ts";

/** Work that spans several cycles. The scheduler resumes it once in each cycle. */
export type Coroutine<T> = Generator<void, T, void>;

/** What the turns of one handler share. */
export interface HandlerParts {
  readonly term: TermContext;
  readonly cursors: Cursors;
  readonly pool: Pool;
  /** The steps that wait for the next transaction. */
  readonly finished: Set<Finished>;
  /** The logs in which an earlier leader may have lost a call without counting it: see `run`. */
  readonly inDoubt: Set<string>;
}

/** A call keeps its shard awake for this long. If it takes longer, the shard may sleep while it waits. */
const SHORT_CALL_MS = 2_000;

/** The share of `maxBatchSize` that a log may have handled without a write. A crash repeats these records. */
const UNSAVED_SHARE = 0.1;

/** Who is charged for the memory of a job. */
const holdersOf = ({ name }: Declaration, tenant: string): Holders => [tenant, `handler ${name}`];

const SMALL_JOB_BYTES = 4_096;

/**
 * Whether a tenant may begin a job. Small ones go on even if hanging jobs hold their handler's whole share.
 * Any other waits until the largest would fit. A stream of 100 kB jobs would otherwise take each byte that
 * is freed, and one of 200 kB would wait for ever.
 */
export function hasMemory({ term, pool }: HandlerParts, tenant: string, size: "small" | "large"): boolean {
  if (size === "small") return term.memory.hasRoom(tenant, SMALL_JOB_BYTES);
  return term.memory.hasRoom(holdersOf(pool.handler, tenant), BATCH_BYTES_MAX);
}

/** What the steps of one turn share. */
export class TurnContext {
  readonly term: TermContext;
  readonly deps: HandlerDeps;
  readonly cursors: Cursors;
  readonly pool: Pool;
  readonly handler: Declaration;
  readonly item: LoadedCursor;
  /** The log's committed end when the turn began. `item.tail` moves on while a job runs. */
  tailAtStart = 0;
  readonly #parts: HandlerParts;
  readonly #generation: number;
  readonly #tenant: string;
  /** What its job and its effects have of `TermContext.memory`. */
  #heldBytes = 0;
  /** The calls in flight. `beganAt` is on Raft's clock, and `endsAt` is in ms since the epoch. */
  #calls: { readonly beganAt: number; readonly endsAt: number } | null = null;

  constructor(parts: HandlerParts, item: LoadedCursor) {
    this.term = parts.term;
    this.deps = parts.term.deps;
    this.cursors = parts.cursors;
    this.pool = parts.pool;
    this.handler = parts.pool.handler;
    this.item = item;
    this.#parts = parts;
    this.#generation = item.generation;
    this.#tenant = tenantOf(parts.cursors.queue.pattern, item.log);
  }

  /** How many records its job should get. A single one may still fit when memory is short. */
  get jobSize(): number {
    return hasMemory(this.#parts, this.#tenant, "large") ? this.pool.jobSize : 1;
  }

  /** The time until which the shard may sleep, or 0 if it must stay awake. */
  get dueAt(): number {
    const calls = this.#calls;
    return calls !== null && this.deps.now() - calls.beganAt >= SHORT_CALL_MS ? calls.endsAt : 0;
  }

  resultContext({ control, incarnation }: HandlerSource): ResultContext {
    const { host } = this.deps;
    return { handler: this.handler, control, incarnation, now: host.now(), random: () => host.random() };
  }

  /** Like `apply`, unless a replay or the log's end has moved the cursor since the turn began. */
  *finish(rule: (latest: Cursor) => JobEffects | null): Coroutine<void> {
    yield* this.apply((latest) => (this.item.generation === this.#generation ? rule(latest) : null));
  }

  /**
   * Applies a rule to the latest cursor, and usually waits for the commit. Otherwise a partitioned leader
   * would run the handler through the whole backlog, and the real leader would repeat all those side effects.
   * The rule may be called twice.
   */
  *apply(rule: (latest: Cursor) => JobEffects | null): Coroutine<void> {
    const { item, cursors } = this;
    const effects = rule(item.cursor);
    if (effects === null) return;
    item.unsavedRecords += effects.cursor.position - item.cursor.position;
    if (this.#mayStoreLater(effects)) {
      cursors.set(item, effects.cursor);
      return;
    }
    const hasResults = effects.results.length > 0;
    // Suppose that a call arrives just after another. Waiting for this commit would cost it a third round
    // trip. Its result comes later in the Raft log, so it can't commit without the state that it is based on.
    const mayGoOn = hasResults && this.#hasCaughtUp(effects, this.tailAtStart);
    const holdsUpLog = () => hasWork(effects.cursor, item.tail) || cursors.expectsCall(item.log);
    const bulkKeys = bulkKeysOf(effects);
    const step = {
      item,
      decide: () => rule(item.cursor),
      hasResults,
      bulkKeys,
      holdsUpLog,
      at: this.deps.now(),
    };
    this.#hold(weightOf(effects));
    this.#parts.finished.add(step);
    while (this.#parts.finished.has(step)) yield;
    if (!mayGoOn) yield* this.committed(item.savedAt);
  }

  /**
   * Whether the log's next job needs a record after `tail`, whose commit proves that this node still led. A
   * changed count of lost calls must be committed first, because the next job may crash this node.
   */
  #hasCaughtUp({ cursor }: JobEffects, tail: number): boolean {
    return cursor.position >= tail && cursor.lostCalls === this.item.cursor.lostCalls;
  }

  /** A log that has caught up, or has only failed, needs no write of its own. */
  #mayStoreLater(effects: JobEffects): boolean {
    const { cursor: before, unsavedRecords } = this.item;
    const { position, lostCalls } = effects.cursor;
    if (!isOnlyCursor(effects) || isLarge(effects.cursor) || lostCalls !== before.lostCalls) return false;
    const areFew = unsavedRecords <= this.handler.maxBatchSize * UNSAVED_SHARE;
    return (areFew && this.#hasCaughtUp(effects, this.item.tail)) || position === before.position;
  }

  *committed(index: number): Coroutine<void> {
    while (this.deps.indexes.committed < index) yield;
  }

  /**
   * Waits until this leader has committed an entry since it last slept. Suppose that it is partitioned while
   * asleep, and its successor handles an hour of records. Then its alarm fires for a retry. Without this
   * check, it would pass that old record to the handler again, long after the newer ones.
   */
  *#confirmed(): Coroutine<void> {
    const { indexes, confirm } = this.deps;
    while (indexes.committed <= indexes.sleptAt) {
      confirm();
      yield;
    }
  }

  /**
   * Gives a job to a runner, unless an earlier call may have been lost without being counted.
   *
   * A runner may share its isolate with the leader. A record that exhausts the memory then restarts both, and
   * nobody is left to count the lost call, so the record would crash them forever. That is why a new leader
   * counts one lost call for each of the first logs in which it finds work.
   */
  *run(job: Job): Coroutine<JobResult> {
    if (this.#parts.inDoubt.delete(job.log)) return { kind: "lost" };
    if (this.deps.indexes.committed <= this.deps.indexes.sleptAt) {
      yield* this.#confirmed();
      return { kind: "declined" };
    }
    const bytes = bytesOf(job);
    if (!hasMemory(this.#parts, this.#tenant, bytes > SMALL_JOB_BYTES ? "large" : "small")) {
      this.item.wasTooLarge = true;
      this.pool.skip(job);
      return { kind: "declined" };
    }
    this.#hold(bytes);
    const results: JobResult[] = [];
    const holders: Holders = this.item.workClass === "retries" ? [this.#tenant, FAILING] : this.#tenant;
    this.pool.submit(job, holders, (result) => results.push(result));
    yield* this.until(() => results.length > 0, invocationMs(this.handler));
    const result = results[0] ?? { kind: "lost" };
    while (result.kind === "handled" && !this.term.store.versions.record(result.version)) yield;
    return result;
  }

  /**
   * Charges the log's tenant for the state that its runs have copied. One small append can cause seconds of
   * that. Beyond its quota the turn waits in line with the tenant's requests, so neither starves the other.
   * It keeps its memory meanwhile, which limits how many of the tenant's logs can run before they pay.
   */
  *pay(copiedBytes: number): Coroutine<void> {
    const { limiter } = this.deps;
    const ms = copiedBytes * costMs.byteOfState;
    const tenant = ms > costMs.request ? limiter.ownerOf(this.item.log) : "";
    if (tenant === "") return;
    if (!limiter.mustWait(tenant)) return limiter.charge(tenant, ms);
    let isPaid = false;
    limiter.wait(tenant, () => {
      limiter.charge(tenant, ms);
      isPaid = true;
      this.term.resume();
    });
    while (!isPaid) yield;
  }

  #hold(bytes: number): void {
    this.#heldBytes += bytes;
    this.term.memory.take(holdersOf(this.handler, this.#tenant), bytes);
  }

  /** Call this once, when the turn has ended or is dropped. */
  release(): void {
    this.term.memory.giveBack(holdersOf(this.handler, this.#tenant), this.#heldBytes);
  }

  /** Waits for calls that end within `timeoutMs`, and that then resume the term. */
  *until(isDone: () => boolean, timeoutMs: number): Coroutine<void> {
    this.#calls = { beganAt: this.deps.now(), endsAt: this.deps.host.now() + timeoutMs };
    while (!isDone()) yield;
    this.#calls = null;
  }
}
