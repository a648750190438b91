import type { Clock } from "../isolate/time.ts";
import { fakeDateOffsetMs } from "../isolate/timers.ts";
import type { Term } from "../raft/types.ts";
import type { NodeDeps } from "./host.ts";
import type { LeaderContact } from "./leader-contact.ts";
import type { BackgroundTask } from "./tasks/task.ts";
import type { Timeouts } from "./timeouts.ts";

type Deps = Pick<NodeDeps, "host" | "raft" | "options" | "now"> & {
  readonly contact: LeaderContact;
  readonly timeouts: Timeouts;
  /** Does the work of an alarm. */
  readonly tick: () => void;
};

/** Writes are slow if they take more than this share of `pingMs`. By default, that is 250 ms. */
const SLOW_WRITE_SHARE = 0.5;

/**
 * For how many election timeouts a node without a leader keeps campaigning: after its last leader or the last
 * new term, and after it has started or was needed.
 */
const campaignTimeouts = { afterLeader: 30, afterNeed: 4 };

/** After that, it pauses for this many election timeouts between its campaigns. */
const PAUSE_TIMEOUTS = 60;

/** Schedules the node's single alarm for the earliest time at which Raft or a background task needs it. */
export class AlarmScheduler {
  /** Whether the shard would have fallen asleep in the last cycle if no background task had been busy. */
  isKeptAwake = false;
  readonly #deps: Deps;
  readonly #clock: Clock;
  readonly #tasks: readonly BackgroundTask[];
  #wasAsleep: boolean;
  /** The last index of the log when the node was last asleep. */
  #sleepIndex: number;
  /** Cancels the timer that stands in for the alarm. Null unless the alarm is being deferred. */
  #cancelTimer: (() => void) | null = null;
  /** Cancels the timer of `#withTimerIfSlow`. */
  #cancelHeartbeat = (): void => {};
  /** A campaign that is due after this time, on Raft's clock, is put off. */
  #campaignsUntil = 0;
  #term: Term;

  constructor(deps: Deps, clock: Clock, tasks: readonly BackgroundTask[]) {
    this.#deps = deps;
    this.#clock = clock;
    this.#tasks = tasks;
    this.#sleepIndex = deps.raft.state.lastIndex;
    this.#wasAsleep = deps.raft.state.sleepState !== null;
    this.#term = deps.raft.state.currentTerm;
    this.needed();
  }

  /** Records that somebody waits for this node. If it has no leader, it campaigns at the usual rate. */
  needed(): void {
    this.#campaignFor(campaignTimeouts.afterNeed);
  }

  /**
   * Called after each cycle, and whenever the alarm may have been lost. `isAlarm` is true if it just fired.
   */
  arm(isAlarm = false): void {
    this.#armForTicks(isAlarm);
    // These are usually later. If they came first, each alarm that fires would be set twice.
    for (const { alarmAt = null } of this.#tasks) if (alarmAt !== null) this.#deps.host.wakeAt(alarmAt);
  }

  #armForTicks(isAlarm: boolean): void {
    const { host, raft, options, now } = this.#deps;
    this.#cancelHeartbeat();
    if (this.#defer()) {
      // Suppose that a record is acknowledged, and a deployment restarts all nodes before the layer has
      // run. The timers are gone, and if no further request arrives, only an alarm will get that record
      // handled.
      const mayHaveWork = isAlarm || raft.state.lastIndex > this.#sleepIndex;
      if (host.layer.isActive && mayHaveWork) host.wakeAt(host.now() + options.electionTimeoutMs);
      return;
    }
    const { role } = raft.state;
    // A leader without peers sends no heartbeats, so Raft's only deadline is the time to fall asleep. While a
    // task keeps the leader awake, that time lies in the past, and the alarm would fire in a tight loop.
    const isOverdue = this.isKeptAwake && role.name === "leader" && role.peers.size === 0;
    const dueAt = isOverdue ? now() + options.heartbeatMs : raft.wakeAt();
    if (dueAt !== null) this.#tickAt(this.#withTimerIfSlow(this.#withBackoff(dueAt)));
    for (const { tickAt = null } of this.#tasks) if (tickAt !== null) this.#tickAt(tickAt);
  }

  /**
   * Lets a timer drive the ticks of a leader whose writes are slow, and returns the time for its alarm.
   *
   * Setting an alarm is a write. Suppose that writes take a second, and each heartbeat sets an alarm. The
   * disk would never be free, so every entry, message and answer would first wait for an alarm's write. A
   * later alarm remains, in case the object restarts or its clock lags (decision 87).
   */
  #withTimerIfSlow(dueAt: number): number {
    const { host, raft, options, timeouts, tick, now } = this.#deps;
    const { role, sleepState, electionTimeoutMs } = raft.state;
    if (role.name !== "leader" || sleepState !== null) return dueAt;
    if (timeouts.writeMs <= SLOW_WRITE_SHARE * options.pingMs) return dueAt;
    this.#cancelHeartbeat = host.after(Math.max(0, dueAt - now()), tick);
    return dueAt + electionTimeoutMs / 2;
  }

