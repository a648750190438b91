/**
 * Work that a node does without being asked. To add a task, implement the hooks that it needs and list it in
 * `../task-list.ts`. Hooks also run on followers and on sleeping nodes, so a task has to check `role` and
 * `sleepState` itself. It changes logs through `NodeDeps.propose`.
 */
export interface BackgroundTask {
  /**
   * Called on every alarm. A leader also calls it with `isLast` just before its shard falls asleep. The task
   * may propose entries here.
   */
  tick?(isLast: boolean): void;
  /** Called in each cycle, before a leader decides whether its shard sleeps. */
  beforeReplication?(): void;
  /** Called after each cycle, once its answers have been sent. The task must not propose entries here. */
  afterCycle?(): void;
  /** Whether the shard must stay awake. */
  readonly isBusy?: boolean;
  /**
   * When the task next needs a tick, on Raft's clock. A node that has just woken up defers its alarm, so the
   * tick may then be one heartbeat late, or be lost in a crash.
   */
  readonly tickAt?: number | null;
  /** Like `tickAt`, but on the wall clock and never deferred. Setting the alarm immediately costs a write. */
  readonly alarmAt?: number | null;
  /**
   * Called when a leader falls asleep. Returns hints, which are JSON values that the task would otherwise
   * have to rebuild by reading many rows. They are stored with the sleep state, so they cost no extra write
   * and are valid exactly as long as that state is. The next instance gets all tasks' hints in one object, so
   * each key must be unique and optional. It also needs a reader in `../sleep-hints.ts`.
   */
  sleep?(): object;
}
