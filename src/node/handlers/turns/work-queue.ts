/**
 * Decides which log a handler works on next, like the work queue of a Kubernetes controller. Ready logs are
 * in lanes, which are served round-robin: fresh records, backlogs, retries and new outboxes. Within a lane,
 * tenants take turns. So a new record waits neither behind all backlogs, nor behind another tenant's logs.
 *
 * Invariants:
 * - Each log in the queue is either in one lane, or active, or waiting. So it has at most one turn at a time,
 *   which keeps its records in order.
 * - A log that changes during its turn gets another one, because the turn may have missed the change.
 */

import { tenantOf } from "../../../core/handlers/pattern.ts";
import type { Delay } from "../../../core/handlers/state.ts";
import { isInForce } from "../../../core/log/metadata.ts";
import { FairQueue } from "./fair-queue.ts";

export type Lane = "fresh" | "backlog" | "retries" | "outputs";

/** What a log needs after its turn: nothing, another turn, or a delay. */
export type TurnEnd = "idle" | "again" | Delay;

/** The most turns at once for failing logs, and for one tenant. Their calls may hang and block the others. */
export interface Shares {
  readonly retries: number;
  readonly tenant: number;
}

interface Place {
  readonly lane: Lane;
  readonly tenant: string;
}

export class WorkQueue {
  /** The pattern that says which tenant a log belongs to. */
  pattern = "";
  /** The ready logs by lane. The lane that was served last is moved to the end. */
  readonly #lanes = new Map<Lane, FairQueue>();
  readonly #ready = new Map<string, Place>();
  readonly #active = new Map<string, Place & { hasChanged: boolean }>();
  readonly #waiting = new Map<string, Delay>();
  readonly #activeByTenant = new Map<string, number>();
  #activeRetries = 0;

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
  add(log: string, lane: Lane): void {
    const active = this.#active.get(log);
    if (active !== undefined) active.hasChanged = true;
    if (active !== undefined || this.#ready.has(log)) return;
    const tenant = tenantOf(this.pattern, log);
    const logs = this.#lanes.get(lane) ?? new FairQueue();
    logs.add(tenant, log);
    this.#lanes.set(lane, logs);
    this.#waiting.delete(log);
    this.#ready.set(log, { lane, tenant });
  }

  /** Removes a log that is not active. Its lane and its tenant go to the end of their lines. */
  remove(log: string): void {
    this.#waiting.delete(log);
    const place = this.#ready.get(log);
    const logs = place && this.#lanes.get(place.lane);
    if (!place || !logs) return;
    this.#ready.delete(log);
    logs.remove(place.tenant, log);
    this.#lanes.delete(place.lane);
    this.#lanes.set(place.lane, logs);
  }

  /**
   * The log whose turn is next, or null if none may begin. A new outbox needs no runner. It must not wait for
   * other logs' jobs, which may take minutes.
   */
  next(shares: Shares, hasRunner = true): string | null {
    for (const [lane, logs] of this.#lanes) {
      if (lane !== "outputs" && !hasRunner) continue;
      if (lane === "retries" && this.#activeRetries >= shares.retries) continue;
      for (const [tenant, log] of logs.heads())
        if ((this.#activeByTenant.get(tenant) ?? 0) < shares.tenant) return log;
    }
    return null;
  }

  begin(log: string): void {
    const place = this.#ready.get(log);
    if (place === undefined) return;
    this.remove(log);
    this.#active.set(log, { ...place, hasChanged: false });
    this.#count(place, 1);
  }

  /** `lane` is where the log goes if it needs another turn now. */
  end(log: string, end: TurnEnd, lane: Lane): void {
    const active = this.#active.get(log);
    if (active === undefined) return;
    this.#active.delete(log);
    this.#count(active, -1);
    if (active.hasChanged || end === "again") this.add(log, lane);
    else if (end !== "idle") this.#waiting.set(log, end);
  }

  #count({ lane, tenant }: Place, change: number): void {
    if (lane === "retries") this.#activeRetries += change;
    const count = (this.#activeByTenant.get(tenant) ?? 0) + change;
    if (count > 0) this.#activeByTenant.set(tenant, count);
    else this.#activeByTenant.delete(tenant);
  }

  /** Queues the logs whose delay has ended. `now` is in ms since the epoch. */
  releaseDue(now: number): void {
    for (const [log, delay] of this.#waiting) if (!isInForce(delay, now)) this.add(log, "retries");
  }

  /** When the first delay ends, in ms since the epoch, or Infinity if there is none. */
  get dueAt(): number {
    let first = Infinity;
    for (const { until } of this.#waiting.values()) first = Math.min(first, until);
    return first;
  }
}
