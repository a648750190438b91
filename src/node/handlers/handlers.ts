/**
 * The background task that runs a shard's handlers (decision 36). The leader has one `Scheduler` for each
 * handler. This file creates them for each term, and decides when the shard may sleep and when it must wake.
 *
 * Invariant: while work is left, every node has an alarm for it. Suppose that a retry is due in an hour, the
 * shard falls asleep, and its leader is lost. No client may ever send another request. So the leader
 * replicates the due time before it sleeps, and the followers check on it when that time has passed.
 */
import type { Declaration } from "../../core/handlers/invocation.ts";
import { type Delay, decodeValue, keys } from "../../core/handlers/state.ts";
import { HANDLERS_LOG } from "../../core/log/limits.ts";
import { isInForce } from "../../core/log/metadata.ts";
import type { SleepState } from "../../core/raft/types.ts";
import type { HandlerStatus, IdleAnswer } from "../../protocol/transport/handlers.ts";
import type { FailureDetector } from "../failure-detector.ts";
import type { BackgroundTask } from "../tasks/task.ts";
import { Reporter } from "./report.ts";
import { Scheduler, type SchedulerHints } from "./scheduler.ts";
import { type HandlerDeps, HandlerStore } from "./store.ts";
import type { TermContext } from "./turn-context.ts";

/**
 * The most subrequests that handlers may use for each request or alarm of the node. The free plan allows
 * 1,000, and Raft needs some of them.
 */
const CALLS_MAX = 200;

/** Work that is due within this time keeps the shard awake. */
const SOON_MS = 1_000;

interface Hints {
  readonly schedulers?: readonly (readonly [handler: string, SchedulerHints])[];
  readonly letters?: readonly (readonly [handler: string, open: number])[];
}

/** What a leader keeps for the length of its term. */
interface TermState extends TermContext {
  readonly number: number;
  readonly hints: ReadonlyMap<string, SchedulerHints>;
  readonly schedulers: Map<string, Scheduler>;
  readonly reporter: Reporter;
  /** The declarations that the schedulers are using. */
  declared: readonly Declaration[];
  /** Whether there is work that the stored due time does not cover, so a sleeping shard must wake now. */
  mustWake: boolean;
  /** When the last request arrived, on Raft's clock. */
  workedAt: number;
}

export class Handlers implements BackgroundTask {
  readonly #deps: HandlerDeps;
  readonly #detector: FailureDetector;
  #term: TermState | null = null;
  /** Caches the stored due time for the current sleep. */
  #due: { readonly sleep: SleepState; readonly delay: Delay | null } | null = null;
  #isContinuing = false;
  readonly #idleWaits = new Set<(answer: IdleAnswer | null) => void>();

  constructor(deps: HandlerDeps, detector: FailureDetector, hints: Hints) {
    this.#deps = deps;
    this.#detector = detector;
    if (deps.raft.state.role.name === "leader") this.#term = this.#begin(hints);
  }

