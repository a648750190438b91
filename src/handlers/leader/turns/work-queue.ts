/**
 * Decides which log a handler works on next, like the work queue of a Kubernetes controller. Ready logs are
 * in classes, which are served round-robin: calls, fresh records, backlogs, retries and new outboxes. Within
 * a class, tenants take turns. So a call waits neither behind a burst of timers, nor behind another tenant.
 *
 * Invariants:
 * - Each log in the queue is either in one class, or active, or waiting. So it has at most one turn at a
 *   time, which keeps its records in order.
 * - A log that changes during its turn gets another one, because the turn may have missed the change.
 */

import { isLeaseValid } from "../../../log/metadata.ts";
import { tenantOf } from "../../rules/pattern.ts";
import type { Delay } from "../../rules/state.ts";
import { FairQueue } from "./fair-queue.ts";

/** Large jobs that wait for memory have a class of their own, so that they hold up no small ones. */
export type WorkClass = "calls" | "fresh" | "backlog" | "large" | "retries" | "outputs";

/** What a log needs after its turn: nothing, another turn, or a delay. */
export type TurnEnd = "idle" | "again" | Delay;

/** Says which ready logs can get what their turns need. The others keep their places. */
export interface TurnAdmission {
  admitsClass(workClass: WorkClass): boolean;
  admitsLog(log: string, place: QueueLane): boolean;
}

export interface QueueLane {
  readonly workClass: WorkClass;
  readonly tenant: string;
}

const isUnprocessed = (workClass: WorkClass): boolean => workClass === "fresh" || workClass === "backlog";

export class WorkQueue {
  /** The pattern that says which tenant a log belongs to. */
  pattern = "";
  /** The ready logs by class. The class that was served last is moved to the end. */
  readonly #classes = new Map<WorkClass, FairQueue>();
  readonly #ready = new Map<string, QueueLane>();
  readonly #active = new Map<string, { hasChanged: boolean }>();
  readonly #waiting = new Map<string, Delay>();
  readonly #hasCallers: (log: string) => boolean;

  constructor(hasCallers: (log: string) => boolean) {
    this.#hasCallers = hasCallers;
  }

  get size(): number {
    return this.#ready.size + this.#active.size + this.#waiting.size;
  }

  get hasReady(): boolean {
    return this.#ready.size > 0;
  }

  stateOf(log: string): "ready" | "active" | "waiting" | null {
    if (this.#active.has(log)) return "active";
    if (this.#ready.has(log)) return "ready";
    return this.#waiting.has(log) ? "waiting" : null;
  }

  /** Gives a log a turn, because something about it has changed. */
  add(log: string, asked: WorkClass): void {
    const active = this.#active.get(log);
    if (active !== undefined) active.hasChanged = true;
    if (active !== undefined || this.#ready.has(log)) return;
    const workClass = isUnprocessed(asked) && this.#hasCallers(log) ? "calls" : asked;
    const tenant = tenantOf(this.pattern, log);
    const logs = this.#classes.get(workClass) ?? new FairQueue();
    logs.add(tenant, log);
    this.#classes.set(workClass, logs);
    this.#waiting.delete(log);
    this.#ready.set(log, { workClass, tenant });
  }

  /** Call this when a caller begins to wait for a log. */
  promote(log: string): void {
    const place = this.#ready.get(log);
    if (place === undefined || !isUnprocessed(place.workClass)) return;
    this.#ready.delete(log);
    this.#classes.get(place.workClass)?.remove(place.tenant, log);
    this.add(log, "calls");
  }

  /** Removes a log that is not active. Its class and its tenant go to the end of their lines. */
  remove(log: string): void {
    this.#waiting.delete(log);
    const place = this.#ready.get(log);
    const logs = place && this.#classes.get(place.workClass);
    if (!place || !logs) return;
    this.#ready.delete(log);
    logs.remove(place.tenant, log);
    this.#classes.delete(place.workClass);
    this.#classes.set(place.workClass, logs);
  }

  /** The log whose turn is next, or null if none may begin. */
  next(admission: TurnAdmission): string | null {
    for (const [workClass, logs] of this.#classes) {
      if (logs.size === 0 || !admission.admitsClass(workClass)) continue;
      for (const [tenant, log] of logs.heads())
        if (admission.admitsLog(log, { workClass, tenant })) return log;
    }
    return null;
  }

  begin(log: string): void {
    if (!this.#ready.has(log)) return;
    this.remove(log);
    this.#active.set(log, { hasChanged: false });
  }

  /** `workClass` is where the log goes if it needs another turn now. */
  end(log: string, end: TurnEnd, workClass: WorkClass): void {
    const active = this.#active.get(log);
    if (active === undefined) return;
    this.#active.delete(log);
    if (active.hasChanged || end === "again") this.add(log, workClass);
    else if (end !== "idle") this.#waiting.set(log, end);
  }

  /** Queues the logs whose delay has ended. `now` is in ms since the epoch. */
  releaseDue(now: number): void {
    for (const [log, delay] of this.#waiting) if (!isLeaseValid(delay, now)) this.add(log, "retries");
  }

  /** When the first delay ends, in ms since the epoch, or Infinity if there is none. */
  get dueAt(): number {
    let first = Infinity;
    for (const { until } of this.#waiting.values()) first = Math.min(first, until);
    return first;
  }
}
