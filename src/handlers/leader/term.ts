import type { Declaration } from "../rules/invocation.ts";
import type { HandlerDeps } from "./host.ts";
import { expireResults } from "./metadata/app-state.ts";
import { Cleanup } from "./metadata/cleanup.ts";
import { HandlerStore, type StoreHints } from "./metadata/store.ts";
import { BackupHold } from "./outputs/hold.ts";
import { OverdueTimers, type PostponedTimers } from "./outputs/overdue-timers.ts";
import { Relay } from "./outputs/relay.ts";
import { Timers } from "./outputs/timers.ts";
import { Calls } from "./requests/calls.ts";
import { Reporter } from "./requests/report.ts";
import type { TermContext } from "./term-context.ts";
import { Scheduler } from "./turns/scheduler.ts";
import { JobMemory } from "./turns/shares.ts";

/** What a leader stores with its sleep state, so that it can resume after the object is evicted. */
export interface TermHints {
  readonly store: StoreHints;
  readonly postponed: PostponedTimers;
  /** `wasCalling` says that a long RPC was in flight. If the object has restarted, its result is lost. */
  readonly declared: readonly (Pick<Declaration, "name" | "pattern" | "hasState"> & {
    wasCalling: boolean;
  })[];
}

/** Staying awake for this long writes about as many rows as storing one cursor. */
const SOON_MS = 1_000;
const SOON_MS_MAX = 120_000;

/** All that a leader does for handlers, for the length of its term. */
export class HandlerTerm implements TermContext {
  readonly deps: HandlerDeps;
  readonly store: HandlerStore;
  readonly relay = new Relay(this);
  readonly hold: BackupHold;
  readonly memory = new JobMemory();
  readonly #controller = new AbortController();
  readonly signal = this.#controller.signal;
  readonly reporter: Reporter;
  readonly cleanup: Cleanup;
  readonly calls: Calls;
  subrequestsLeft: number;
  /** Whether the code has changed since the last run. */
  hasNewCode: boolean;
  readonly #hints: TermHints["declared"];
  readonly #timers: Timers;
  readonly #overdue: OverdueTimers;
  readonly #schedulers = new Map<string, Scheduler>();
  /** The declarations that the schedulers are using. */
  #declared: readonly Declaration[];

  constructor(deps: HandlerDeps, hints?: TermHints) {
    this.deps = deps;
    this.store = new HandlerStore(deps, hints?.store);
    this.hold = new BackupHold(this.store);
    this.#overdue = new OverdueTimers(this.store, hints?.postponed);
    this.reporter = new Reporter(this.store, this.#overdue);
    this.cleanup = new Cleanup(this.store);
    this.calls = new Calls(this.store);
    this.#timers = new Timers(this, this.#overdue);
    this.subrequestsLeft = deps.options.pool.subrequestsMax;
    this.#hints = hints?.declared ?? [];
    this.#declared = [...deps.app.declarations];
    // A deployment during the sleep may have added or changed a handler, or interrupted an RPC.
    this.hasNewCode = this.#declared.some(({ name, pattern, hasState }) => {
      const known = this.#hints.find((one) => one.name === name);
      return known?.pattern !== pattern || known.hasState !== hasState || known.wasCalling;
    });
  }

  readonly resume = (): void => this.deps.wake();

  /** Sends the callers on, and aborts the runs. Those would otherwise go on beside the next leader's. */
  end(): void {
    this.calls.abandon();
    this.#controller.abort();
  }

  /** Picks up changed declarations. A development server reloads modules without restarting the node. */
  followReload(): void {
    const declared = this.deps.app.declarations;
    const known = this.#declared;
    if (declared.length === known.length && declared.every((one, at) => one === known[at])) return;
    this.#declared = [...declared];
    this.hasNewCode = true;
    for (const [name, scheduler] of this.#schedulers) {
      const handler = declared.find((one) => one.name === name);
      if (handler === undefined) {
        scheduler.stop();
        this.#schedulers.delete(name);
      } else if (handler !== scheduler.handler) scheduler.redeclare(handler);
    }
  }

  /** The schedulers that exist so far. */
  get #running(): readonly Scheduler[] {
    return [...this.#schedulers.values()];
  }

  /** The schedulers of all handlers that have a control. The leader must know its commit index. */
  schedulers(): readonly Scheduler[] {
    for (const handler of this.#declared) {
      const control = this.#schedulers.has(handler.name) ? null : this.store.livingControl(handler.name);
      if (control === null) continue;
      // A control from before this term means that an earlier leader ran this handler.
      const isInherited = control.version < this.deps.indexes.termStart;
      const wasCalling = this.#hints.find(({ name }) => name === handler.name)?.wasCalling;
      this.#schedulers.set(handler.name, new Scheduler(this, handler, wasCalling ?? isInherited));
    }
    return this.#running;
  }

  tick(): void {
    for (const scheduler of this.#running) scheduler.tick();
  }

  /** Does a bounded part of the work. Returns whether more can be done immediately. */
  run(isAwaited: boolean): boolean {
    this.hasNewCode = false;
    const isDeleting = this.#halfDeleted.some(({ name }) => this.cleanup.deleteSome(name) === false);
    for (const handler of this.#declared) this.store.register(handler);
    const running = this.schedulers().filter((scheduler) => scheduler.run(isAwaited));
    const hasTimers = this.#timers.run();
    this.cleanup.removeMoved();
    expireResults(this.store);
    // This comes last, because one handler can free the memory that another waits for.
    return isDeleting || hasTimers || running.some(({ hasMore }) => hasMore);
  }

  /** The handlers that came back before their deletion was complete. */
  get #halfDeleted(): readonly Declaration[] {
    return this.#declared.filter(({ name }) => this.store.control(name)?.value.isDeleted);
  }

  /** Uncommitted outputs count as work, because another handler may receive them once they commit. */
  get isWorking(): boolean {
    const { indexes, host } = this.deps;
    if (this.store.progressIndex > indexes.committed || this.#timers.dueAt <= host.now()) return true;
    return this.#declared.some(({ name }) => this.#schedulers.get(name)?.isWorking ?? true);
  }

  get hasOpenRpcs(): boolean {
    return this.#running.some(({ hasOpenRpcs }) => hasOpenRpcs);
  }

  /** When work is due, in ms since the epoch. */
  get dueAt(): number {
    if (this.cleanup.hasMoved || this.#halfDeleted.length > 0) return 0;
    return Math.min(this.#timers.dueAt, ...this.#running.map(({ dueAt }) => dueAt));
  }

  /**
   * Whether work is due so soon that a sleep is not worth its writes. Suppose that 2,000 logs fail together.
   * Their retries come in waves, and a sleep between two waves would store 2,000 cursors each time.
   */
  get isBusy(): boolean {
    const waitMs = this.dueAt - this.deps.host.now();
    if (waitMs < SOON_MS || waitMs >= SOON_MS_MAX) return waitMs < SOON_MS;
    return waitMs < SOON_MS * this.#running.reduce((sum, { cursors }) => sum + cursors.unsavedAttempts, 0);
  }

  /** Stores what is only in memory, because a sleeping leader may be evicted. */
  prepareSleep(): void {
    for (const { cursors } of this.#running) {
      cursors.prepareSleep();
      if (cursors.changedAt !== null) this.store.save(cursors);
    }
  }

  sleep(): TermHints {
    const declared = this.#running.map(
      ({ handler: { name, pattern, hasState }, hasOpenRpcs: wasCalling }) => {
        return { name, pattern, hasState, wasCalling };
      },
    );
    return { store: this.store.sleep(this.#timers.hint), postponed: this.#overdue.hints, declared };
  }
}
