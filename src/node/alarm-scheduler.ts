import type { Clock } from "../protocol/transport/time.ts";
import type { NodeDeps } from "./host.ts";
import type { BackgroundTask } from "./tasks/task.ts";

type Deps = Pick<NodeDeps, "host" | "raft" | "options" | "now">;

/** Makes sure that a node's alarm fires when consensus or a background task next needs it. */
export class AlarmScheduler {
  /** Whether only background tasks kept the shard awake in the last cycle. */
  isKeptAwake = false;
  readonly #deps: Deps;
  readonly #clock: Clock;
  readonly #tasks: readonly BackgroundTask[];
  #wasAsleep: boolean;
  /** The end of the log in the last sleep. */
  #sleptAt: number;
  /** Null: no timer stands in for the alarm. */
  #cancelTimer: (() => void) | null = null;

  constructor(deps: Deps, clock: Clock, tasks: readonly BackgroundTask[]) {
    this.#deps = deps;
    this.#clock = clock;
    this.#tasks = tasks;
    this.#sleptAt = deps.raft.state.lastIndex;
    this.#wasAsleep = deps.raft.state.sleepState !== null;
  }

  /** Called after each cycle, and whenever the alarm may have been lost. `isAlarm`: it has just fired. */
  arm(isAlarm = false): void {
    const { host, raft, options, now } = this.#deps;
    for (const { alarmAt = null } of this.#tasks) if (alarmAt !== null) host.wakeAt(alarmAt);
    if (this.#defer()) {
      // Suppose that a record is acknowledged, and a deployment restarts all nodes before its handler has
      // run. No request may ever follow, so a timer is not enough.
      if (host.handlers.declarations.length > 0 && (isAlarm || raft.state.lastIndex > this.#sleptAt))
        host.wakeAt(host.now() + options.electionTimeoutMs);
      return;
    }
    const { role } = raft.state;
    // A leader without peers is due when it may sleep. While its work keeps it awake, that time stays in the
    // past.
    const isOverdue = this.isKeptAwake && role.name === "leader" && role.peers.size === 0;
    const dueAt = isOverdue ? now() + options.heartbeatMs : raft.wakeAt();
    if (dueAt !== null) host.wakeAt(this.#clock.toWall(dueAt));
    for (const { tickAt = null } of this.#tasks) if (tickAt !== null) host.wakeAt(this.#clock.toWall(tickAt));
  }

  /**
   * Defers the alarm of a node that has just woken, and returns whether it is deferred. Most nodes sleep
   * again after a moment. An alarm costs a write, and a request when it fires, so at first a timer replaces
   * it. If the timer is lost with the object's memory, the next event sets the alarm. A sleeping shard whose
   * leader dies also waits for the next event.
   */
  #defer(): boolean {
    const { host, raft, options } = this.#deps;
    const isAsleep = raft.state.sleepState !== null;
    if (isAsleep) {
      this.#sleptAt = raft.state.lastIndex;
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
