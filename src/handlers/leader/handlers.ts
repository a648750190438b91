/**
 * The background task that runs a shard's handlers (decision 36). The leader has a `HandlerTerm` for each
 * of its terms. This file creates it, and decides when the shard may sleep and when it must wake.
 *
 * - `cursors/` knows where a handler is in each log, and which logs have work.
 * - `turns/` gives their records to runners, and commits what comes back.
 * - `outputs/` appends what was emitted: here, in another shard, or later.
 * - `requests/` answers callers and operators.
 * - `stored/` reads and writes the keys for all of them.
 *
 * Invariant: while work is left, every node has an alarm for it. Suppose that a retry is due in an hour, the
 * shard falls asleep, and its leader is lost. No client may ever send another request. So the leader
 * replicates the due time before it sleeps, and the followers check on it when that time has passed.
 */

import { isInForce } from "../../log/metadata.ts";
import type { Refusal } from "../../log/outcome.ts";
import type { Command } from "../../log/types.ts";
import type { FailureDetector } from "../../node/failure-detector.ts";
import type { NewEntry, ProposeResult } from "../../node/propose.ts";
import type { BackgroundTask } from "../../node/tasks/task.ts";
import type { EraseAnswer, EraseRequest } from "../../protocol/transport/erasure.ts";
import type { SleepState } from "../../raft/types.ts";
import { isCallTo } from "../rules/app-state.ts";
import { handlerKeys } from "../rules/keys.ts";
import type { Delay } from "../rules/state.ts";
import type {
  HandlerAnswer,
  HandlerRequest,
  IdleAnswer,
  SetStateAnswer,
  SetStateRequest,
  ShardHandlerStatus,
} from "../wire/requests.ts";
import { proposeWithHandlers } from "./cursors/lifecycle.ts";
import type { RetentionHints } from "./cursors/retention.ts";
import { proposeListing } from "./cursors/unprocessed.ts";
import type { HandlerDeps } from "./metadata/metadata.ts";
import type { HandlerStore } from "./metadata/store.ts";
import type { Calls } from "./requests/calls.ts";
import { operate } from "./requests/operations.ts";
import { setState } from "./requests/states.ts";
import { HandlerTerm, type TermHints } from "./term.ts";

/**
 * How often a sleeping leader needs an event while it waits for a runner. The platform may evict an object
 * after 70 seconds without one, and the call's result would then be lost. The call's timer rules out
 * hibernation, and the runner needs nothing, because the leader's request to it stays open.
 */
const KEEP_ALIVE_MS = 30_000;

interface Hints {
  readonly handlers?: TermHints;
  readonly heldBack?: RetentionHints;
}

export class Handlers implements BackgroundTask {
  readonly #deps: HandlerDeps;
  readonly #detector: FailureDetector;
  #term: HandlerTerm | null = null;
  /** Caches the stored due time for the current sleep. */
  #due: { readonly sleep: SleepState; readonly delay: Delay | null } | null = null;
  #isContinuing = false;
  readonly #idleWaits = new Set<(answer: IdleAnswer | null) => void>();

  constructor(deps: HandlerDeps, detector: FailureDetector, hints: Hints) {
    const propose = (proposal: NewEntry): ProposeResult => {
      const { store } = this;
      return store?.handlers.length ? proposeListing(store, proposal, deps.propose) : deps.propose(proposal);
    };
    this.#deps = { ...deps, propose };
    this.#detector = detector;
    if (deps.raft.state.role.name !== "leader") return;
    this.#term = new HandlerTerm(this.#deps, hints.handlers);
    this.#term.store.retention.hints = hints.heldBack ?? [];
  }

