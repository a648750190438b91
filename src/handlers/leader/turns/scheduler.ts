/**
 * Runs one handler over the logs of a shard, for one term. `Discovery` finds the logs with work, `WorkQueue`
 * picks the next one, a turn (`turn.ts`) gives its records to the `RunnerPool`, and `commit.ts` stores the
 * results.
 *
 * All of this is in memory, and the next leader rebuilds it from what `Cursors` has stored. Each cycle does a
 * bounded amount of work, so a backlog does not hold up Raft.
 */

import { PARKED } from "../../rules/due.ts";
import type { Declaration } from "../../rules/invocation.ts";
import { cursorDelay } from "../../rules/plan.ts";
import type { Cursors } from "../cursors/cursors.ts";
import { Discovery } from "../cursors/discovery.ts";
import { isLargeCursor, type LoadedCursor } from "../cursors/loaded-cursor.ts";
import { Pacer } from "../pacer.ts";
import type { TermContext } from "../term-context.ts";
import { commitFinishedSteps, type FinishedStep } from "./commit.ts";
import { RunnerPool } from "./pool.ts";
import { takeTurn } from "./turn.ts";
import { type Coroutine, type HandlerParts, jobClaimOf, TurnContext } from "./turn-context.ts";
import type { TurnEnd } from "./work-queue.ts";

/** The most turns that begin in one cycle. Only calls begin while this many steps wait for a transaction. */
const TURNS_MAX = 128;

/** The most transactions in flight. Further steps wait and share one, which saves rows but delays callers. */
const TRANSACTIONS_MAX = 4;
const CALL_TRANSACTIONS_MAX = 8;

/** A transaction with this many `FinishedStep.bulkKeys` takes no more, and the next ones are paced. */
const BULK_KEYS_MAX = 200;

/** How long a change without effects may wait for a transaction, so that more can share it. */
const LINGER_MS = 500;

/** A cursor that waits longer than this leaves memory. The default retries come a little sooner. */
const LONG_WAIT_MS = 120_000;

/** How many logs a new leader suspects. A record that keeps crashing it is soon among the first ones. */
const IN_DOUBT_MAX = 256;

export class Scheduler implements HandlerParts {
  readonly term: TermContext;
  readonly cursors: Cursors;
  readonly pool: RunnerPool;
  readonly finished = new Set<FinishedStep>();
  readonly inDoubt = new Set<string>();
  readonly hungTenants = new Set<string>();
  discovery: Discovery;
  readonly #turns = new Map<TurnContext, Coroutine<TurnEnd>>();
  /** The version of the control that was last applied. */
  #controlVersion: number | null = null;
  readonly #pacer: Pacer;
  /** The last entries of the transactions in flight. */
  #inFlight: readonly number[] = [];
  /** The logs that have had a turn, until discovery has caught up with the RPCs that may have been lost. */
  #suspected: Set<string> | null;
  /** Whether an alarm has found cursors that are due, and some are still to be loaded. */
  #isLoadingDue = true;
  /** Why the handler was blocked at the last run, if it was. */
  #blockedBy: string | null = null;

  /** `mayHaveLostRpcs` says that an earlier leader, or an earlier instance of this one, had open RPCs. */
  constructor(term: TermContext, handler: Declaration, mayHaveLostRpcs: boolean) {
    this.term = term;
    this.#pacer = new Pacer(term);
    this.cursors = term.store.cursorsOf(handler.name);
    this.pool = new RunnerPool(term, handler);
    this.discovery = new Discovery(this.cursors, handler.pattern);
    this.#suspected = mayHaveLostRpcs ? new Set() : null;
  }

  get handler(): Declaration {
    return this.pool.handler;
  }

  /** Switches to the declaration from a reloaded module. Turns in flight finish with the old one. */
  redeclare(handler: Declaration): void {
    this.pool.redeclare(handler);
    this.discovery = new Discovery(this.cursors, handler.pattern);
    this.#controlVersion = null;
  }

  /** Drops the turns in flight, because a reloaded module no longer has the handler. */
  stop(): void {
    for (const turn of this.#turns.keys()) {
      turn.release();
      this.cursors.queue.end(turn.item.log, "again", turn.item.workClass);
    }
  }

