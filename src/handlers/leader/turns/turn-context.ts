/**
 * A turn is one round of a handler's work on one log. This file lets it wait for a write, a commit, or an RPC
 * to another object.
 *
 * A node runs in synchronous cycles, so a turn is a generator instead of an async function. As with `await`,
 * anything may change across a `yield`, except for the term: a deposed leader drops its turns.
 */

import { costMs } from "../../../isolate/rate-limiter.ts";
import {
  type Declaration,
  invocationTimeoutMs,
  type Job,
  type JobProgress,
  type JobResult,
} from "../../rules/invocation.ts";
import { tenantOf } from "../../rules/pattern.ts";
import { hasWork } from "../../rules/plan.ts";
import type { HandlerSource } from "../../rules/position.ts";
import { changesOnlyCursor, type JobEffects, type ResultContext } from "../../rules/results.ts";
import type { Cursor } from "../../rules/state.ts";
import type { Cursors } from "../cursors/cursors.ts";
import { isLargeCursor, type LoadedCursor } from "../cursors/loaded-cursor.ts";
import type { HandlerDeps } from "../host.ts";
import type { TermContext } from "../term-context.ts";
import { countBulkKeys, effectsWeight, type FinishedStep } from "./commit.ts";
import { jobBytes, type RunnerPool } from "./pool.ts";
import { type JobClaim, type MemoryBudget, SMALL_JOB_BYTES } from "./shares.ts";

/** Work that spans several cycles. The scheduler resumes it once in each cycle. */
export type Coroutine<T> = Generator<void, T, void>;

/** What the turns of one handler share. */
export interface HandlerParts {
  readonly term: TermContext;
  readonly cursors: Cursors;
  readonly pool: RunnerPool;
  /** The steps that wait for the next transaction. */
  readonly finished: Set<FinishedStep>;
  /** The logs in which an earlier leader may have lost an RPC without counting it: see `run`. */
  readonly inDoubt: Set<string>;
  /** The tenants whose last job has hung, oldest first. */
  readonly hungTenants: Set<string>;
}

/** An RPC keeps its shard awake for this long. If it takes longer, the shard may sleep while it waits. */
const SHORT_RPC_MS = 2_000;

/** The share of `maxBatchSize` that a log may have handled without a write. A crash repeats these records. */
const UNSAVED_SHARE = 0.1;

/** A job has hung if it times out, or fails after this long. A function may have a timeout of its own. */
const HUNG_MS = 3_000;

/**
 * Says whose quota a log's next job is charged to. The log alone would not tell whether it may hang, because
 * a tenant can bring ever new logs. Nor would the tenant, which may have a healthy log beside the one that
 * hangs.
 */
export function jobClaimOf(
  { pool, hungTenants }: HandlerParts,
  tenant: string,
  item?: LoadedCursor,
): JobClaim {
  return { handler: pool.handler.name, tenant, mayHang: item?.hasHung || hungTenants.has(tenant) };
}

/** What the steps of one turn share. */
export class TurnContext {
  readonly term: TermContext;
  readonly deps: HandlerDeps;
  readonly cursors: Cursors;
  readonly pool: RunnerPool;
  readonly handler: Declaration;
  readonly item: LoadedCursor;
  /** The log's committed end when the turn began. `item.tail` moves on while a job runs. */
  tailAtStart = 0;
  readonly #parts: HandlerParts;
  readonly #generation: number;
  readonly #claim: JobClaim;
  /** The budget that pays for its job and its effects, and how much they hold. */
  #budget: MemoryBudget;
  readonly #heldBytes = { job: 0, effects: 0 };
  /** The RPCs in flight. `beganAt` is on Raft's clock, and `endsAt` is in ms since the epoch. */
  #rpcs: { readonly beganAt: number; readonly endsAt: number } | null = null;

  constructor(parts: HandlerParts, item: LoadedCursor) {
    this.term = parts.term;
    this.deps = parts.term.deps;
    this.cursors = parts.cursors;
    this.pool = parts.pool;
    this.handler = parts.pool.handler;
    this.item = item;
    this.#parts = parts;
    this.#generation = item.generation;
    this.#claim = jobClaimOf(parts, tenantOf(parts.cursors.queue.pattern, item.log), item);
    this.#budget = parts.term.memory.main;
  }