  get #declared() {
    return this.#deps.host.handlers.declarations;
  }

  /** The state of the current term, created on first use. Null unless this node is the leader. */
  get #current(): TermState | null {
    const { role, currentTerm } = this.#deps.raft.state;
    if (role.name !== "leader") this.#term = null;
    else if (this.#term?.number !== currentTerm) this.#term = this.#begin({});
    else this.#followReload(this.#term);
    return this.#term;
  }

  /** Picks up changed declarations. A development server reloads modules without restarting the node. */
  #followReload(term: TermState): void {
    const declared = this.#declared;
    const isUnchanged =
      declared.length === term.declared.length && declared.every((one, at) => one === term.declared[at]);
    if (isUnchanged) return;
    term.declared = [...declared];
    term.mustWake = true;
    for (const [name, scheduler] of term.schedulers) {
      const handler = declared.find((one) => one.name === name);
      if (handler === undefined) term.schedulers.delete(name);
      else if (handler !== scheduler.handler) scheduler.redeclare(handler);
    }
  }

  #begin({ schedulers, letters }: Hints): TermState {
    const deps = this.#deps;
    const { currentTerm, sleepState, lastIndex } = deps.raft.state;
    const store = new HandlerStore(deps, letters);
    const hints = new Map(schedulers);
    const term: TermState = {
      deps,
      store,
      hints,
      number: currentTerm,
      schedulers: new Map(),
      reporter: new Reporter(deps, store),
      declared: [...this.#declared],
      progressIndex: lastIndex,
      callsLeft: CALLS_MAX,
      sleptAt: sleepState?.index ?? 0,
      workedAt: 0,
      // A deployment during the sleep may have added a handler, changed a pattern or interrupted a call.
      mustWake: this.#declared.some(({ name, pattern }) => {
        const known = hints.get(name);
        return known?.pattern !== pattern || known.wasCalling;
      }),
      resume: () =>
        deps.enter(() => {
          term.mustWake = true;
        }),
    };
    return term;
  }

  /** The store for operators' requests. Null unless this node is the leader. */
  get store(): HandlerStore | null {
    return this.#current?.store ?? null;
  }

  /** A new leader only knows the commit index once it has committed an entry of its own term. */
  get #knowsCommits(): boolean {
    const { role, commitIndex } = this.#deps.raft.state;
    return role.name === "leader" && commitIndex >= role.termStart;
  }

  #schedulers(term: TermState): readonly Scheduler[] {
    for (const handler of this.#declared) {
      const control = term.schedulers.has(handler.name) ? null : term.store.control(handler.name);
      if (control === null) continue;
      term.schedulers.set(handler.name, new Scheduler(term, handler, control, term.hints.get(handler.name)));
    }
    return [...term.schedulers.values()];
  }

  /**
   * Releases the retries that are due. They start from an alarm, which begins a new chain of calls, so they
   * don't run into the platform's limit on its depth (see `object-calls.ts`).
   */
  tick(isLast: boolean): void {
    const { raft, host } = this.#deps;
    const { role, sleepState } = raft.state;
    const term = this.#current;
    if (term === null) {
      // The leader should have woken the shard by now. If it does not answer the ping, this node campaigns.
      if (this.#isOverdue) this.#detector.ping();
      return;
    }
    // The last tick before a sleep is not an alarm, so it brings no new allowance of subrequests.
    if (!isLast) term.callsLeft = CALLS_MAX;
    const isAwake = sleepState === null && role.name === "leader" && role.sleepRound === null;
    for (const scheduler of term.schedulers.values()) {
      scheduler.queue.releaseDue(host.now());
      term.mustWake ||= sleepState === null && scheduler.queue.hasNext;
      if (isAwake) scheduler.storeCheckpoint();
    }
  }

  beforeReplication(): void {
    if (this.#declared.length === 0) return;
    const term = this.#current;
    if (term === null || !this.#knowsCommits || !this.#wakeIfNeeded(term)) return;
    const { raft, now } = this.#deps;
    for (const handler of this.#declared) term.store.register(handler);
    for (const scheduler of this.#schedulers(term)) if (scheduler.run()) this.#continueSoon();
    if (raft.maySleep(now()) && !this.isBusy) this.#storeDue(term);
  }

  /**
   * Wakes the shard if handlers have work, and returns whether it is awake. Unlike a client's request, this
   * does not mark the leader as busy, so it can go back to sleep as soon as the work is done.
   */
  #wakeIfNeeded(term: TermState): boolean {
    const { raft, now, write } = this.#deps;
    const { role, sleepState } = raft.state;
    if (role.name !== "leader") return false;
    if (sleepState !== null || role.sleepRound !== null) {
      if (!term.mustWake && !this.#isOverdue) return false;
      raft.wake(now());
      write();
    }
    // Each request to the node comes with a new allowance of subrequests.
    if (term.workedAt !== role.workedAt) term.callsLeft = CALLS_MAX;
    term.workedAt = role.workedAt;
    term.mustWake = false;
    return true;
  }

  /**
   * Calls `done` after each cycle that leaves the handlers idle or failed, or with null if this node is no
   * longer the leader. The caller must unsubscribe with the returned function.
   */
  whenIdle(done: (answer: IdleAnswer | null) => void): () => void {
    this.#idleWaits.add(done);
    return () => this.#idleWaits.delete(done);
  }

  afterCycle(): void {
    if (this.#idleWaits.size === 0) return;
    const term = this.#current;
    if (term !== null && this.#isWorking(term)) return;
    const answer = term?.reporter.idleness(this.#schedulers(term), term.progressIndex) ?? null;
    if (answer?.state !== "busy") for (const done of this.#idleWaits) done(answer);
  }

  /** Uncommitted outputs count as work, because another handler may receive them once they commit. */
  #isWorking({ progressIndex, declared, schedulers }: TermState): boolean {
    if (progressIndex > this.#deps.raft.state.commitIndex) return true;
    return declared.some(({ name }) => schedulers.get(name)?.isWorking ?? true);
  }

  #continueSoon(): void {
    if (this.#isContinuing) return;
    this.#isContinuing = true;
    this.#deps.host.after(0, () => {
      this.#isContinuing = false;
      this.#deps.enter(() => {});
    });
  }

  get #dueAt(): number {
    return Math.min(...Array.from(this.#current?.schedulers.values() ?? [], ({ dueAt }) => dueAt));
  }

  get isBusy(): boolean {
    return this.#dueAt < this.#deps.host.now() + SOON_MS;
  }

  /** Replicates the due time just before the shard sleeps, so that the followers can set their alarms. */
  #storeDue({ store }: TermState): void {
    const now = this.#deps.host.now();
    const until = this.#dueAt;
    const stored = store.read<Delay>(keys.due)?.value;
    const isUpToDate = stored ? stored.until === until && isInForce(stored, now) : until === Infinity;
    if (!isUpToDate) store.write(keys.due, until === Infinity ? null : { until, ms: until - now });
  }

  /**
   * How long this node may keep sleeping, or null if it is awake or there is no work. A follower waits one
   * election timeout longer, which gives the leader time to wake the shard first.
   */
  get #sleepDelay(): Delay | null {
    const { raft, storage, splits, options } = this.#deps;
    const { sleepState: sleep, role } = raft.state;
    if (sleep === null || this.#declared.length === 0) return null;
    if (this.#due?.sleep !== sleep) {
      const view = storage.view(sleep.index);
      const log = view.incarnation(HANDLERS_LOG);
      const entry = log && view.metadata(log.id, keys.due);
      this.#due = { sleep, delay: entry && decodeValue<Delay>(entry.value) };
    }
    // A shard that was just split off starts asleep, but its logs may have work. So it is due immediately.
    const delay = splits.uncleared === null ? this.#due.delay : { until: 0, ms: 0 };
    const graceMs = role.name === "leader" ? 0 : options.electionTimeoutMs;
    // `ms` has to grow too, or `isInForce` would blame the longer wait on a wrong clock and end it early.
    // The second `graceMs` allows for a follower whose clock is behind that of the leader, which set `until`.
    return delay && { until: delay.until + graceMs, ms: delay.ms + 2 * graceMs };
  }

  get #isOverdue(): boolean {
    const delay = this.#sleepDelay;
    return delay !== null && !isInForce(delay, this.#deps.host.now());
  }

  get alarmAt(): number | null {
    const { host, raft, options } = this.#deps;
    if (raft.state.sleepState === null || this.#declared.length === 0) return null;
    if (this.#current?.mustWake) return host.now();
    // Don't fire immediately. A follower with a wrong clock finds the work overdue every time it falls
    // asleep.
    if (this.#isOverdue) return host.now() + 5 * options.electionTimeoutMs;
    return this.#sleepDelay?.until ?? null;
  }

  /** Only a leader without peers needs extra ticks. Any other already has them for its heartbeats. */
  get tickAt(): number | null {
    const { raft, now, options } = this.#deps;
    const { role, sleepState } = raft.state;
    if (role.name !== "leader" || role.peers.size > 0 || sleepState !== null) return null;
    const schedulers = [...(this.#current?.schedulers.values() ?? [])];
    return schedulers.some(({ queue }) => queue.size > 0) ? now() + options.heartbeatMs : null;
  }

  sleep(): Hints {
    const term = this.#current;
    if (term === null || this.#declared.length === 0) return {};
    term.sleptAt = this.#deps.raft.state.lastIndex;
    return {
      schedulers: Array.from(term.schedulers, ([name, scheduler]) => [name, scheduler.sleep()]),
      letters: this.#declared.map(({ name }) => [name, term.store.openLetters(name)]),
    };
  }

  /**
   * Reports on the handlers without writing or waking another node. Returns null unless this node is the
   * leader and knows the commit index.
   */
  status(): readonly HandlerStatus[] | null {
    const term = this.#current;
    return term !== null && this.#knowsCommits ? term.reporter.report(this.#schedulers(term)) : null;
  }
}
