/**
 * The background task that runs a shard's handlers (decision 36). The leader has a `Scheduler` for each of
 * them. This file ties those to terms and to the shard's sleep.
 *
 * Invariant: while work is left, each node has an alarm for it. So the work goes on without any request,
 * whichever minority is lost.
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
 * The most calls for handlers in one invocation of the node. The free plan allows 1,000, and Raft needs some.
 */
const CALLS_MAX = 200;

/** Work that is due sooner than this keeps the shard awake, ms. */
const SOON_MS = 1_000;

interface Hints {
  readonly schedulers?: readonly (readonly [handler: string, SchedulerHints])[];
  readonly letters?: readonly (readonly [handler: string, open: number])[];
}

/** What a leader keeps for the length of its term. */
interface Term extends TermContext {
  readonly number: number;
  readonly hints: ReadonlyMap<string, SchedulerHints>;
  readonly schedulers: Map<string, Scheduler>;
  readonly reporter: Reporter;
  /** The declarations that the schedulers follow. */
  declared: readonly Declaration[];
  /** Whether there is work that no alarm stands for. */
  mustWake: boolean;
  /** When the last request came, on the clock of consensus. */
  workedAt: number;
}

export class Handlers implements BackgroundTask {
  readonly #deps: HandlerDeps;
  readonly #detector: FailureDetector;
  #term: Term | null = null;
  /** The stored time at which work is due, read once in each sleep. */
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

  /** Null: this node does not lead. */
  get #current(): Term | null {
    const { role, currentTerm } = this.#deps.raft.state;
    if (role.name !== "leader") this.#term = null;
    else if (this.#term?.number !== currentTerm) this.#term = this.#begin({});
    else this.#followReload(this.#term);
    return this.#term;
  }

  /** A deployment restarts the node, but a development server reloads modules while the node runs. */
  #followReload(term: Term): void {
    const declared = this.#declared;
    if (declared.length === term.declared.length && declared.every((one, at) => one === term.declared[at]))
      return;
    term.declared = [...declared];
    term.mustWake = true;
    for (const [name, scheduler] of term.schedulers) {
      const handler = declared.find((one) => one.name === name);
      if (handler === undefined) term.schedulers.delete(name);
      else if (handler !== scheduler.handler) scheduler.redeclare(handler);
    }
  }

  #begin({ schedulers, letters }: Hints): Term {
    const deps = this.#deps;
    const { currentTerm, sleepState, lastIndex } = deps.raft.state;
    const store = new HandlerStore(deps, letters);
    const hints = new Map(schedulers);
    const term: Term = {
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
      // A deployment during the sleep may have brought a new handler, or ended a long call.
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

  /** For the requests of operators. Null: this node does not lead. */
  get store(): HandlerStore | null {
    return this.#current?.store ?? null;
  }

  /** A new leader knows what is committed only once an entry of its own term is. */
  get #knowsCommits(): boolean {
    const { role, commitIndex } = this.#deps.raft.state;
    return role.name === "leader" && commitIndex >= role.termStart;
  }

  #schedulers(term: Term): readonly Scheduler[] {
    for (const handler of this.#declared) {
      const control = term.schedulers.has(handler.name) ? null : term.store.control(handler.name);
      if (control === null) continue;
      term.schedulers.set(handler.name, new Scheduler(term, handler, control, term.hints.get(handler.name)));
    }
    return [...term.schedulers.values()];
  }

  /** Retries begin here, because an alarm starts a new chain of calls. */
  tick(isLast: boolean): void {
    const { raft, host } = this.#deps;
    const { role, sleepState } = raft.state;
    const term = this.#current;
    if (term === null) {
      // The leader should have woken the shard by now. If it fails the ping, this node campaigns.
      if (this.#isOverdue) this.#detector.ping();
      return;
    }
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

  /** Returns whether the shard is awake. Handlers alone don't make a leader busy, so it can sleep at once. */
  #wakeIfNeeded(term: Term): boolean {
    const { raft, now, write } = this.#deps;
    const { role, sleepState } = raft.state;
    if (role.name !== "leader") return false;
    if (sleepState !== null || role.sleepRound !== null) {
      if (!term.mustWake && !this.#isOverdue) return false;
      raft.wake(now());
      write();
    }
    // Each request is a new invocation, with subrequests of its own.
    if (term.workedAt !== role.workedAt) term.callsLeft = CALLS_MAX;
    term.workedAt = role.workedAt;
    term.mustWake = false;
    return true;
  }

  /**
   * Calls `done` after the first cycle that leaves the handlers idle or failed, or with null if this node
   * stops leading. Returns a function that ends the wait, which the caller must call.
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

  /** An output that is not committed yet may become the work of another handler. */
  #isWorking({ progressIndex, declared, schedulers }: Term): boolean {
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

  /** Tells the followers when work is due, by the last entry before the sleep. */
  #storeDue({ store }: Term): void {
    const now = this.#deps.host.now();
    const until = this.#dueAt;
    const stored = store.read<Delay>(keys.due)?.value;
    const isRight = stored ? stored.until === until && isInForce(stored, now) : until === Infinity;
    if (!isRight) store.write(keys.due, until === Infinity ? null : { until, ms: until - now });
  }

  /** How long this node may go on sleeping. Null: it is awake, or there is no work. */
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
    // A shard that was split off begins asleep, with whatever work its logs had.
    const delay = splits.uncleared === null ? this.#due.delay : { until: 0, ms: 0 };
    const graceMs = role.name === "leader" ? 0 : options.electionTimeoutMs;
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
    // A follower with a wrong clock finds the work overdue each time that it falls asleep.
    if (this.#isOverdue) return host.now() + 5 * options.electionTimeoutMs;
    return this.#sleepDelay?.until ?? null;
  }

  /** A leader with peers already has an alarm for its heartbeats. */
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

  /** Writes nothing, and wakes no other node. Null: this node does not lead, or is too new to know. */
  status(): readonly HandlerStatus[] | null {
    const term = this.#current;
    return term !== null && this.#knowsCommits ? term.reporter.report(this.#schedulers(term)) : null;
  }
}
