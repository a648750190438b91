/**
 * Decides which log a handler works on next, like the work queue of a Kubernetes controller. Ready logs are
 * in one of three lanes, which are served round-robin: fresh records, backlogs and retries. So a new record
 * does not wait behind all backlogs, and neither waits behind all retries.
 *
 * Invariants:
 * - Each log in the queue is either in one lane, or active, or waiting. So it has at most one turn at a time,
 *   which keeps its records in order.
 * - A log that changes during its turn gets another one, because the turn may have missed the change.
 */

import type { Delay } from "../../core/handlers/state.ts";
import { isInForce } from "../../core/log/metadata.ts";

/** A log that may have work for a handler. Items are not stored: the next leader discovers the log again. */
export interface WorkItem {
  readonly log: string;
  /**
   * A row through which discovery finds this log. A checkpoint may only pass it if it lists the log by name.
   */
  index: number;
  /**
   * Whether an invocation may have been lost without the cursor counting it: see `callRunner` in `turn.ts`.
   */
  isInDoubt: boolean;
  isFailing: boolean;
  /** The `index` of an outbox that is delivered, although the cursor still has it. */
  delivered: number | null;
  /** How many records the handler is expected to finish in one time slice, or 0 if that is not known yet. */
  batchSize: number;
}

/** What a log needs after its turn: nothing, another turn, a delay, or an operator. */
export type TurnEnd = "idle" | "again" | Delay | "parked";

export class WorkQueue {
  readonly #items = new Map<string, WorkItem>();
  readonly #fresh = new Set<WorkItem>();
  readonly #backlog = new Set<WorkItem>();
  readonly #retries = new Set<WorkItem>();
  #lanes = [this.#fresh, this.#backlog, this.#retries];
  /** The logs whose turn is running. The value says whether the log has changed since the turn began. */
  readonly #active = new Map<WorkItem, boolean>();
  /** The logs that are waiting for a delay to end, or for an operator if the value is null. */
  readonly #waiting = new Map<WorkItem, Delay | null>();
  /** The most turns that run at the same time. */
  concurrency: number;

  constructor(concurrency: number) {
    this.concurrency = concurrency;
  }

  get size(): number {
    return this.#items.size;
  }

  /** All logs, those with the oldest rows first. */
  oldestFirst(): readonly WorkItem[] {
    return [...this.#items.values()].sort((a, b) => a.index - b.index);
  }

  /** Records that the row at `index` has changed a log. */
  add(log: string, index: number, lane: "fresh" | "backlog", isInDoubt = false): void {
    const known = this.#items.get(log);
    const item = known ?? { log, index, isInDoubt, isFailing: false, delivered: null, batchSize: 0 };
    item.index = index;
    this.#items.set(log, item);
    if (this.#active.has(item)) this.#active.set(item, true);
    else if (known === undefined || this.#waiting.has(item))
      this.#enqueue(item, lane === "fresh" ? this.#fresh : this.#backlog);
  }

  #enqueue(item: WorkItem, lane = this.#backlog): void {
    this.#waiting.delete(item);
    (item.isFailing ? this.#retries : lane).add(item);
  }

  get hasNext(): boolean {
    return this.#nextLane() !== undefined;
  }

  /**
   * Failing logs get only half of the concurrency, because their calls may hang and block the healthy logs.
   */
  #nextLane(): Set<WorkItem> | undefined {
    if (this.#active.size >= this.concurrency) return undefined;
    const mayRetry = (): boolean =>
      [...this.#active.keys()].filter(({ isFailing }) => isFailing).length < this.concurrency / 2;
    return this.#lanes.find((lane) => lane.size > 0 && (lane !== this.#retries || mayRetry()));
  }

  /** Starts the next turn. Returns null if no log is ready, or the concurrency limit is reached. */
  take(): WorkItem | null {
    const lane = this.#nextLane();
    const [item] = lane ?? [];
    if (lane === undefined || item === undefined) return null;
    lane.delete(item);
    this.#lanes = [...this.#lanes.filter((other) => other !== lane), lane];
    this.#active.set(item, false);
    return item;
  }

  end(item: WorkItem, end: TurnEnd): void {
    const hasChanged = this.#active.get(item);
    this.#active.delete(item);
    if (hasChanged || end === "again") this.#enqueue(item);
    else if (end === "idle") this.#items.delete(item.log);
    else this.#waiting.set(item, end === "parked" ? null : end);
  }

  /** Queues the logs whose delay has ended. `now` is in ms since the epoch. */
  releaseDue(now: number): void {
    for (const [item, delay] of this.#waiting) if (delay && !isInForce(delay, now)) this.#enqueue(item);
  }

  /** Gives each log another turn, because an operator has changed the handler. */
  releaseAll(): void {
    for (const item of this.#waiting.keys()) this.#enqueue(item);
    for (const item of this.#active.keys()) this.#active.set(item, true);
  }

  get waitingCount(): number {
    return this.#waiting.size;
  }

  /** Evicts all waiting logs except the `kept` oldest. Returns their lowest index and earliest due time. */
  evict(kept: number): { readonly index: number; readonly dueAt: number } {
    const evicted = [...this.#waiting].sort(([a], [b]) => a.index - b.index).slice(kept);
    let dueAt = Infinity;
    for (const [item, delay] of evicted) {
      this.#waiting.delete(item);
      this.#items.delete(item.log);
      dueAt = Math.min(dueAt, delay?.until ?? dueAt);
    }
    return { index: evicted[0]?.[0].index ?? Infinity, dueAt };
  }

  /** When the first delay ends, in ms since the epoch, or Infinity if there is none. */
  get dueAt(): number {
    let first = Infinity;
    for (const delay of this.#waiting.values()) first = Math.min(first, delay?.until ?? first);
    return first;
  }
}
