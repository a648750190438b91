import type { Clock } from "../protocol/transport/time.ts";
import type { NodeDeps } from "./host.ts";
import type { BackgroundTask } from "./tasks/task.ts";

/** Makes sure that a node's alarm fires when consensus or a background task next needs it. */
export class AlarmScheduler {
  /** Whether only background tasks kept the shard awake in the last cycle. */
  isKeptAwake = false;
  readonly #deps: NodeDeps;
  readonly #clock: Clock;
  readonly #tasks: readonly BackgroundTask[];
  #wasAsleep: boolean;
  /** Null: no timer stands in for the alarm. */
  #cancelTimer: (() => void) | null = null;

  constructor(deps: NodeDeps, clock: Clock, tasks: readonly BackgroundTask[]) {
    this.#deps = deps;
    this.#clock = clock;
    this.#tasks = tasks;
    this.#wasAsleep = deps.raft.state.sleepState !== null;
  }

  /** Called after each cycle, and whenever the alarm may have been lost. */
  arm(): void {
    const { host, raft, options, now } = this.#deps;
    for (const { alarmAt = null } of this.#tasks) if (alarmAt !== null) host.wakeAt(alarmAt);
    if (this.#defer()) return;
    const { role } = raft.state;
    // A leader without peers is due when it may sleep. While its work keeps it awake, that time stays in the past.
    const isOverdue = this.isKeptAwake && role.name === "leader" && role.peers.size === 0;
    const dueAt = isOverdue ? now() + options.heartbeatMs : raft.wakeAt();
    if (dueAt !== null) host.wakeAt(this.#clock.toWall(dueAt));
    for (const { tickAt = null } of this.#tasks) if (tickAt !== null) host.wakeAt(this.#clock.toWall(tickAt));
  }

  /**
   * Defers the alarm of a node that has just woken, and returns whether it is deferred. Most nodes sleep again after a moment.
   * An alarm costs a write, and a request when it fires, so at first a timer replaces it. If the timer is lost with the object's
   * memory, the next event sets the alarm. A sleeping shard whose leader dies also waits for the next event.
   */
  #defer(): boolean {
    const { host, raft, options } = this.#deps;
    const isAsleep = raft.state.sleepState !== null;
    if (isAsleep) {
      this.#cancelTimer?.();
      this.#cancelTimer = null;
    } else if (this.#wasAsleep) this.#cancelTimer = host.after(options.heartbeatMs, this.#endDeferral);
    this.#wasAsleep = isAsleep;
    return this.#cancelTimer !== null;
  }

  readonly #endDeferral = (): void => {
    this.#cancelTimer = null;
    this.arm();
  };
}