  /** Sets the alarm for a time on Raft's clock. */
  #tickAt(time: number): void {
    this.#deps.host.wakeAt(this.#clock.toWall(time) + fakeDateOffsetMs());
  }

  /**
   * Suppose that a majority is gone for hours, or for good, and the application has moved on. The survivor's
   * campaigns would cost a request every second, which is most of the free plan. So it backs off. A request,
   * or a member that comes back and asks for votes, still starts an election at once.
   *
   * A member that lacks committed entries always backs off, because it can't win. Otherwise each probe that
   * reaches an absent member would start another minute of campaigns.
   *
   * The pause does not grow, because the object is evicted during it and would have to store its length.
   */
  #withBackoff(dueAt: number): number {
    const { raft, options, contact } = this.#deps;
    const { leader, currentTerm } = raft.state;
    if (leader !== null || currentTerm !== this.#term) this.#campaignFor(campaignTimeouts.afterLeader);
    this.#term = currentTerm;
    const isPutOff = contact.isBehind || (leader === null && dueAt > this.#campaignsUntil);
    return isPutOff ? dueAt + PAUSE_TIMEOUTS * options.electionTimeoutMs : dueAt;
  }

  #campaignFor(timeouts: number): void {
    const { options, now } = this.#deps;
    this.#campaignsUntil = Math.max(this.#campaignsUntil, now() + timeouts * options.electionTimeoutMs);
  }

  /**
   * Defers the alarm of a node that has just woken up, and returns whether the alarm is being deferred.
   *
   * Setting an alarm is billed as a write, and firing it as a request. Most nodes go back to sleep after a
   * moment, so an in-memory timer covers the first heartbeat interval. If the object restarts and loses the
   * timer, the next event sets the alarm. That is no worse than a sleeping shard whose leader dies, which
   * also waits for the next event.
   */
  #defer(): boolean {
    const { host, raft, options } = this.#deps;
    const isAsleep = raft.state.sleepState !== null;
    if (isAsleep) {
      this.#sleepIndex = raft.state.lastIndex;
      this.#cancelTimer?.();
      this.#cancelTimer = null;
    } else if (this.#wasAsleep) this.#cancelTimer = host.after(options.heartbeatMs, this.endDeferral);
    this.#wasAsleep = isAsleep;
    return this.#cancelTimer !== null;
  }

  /**
   * Sets the alarm if it is being deferred. Suppose that a leader wakes up to a long task, and gets no other
   * event. The task's timers hold the clock back, so the timer for the first heartbeat would be far too late.
   */
  readonly endDeferral = (): void => {
    if (this.#cancelTimer === null) return;
    this.#cancelTimer();
    this.#cancelTimer = null;
    this.arm();
  };
}