  /** How many records its job should get. A single one may still fit when memory is short. */
  get jobSize(): number {
    return this.term.memory.main.admits(this.#claim) ? this.pool.jobSize : 1;
  }

  /** The time until which the shard may sleep, or 0 if it must stay awake. */
  get dueAt(): number {
    const rpcs = this.#rpcs;
    return rpcs !== null && this.deps.now() - rpcs.beganAt >= SHORT_RPC_MS ? rpcs.endsAt : 0;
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
    const bulkKeys = countBulkKeys(effects);
    const step = {
      item,
      decide: () => rule(item.cursor),
      hasResults,
      bulkKeys,
      holdsUpLog,
      at: this.deps.now(),
    };
    this.#hold(effectsWeight(effects), "effects");
    this.#parts.finished.add(step);
    while (this.#parts.finished.has(step)) yield;
    if (!mayGoOn) yield* this.committed(item.savedAt);
  }

  /**
   * Whether the log's next job needs a record after `tail`, whose commit proves that this node still led. A
   * changed count of lost RPCs must be committed first, because the next job may crash this node.
   */
  #hasCaughtUp({ cursor }: JobEffects, tail: number): boolean {
    return cursor.position >= tail && cursor.lostCalls === this.item.cursor.lostCalls;
  }

  /** A log that has caught up, or has only failed, needs no write of its own. */
  #mayStoreLater(effects: JobEffects): boolean {
    const { cursor: before, unsavedRecords } = this.item;
    const { position, lostCalls } = effects.cursor;
    if (!changesOnlyCursor(effects) || isLargeCursor(effects.cursor) || lostCalls !== before.lostCalls)
      return false;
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
   * Gives a job to a runner, unless an earlier RPC may have been lost without being counted.
   *
   * A runner may share its isolate with the leader. A record that exhausts the memory then restarts both, and
   * nobody is left to count the lost RPC, so the record would crash them forever. That is why a new leader
   * counts one lost RPC for each of the first logs in which it finds work.
   */
  *run(job: Job): Coroutine<JobResult> {
    if (this.#parts.inDoubt.delete(job.log)) return { kind: "lost" };
    if (this.deps.indexes.committed <= this.deps.indexes.sleptAt) {
      yield* this.#confirmed();
      return { kind: "declined" };
    }
    const bytes = jobBytes(job);
    const budget = this.term.memory.budgetFor(this.#claim, bytes <= SMALL_JOB_BYTES);
    if (budget === null) {
      this.item.wasTooLarge = true;
      this.pool.skip(job);
      return { kind: "declined" };
    }
    this.#budget = budget;
    this.#hold(bytes, "job");

    const results: JobResult[] = [];
    const beganAt = this.deps.now();
    this.pool.submit(job, this.#claim, (result) => results.push(result));
    yield* this.until(() => results.length > 0, invocationTimeoutMs(this.handler));
    const result = results[0] ?? { kind: "lost" };

    this.#noteHanging(result, this.deps.now() - beganAt);
    if (result.kind === "handled") this.#chargeOutputs(result);
    while (result.kind === "handled" && !this.term.store.versions.record(result.version)) yield;
    return result;
  }

  #noteHanging(result: JobResult, ms: number): void {
    if (result.kind === "declined" || result.kind === "unavailable") return;
    const hasFailed = result.kind === "lost" || result.failure !== null || result.skipped.length > 0;
    this.item.hasHung = hasFailed && ms >= Math.min(HUNG_MS, this.handler.timeoutMs);

    const { hungTenants } = this.#parts;
    hungTenants.delete(this.#claim.tenant);
    if (!this.item.hasHung) return;
    hungTenants.add(this.#claim.tenant);
    const [oldest = ""] = hungTenants;
    if (hungTenants.size > this.deps.options.discovery.queuedMax) hungTenants.delete(oldest);
  }

  /**
   * Charges each emitted record to the log's tenant as one append. Batches would not do. Suppose that each
   * timer sets two more for the same time. Each round would be one batch, twice as large as the last.
   */
  #chargeOutputs({ outputs, timers }: JobProgress): void {
    const batches = [...outputs, ...timers.map(({ output }) => output)];
    const records = batches.reduce((sum, { count }) => sum + count, 0);
    if (records > 0) this.deps.quotas.charge(this.item.log, records);
  }

  /**
   * Charges the log's tenant for the JSON that its runs have copied. One small append can cause seconds of
   * that. Beyond its quota the turn waits in line with the tenant's requests, so neither starves the other.
   * It keeps its memory meanwhile, which limits how many of the tenant's logs can run before they pay.
   */
  *pay(copiedBytes: number): Coroutine<void> {
    const { limiter } = this.deps;
    const ms = copiedBytes * costMs.byteOfState;
    const tenant = ms > costMs.request ? limiter.ownerOf(this.item.log) : "";
    if (tenant === "") return;
    if (!limiter.mustWait({ tenant })) return limiter.charge({ tenant }, ms);
    let isPaid = false;
    limiter.wait({ tenant }, () => {
      limiter.charge({ tenant }, ms);
      isPaid = true;
      this.term.resume();
    });
    while (!isPaid) yield;
  }

  #hold(bytes: number, of: "job" | "effects"): void {
    this.#heldBytes[of] += bytes;
    this.#budget.add(this.#claim, bytes, of);
  }

  /** Call this once, when the turn has ended or is dropped. */
  release(): void {
    this.#budget.add(this.#claim, -this.#heldBytes.job, "job");
    this.#budget.add(this.#claim, -this.#heldBytes.effects, "effects");
  }

  /** Waits for RPCs that end within `timeoutMs`, and that then resume the term. */
  *until(isDone: () => boolean, timeoutMs: number): Coroutine<void> {
    this.#rpcs = { beganAt: this.deps.now(), endsAt: this.deps.host.now() + timeoutMs };
    while (!isDone()) yield;
    this.#rpcs = null;
  }
}
