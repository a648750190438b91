// Runs a member's background tasks (`../task-list.ts`) within its cycles. They decide with Raft whether the
// shard may sleep, and when the next alarm is due.

import type { AlarmScheduler } from "../alarm-scheduler.ts";
import type { NodeDeps } from "../host.ts";
import type { LeaderContact } from "../leader-contact.ts";
import type { WaitingReaders } from "../requests/waiting.ts";
import type { Splitter } from "../splits/splitter.ts";
import type { StorageLimit } from "../tasks/storage-limit.ts";
import type { BackgroundTask } from "../tasks/task.ts";

interface Deps extends Pick<NodeDeps, "host" | "raft" | "counters"> {
  readonly tasks: readonly BackgroundTask[];
  readonly splitter: Splitter;
  readonly storageLimit: StorageLimit;
  readonly contact: LeaderContact;
  readonly readers: WaitingReaders;
  readonly alarm: AlarmScheduler;
}

export class Background {
  readonly #deps: Deps;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** Does the periodic work of an alarm. */
  tick(): void {
    const { storageLimit, tasks, splitter } = this.#deps;
    storageLimit.alarm();
    for (const task of tasks) task.tick?.(false);
    splitter.review(true);
  }

  /** The logs that move are unavailable during a part of a split, so its next step waits for no alarm. */
  advanceSplit(): void {
    this.#deps.splitter.review(false);
  }

  /** Gives the tasks their turn. `maySleep` is Raft's view. Returns whether the shard still may. */
  beforeReplication(maySleep: boolean): boolean {
    const { tasks, alarm } = this.#deps;
    if (maySleep) for (const task of tasks) task.tick?.(true);
    for (const task of tasks) task.beforeReplication?.();
    alarm.isKeptAwake = maySleep && tasks.some((task) => task.isBusy);
    return maySleep && !alarm.isKeptAwake;
  }

  /** The alarm comes last, because all the others may move the time for which they need it. */
  afterCycle(isAlarm: boolean): void {
    const { readers, tasks, alarm } = this.#deps;
    this.#recordRaftState();
    readers.review();
    for (const task of tasks) task.afterCycle?.();
    alarm.arm(isAlarm);
  }

  /** Each of these reads only Raft's state and changes only its own, so their order does not matter. */
  #recordRaftState(): void {
    const { host, raft, counters, contact } = this.#deps;
    counters.watchLeader(raft.state);
    host.history.afterCycle(raft, host.now());
    contact.afterCycle();
  }
}