  get #control() {
    return this.term.store.controlOf(this.handler.name);
  }

  get #isBlocked(): boolean {
    return this.term.store.whyBlocked(this.handler.name) !== null;
  }

  get hasOpenRpcs(): boolean {
    return this.#turns.size > 0;
  }

  /** Whether anything is in flight or not stored, or can begin without a delay. */
  get isWorking(): boolean {
    return this.hasOpenRpcs || this.dueAt === 0 || (this.cursors.changedAt !== null && !this.#isBlocked);
  }

  /** The time until which the shard may sleep: 0 if it must stay awake, and Infinity if there is no work. */
  get dueAt(): number {
    if (this.#isBlocked) return Infinity;
    if (this.cursors.fillsTransaction || this.discovery.isWaiting) return 0;
    if (this.discovery.hasNext || this.#firstAdmitted(!this.pool.isFull) !== null) return 0;
    let first = Math.min(this.cursors.queue.dueAt, this.discovery.dueAt);
    for (const { dueAt } of this.#turns.keys()) first = Math.min(first, dueAt);
    return first < PARKED.until ? first : Infinity;
  }

  /**
   * The first ready log whose tenant has room. A new outbox needs no runner. It must not wait for other logs'
   * jobs, which may take minutes.
   */
  #firstAdmitted(hasRunner: boolean, onlyCalls = false): string | null {
    const { pool, cursors } = this;
    return cursors.queue.next({
      admitsClass: (workClass) => {
        if (onlyCalls && workClass !== "calls" && workClass !== "large") return false;
        return workClass === "outputs" || hasRunner;
      },
      admitsLog: (log, { workClass, tenant }) => {
        if (onlyCalls && !this.term.store.hasCallers(log)) return false;
        if (workClass === "outputs") return true;
        const item = cursors.loaded.get(log);
        const claim = jobClaimOf(this, tenant, item);
        const mayBeSmall = workClass !== "large" && !item?.wasTooLarge;
        return pool.hasShare(claim) && this.term.memory.budgetFor(claim, mayBeSmall) !== null;
      },
    });
  }

  /** The log whose turn may begin now, if any. */
  get #nextLog(): string | null {
    if (this.cursors.fillsTransaction || this.term.subrequestsLeft <= 0) return null;
    const isCrowded = this.finished.size >= TURNS_MAX;
    // A call's step will overtake the others, so it only waits for other calls.
    if (isCrowded && [...this.finished].filter(({ hasResults }) => hasResults).length >= TURNS_MAX)
      return null;
    return this.#firstAdmitted(this.pool.hasRoom, isCrowded);
  }

  /** Whether `run` could do more immediately. */
  get hasMore(): boolean {
    const hasDue = this.#isLoadingDue && this.discovery.dueAt === 0;
    return this.discovery.hasNext || hasDue || this.#nextLog !== null;
  }

  /** Releases the retries that are due. */
  tick(): void {
    this.cursors.queue.releaseDue(this.term.deps.host.now());
    this.#isLoadingDue = true;
  }

  /**
   * Does a bounded part of the work, and returns whether the handler may begin turns. With `isAwaited`, it
   * stores each change at once.
   */
  run(isAwaited: boolean): boolean {
    this.#logBlock();
    if (this.#isBlocked) return false;
    for (const [turn, coroutine] of this.#turns) this.#resume(turn, coroutine);
    const hasControl = this.#followControl() && this.discovery.adoptPattern();
    if (hasControl) this.#beginTurns();
    this.pool.flush();
    this.#save(isAwaited);
    return hasControl;
  }

  /** A developer who renames a handler looks at the terminal, and would only see that nothing runs. */
  #logBlock(): void {
    const { name } = this.handler;
    const why = this.term.store.whyBlocked(name);
    if (why !== null && why !== this.#blockedBy) console.error(`The handler ${name} is blocked. ${why}`);
    this.#blockedBy = why;
  }

  #beginTurns(): void {
    const { cursors, discovery } = this;
    discovery.step();
    this.#isLoadingDue &&= discovery.dueAt === 0;
    if (this.#isLoadingDue) discovery.loadDue();
    for (let begun = 0; begun < TURNS_MAX; ) {
      const log = this.#nextLog;
      if (log === null) break;
      // During a pause, a log simply stays in the list of unprocessed logs, which costs no write.
      if (this.#control.isPaused && cursors.unprocessed.has(log)) cursors.queue.remove(log);
      else {
        this.#begin(log);
        begun += 1;
      }
    }
    if (discovery.awaitsTurns && this.pool.hasRoom && this.#firstAdmitted(true) === null)
      discovery.scanAhead();
    if (this.#suspected === null) return;
    const isEmpty = this.#firstAdmitted(true) === null;
    const hasCaughtUp = !discovery.hasNext && !this.#isLoadingDue && isEmpty;
    if (hasCaughtUp || this.#suspected.size === IN_DOUBT_MAX) this.#suspected = null;
  }

  #begin(log: string): void {
    const source = this.term.store.source(this.handler.name, log);
    const item = this.cursors.load(log, source);
    if (!this.cursors.fits(item)) {
      this.cursors.unload(item);
      return;
    }
    this.cursors.queue.begin(log);
    this.discovery.began(item);
    const suspected = this.#suspected;
    const isSuspect = suspected !== null && suspected.size < IN_DOUBT_MAX && !suspected.has(log);
    if (isSuspect) this.inDoubt.add(log);
    const turn = new TurnContext(this, item);
    this.#resume(turn, takeTurn(turn, source));
    if (isSuspect && !this.inDoubt.delete(log)) suspected.add(log);
  }

  #resume(turn: TurnContext, coroutine: Coroutine<TurnEnd>): void {
    const { done, value: end } = coroutine.next();
    if (done) {
      this.#turns.delete(turn);
      turn.release();
      this.#end(turn.item, end);
    } else this.#turns.set(turn, coroutine);
  }

  #end(item: LoadedCursor, end: TurnEnd): void {
    const { cursors } = this;
    cursors.queue.end(item.log, end, item.workClass);
    const state = cursors.queue.stateOf(item.log);
    if (state === null) cursors.release(item);
    else if (!cursors.fits(item)) cursors.unload(item);
    else if (state === "waiting" && end === cursorDelay(item.cursor, this.#control)) {
      if (end.ms > LONG_WAIT_MS || cursors.isCrowded || isLargeCursor(item.cursor)) cursors.unload(item);
    }
  }

  #save(isAwaited: boolean): void {
    const { indexes } = this.term.deps;
    this.#inFlight = this.#inFlight.filter((index) => index > indexes.committed);
    // Waiting steps hold memory. Once a newcomer would find none, a pause delays it more than a write does.
    const keysMax =
      this.#pacer.mustWait() && this.term.memory.main.admits(jobClaimOf(this, "")) ? 0 : BULK_KEYS_MAX;
    const steps = [...this.finished].filter(({ bulkKeys }) => bulkKeys === 0 || keysMax > 0);
    if (!this.#mustSave(steps, isAwaited)) return;
    const inFlightMax = steps.some(({ hasResults }) => hasResults) ? CALL_TRANSACTIONS_MAX : TRANSACTIONS_MAX;
    if (this.#inFlight.length >= inFlightMax) return;
    if (!commitFinishedSteps(this.term.store, this.cursors, this.finished, keysMax)) return;
    this.#inFlight = [...this.#inFlight, indexes.last];
    const taken = steps.filter((step) => !this.finished.has(step));
    if (taken.reduce((sum, { bulkKeys }) => sum + bulkKeys, 0) >= BULK_KEYS_MAX) this.#pacer.proposed();
  }

  /** Changes wait for a cycle that writes anyway, unless that would hold up a caller or a backlog. */
  #mustSave(steps: readonly FinishedStep[], isAwaited: boolean): boolean {
    const { sharedCycles, now } = this.term.deps;
    const { changedAt, fillsTransaction, queue } = this.cursors;
    const readyAt = Math.min(steps[0]?.at ?? Infinity, (changedAt ?? Infinity) + LINGER_MS);
    if (isAwaited || fillsTransaction) return readyAt < Infinity;
    if (now() < readyAt) return false;
    if (queue.hasReady || steps.some(({ hasResults }) => hasResults)) return true;
    return !sharedCycles.shouldWait(readyAt) || steps.some(({ holdsUpLog }) => holdsUpLog());
  }

  /**
   * Applies changes to the handler's control, and returns false while it is uncommitted. The control holds
   * the secret for the ids of records. If a handler ran with a secret that an election then undid, the next
   * leader would choose another, and the same record would arrive with a different idempotency key.
   */
  #followControl(): boolean {
    const { cursors, term } = this;
    const control = term.store.control(this.handler.name);
    if (control === null || control.version > term.deps.indexes.committed) return false;
    const { hasState, pattern } = control.value;
    if (hasState !== this.handler.hasState || pattern !== this.handler.pattern) return false;
    if (control.version === this.#controlVersion) return true;
    this.#controlVersion = control.version;
    this.#isLoadingDue = true;
    for (const item of cursors.loaded.values()) cursors.wake(item);
    for (const log of cursors.unprocessed.keys()) cursors.queue.add(log, "backlog");
    return true;
  }
}