  get #declared() {
    return this.#deps.host.handlers.declarations;
  }

  /** The state of the current term, created on first use. Null unless this node is the leader. */
  get #current(): HandlerTerm | null {
    const { role, currentTerm } = this.#deps.raft.state;
    const before = this.#term;
    if (role.name !== "leader") this.#term = null;
    else if (this.#term?.number !== currentTerm) this.#term = new HandlerTerm(this.#deps);
    else this.#term.followReload();
    if (before !== this.#term) before?.calls.abandon();
    return this.#term;
  }

  /** The store for operators' requests. Null unless this node is the leader. */
  get store(): HandlerStore | null {
    return this.#current?.store ?? null;
  }

  /** The callers that wait for results. Null unless this node is the leader. */
  get calls(): Calls | null {
    return this.#current?.calls ?? null;
  }

  /** See `operate`, `setState` and `Erasures`. Returns null unless this node is the leader. */
  operate(
    request: HandlerRequest | SetStateRequest | EraseRequest,
  ): HandlerAnswer | SetStateAnswer | EraseAnswer | null {
    const term = this.#current;
    if (term === null) return null;
    if (request.kind === "set-state") return setState(term.store, request);
    return request.kind === "erase"
      ? term.erasures.serve(request)
      : operate(term.store, term.cleanup, request);
  }

  /** Why handlers forbid a command that the rules of logs have accepted, or null if they don't. */
  refusalOf(command: Command): Refusal | null {
    const { store } = this;
    if (store === null) return null;
    if (command.kind === "trim") return store.retention.refusalOfTrim(command);
    if (command.kind !== "append") return null;
    // If the old name came back, it would apply a stored call, and the caller could never get its result.
    for (const { name } of this.#declared) {
      const why = store.whyNotAdmitted(name);
      if (why !== null && isCallTo(name, command.records)) return { reason: "handler-blocked", why };
    }
    return store.retention.refusalOfAppend(command.name, command.sender ? "handler" : "client");
  }

  /** See `Versions.record`. Without handlers, no version is stored. */
  recordVersion(version: number | undefined): boolean {
    return (
      version === undefined || this.#declared.length === 0 || this.store?.versions.record(version) === true
    );
  }

  /** Each entry that does not come from a handler passes through here: see `cursors/lifecycle.ts`. */
  propose(proposal: NewEntry): ProposeResult {
    const store = "state" in proposal.entry ? this.store : null;
    store?.onChange(proposal.name);
    return store === null ? this.#deps.propose(proposal) : proposeWithHandlers(store, proposal);
  }

  /** Whether this leader has applied all entries that it has not proposed itself, since it last slept. */
  get #knowsCommits(): boolean {
    const { raft, storage } = this.#deps;
    const { role } = raft.state;
    const applied = storage.readableIndex ?? 0;
    return role.name === "leader" && applied >= Math.max(role.termStart, this.#term?.sleptAt ?? 0);
  }

  /**
   * Like requests, handlers wait while a checkpoint makes room. A burst of timers would otherwise pile up
   * entries that can't be applied, and no request would get in until it is over.
   *
   * A leader that has diverged can commit nothing. But it could still give a wrong record to a handler that
   * pays, or send a wrong output to another shard.
   */
  get #mayWork(): boolean {
    const { storage, divergence } = this.#deps;
    return this.#knowsCommits && !storage.store.lacksMemory && !divergence.hasDiverged;
  }

  /**
   * Releases the retries that are due. They start from an alarm, which begins a new chain of calls, so they
   * don't run into the platform's limit on its depth (see `turns/object-calls.ts`).
   */
  tick(isLast: boolean): void {
    const { raft, host, options } = this.#deps;
    const term = this.#current;
    if (term === null) {
      // The leader should have woken the shard by now. If it does not answer the ping, this node campaigns.
      if (this.#isOverdue) this.#detector.ping();
      return;
    }
    // The last tick before a sleep is not an alarm, so it brings no new allowance of subrequests.
    if (!isLast) term.subrequestsLeft = options.pool.subrequestsMax;
    if (this.#declared.length === 0) return;
    term.tick();
    term.mustWake ||= raft.state.sleepState === null && term.dueAt <= host.now();
  }

  beforeReplication(): void {
    if (this.#declared.length === 0) return;
    const term = this.#current;
    if (term === null || !this.#mayWork || !this.#wakeIfNeeded(term)) return;
    const { raft, now } = this.#deps;
    if (term.run(this.#idleWaits.size > 0)) this.#continueSoon();
    if (!raft.maySleep(now()) || term.isBusy) return;
    term.prepareSleep();
    this.#storeDue(term);
  }

  /**
   * Wakes the shard if handlers have work, and returns whether it is awake. Unlike a client's request, this
   * does not mark the leader as busy, so it can go back to sleep as soon as the work is done.
   */
  #wakeIfNeeded(term: HandlerTerm): boolean {
    const { raft, now, write, options } = this.#deps;
    const { role, sleepState } = raft.state;
    if (role.name !== "leader") return false;
    if (sleepState !== null || role.sleepRound !== null) {
      if (!term.mustWake && !this.#isOverdue) return false;
      raft.wake(now());
      write();
    }
    // Each request to the node comes with a new allowance of subrequests.
    if (term.workedAt !== role.workedAt) term.subrequestsLeft = options.pool.subrequestsMax;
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
    if (this.#term !== null) this.calls?.settle();
    if (this.#idleWaits.size === 0) return;
    const term = this.#current;
    if (term?.isWorking) return;
    const answer = term?.reporter.idleness(term.schedulers()) ?? null;
    if (answer?.state !== "busy") for (const done of this.#idleWaits) done(answer);
  }

  #continueSoon(): void {
    if (this.#isContinuing) return;
    this.#isContinuing = true;
    this.#deps.host.after(0, () => {
      this.#isContinuing = false;
      this.#deps.enter(() => {});
    });
  }

  get isBusy(): boolean {
    const term = this.#declared.length > 0 ? this.#current : null;
    return term !== null && (!this.#mayWork || term.isBusy);
  }

  /** Replicates the due time just before the shard sleeps, so that the followers can set their alarms. */
  #storeDue({ store, dueAt: until }: HandlerTerm): void {
    const now = this.#deps.host.now();
    const stored = store.get(handlerKeys.due());
    const isUpToDate = stored ? stored.until === until && isInForce(stored, now) : until === Infinity;
    if (isUpToDate) return;
    if (until === Infinity) store.delete(handlerKeys.due());
    else store.put(handlerKeys.due(), { until, ms: until - now });
  }

  /**
   * How long this node may keep sleeping, or null if it is awake or there is no work. A follower waits one
   * election timeout longer, which gives the leader time to wake the shard first.
   */
  get #sleepDelay(): Delay | null {
    const { raft, storage, splits, options } = this.#deps;
    const { sleepState: sleep, role } = raft.state;
    if (sleep === null || this.#declared.length === 0) return null;
    if (this.#due?.sleep !== sleep)
      this.#due = { sleep, delay: handlerKeys.due().get(storage.latest)?.value ?? null };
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
    const until = this.#sleepDelay?.until ?? null;
    return this.#current?.isCalling ? Math.min(until ?? Infinity, host.now() + KEEP_ALIVE_MS) : until;
  }

  /** Only a leader without peers needs extra ticks. Any other already has them for its heartbeats. */
  get tickAt(): number | null {
    const { raft, now, options } = this.#deps;
    const { role, sleepState } = raft.state;
    if (role.name !== "leader" || role.peers.size > 0 || sleepState !== null) return null;
    const hasWork = this.#declared.length > 0 && (this.#current?.dueAt ?? Infinity) < Infinity;
    return hasWork ? now() + options.heartbeatMs : null;
  }

  sleep(): Hints {
    const term = this.#current;
    if (term === null) return {};
    const heldBack = term.store.retention.hints;
    return this.#declared.length === 0 ? { heldBack } : { heldBack, handlers: term.sleep() };
  }

  /**
   * Reports on the handlers without writing or waking another node. Returns null unless this node is the
   * leader and knows the commit index.
   */
  status(): readonly ShardHandlerStatus[] | null {
    const term = this.#current;
    return term !== null && this.#knowsCommits ? term.reporter.report(term.schedulers()) : null;
  }
}
