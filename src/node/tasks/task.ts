/**
 * Work that a node does without a request. A task has only the members that it needs, and a line in
 * `task-list.ts`. It runs at followers and in a sleep too, so it checks `role` and `sleepState` itself. It
 * changes logs with `NodeDeps.propose`.
 */
export interface BackgroundTask {
  /**
   * Called at each alarm, and at a leader once more before its shard sleeps (`isLast`). It may propose
   * entries.
   */
  tick?(isLast: boolean): void;
  /** Called in each cycle, before a leader decides whether its shard sleeps. */
  beforeReplication?(): void;
  /** Called after each cycle, when its answers have left. It must not propose entries. */
  afterCycle?(): void;
  /** Whether the shard must stay awake. */
  readonly isBusy?: boolean;
  /**
   * When the task needs a tick, on the clock of consensus. Just after a wake, the tick may be a heartbeat
   * late, or get lost in a crash.
   */
  readonly tickAt?: number | null;
  /** As `tickAt`, but in ms since the epoch, and the alarm is set at once, which costs a write. */
  readonly alarmAt?: number | null;
  /**
   * Called as a leader falls asleep. Returns hints: JSON that the task could only learn again by reading many
   * rows. They are stored with the sleep state, so they cost no write, and are valid exactly as long as that
   * state is. The next instance gets the hints of all tasks in one object, so each key must be unique and
   * optional.
   */
  sleep?(): object;
}
