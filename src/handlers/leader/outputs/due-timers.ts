/**
 * Decides which due timer fires next.
 *
 * Suppose that one tenant has 100,000 timers that are due at midnight. Reading their keys is much faster than
 * firing them. So the leader reads ahead, and tenants take turns. Once a tenant has its share of the memory,
 * the leader passes over its further timers, and comes back for them later.
 *
 * Invariant: a log's timers are handed out in the order of their times.
 */

import { PermitPool } from "../../../isolate/permit-pool.ts";
import { dueKey, parseDueTime } from "../../rules/due.ts";
import { parseLogKey } from "../../rules/keys.ts";
import { tenantOf } from "../../rules/pattern.ts";
import type { HandlerStore } from "../metadata/store.ts";
import { FairQueue } from "../turns/fair-queue.ts";

/** A key before all timers in the index by due time. */
export const TIMER_SCAN_START = dueKey("timers", 0);

export interface DueTimer {
  readonly key: string;
  /** Its place in the index by due time. */
  readonly due: string;
  /** The tenant whose log has set it. */
  readonly tenant: string;
}

export class DueTimers {
  readonly #store: HandlerStore;
  /** The keys of the timers in memory. Each holds a permit. */
  readonly #taken = new Set<string>();
  readonly #permits: PermitPool;
  /** Those that have not been handed out. */
  readonly #ready = new FairQueue<DueTimer>();
  /** The time of each tenant's first timer that was passed over. */
  readonly #passed = new Map<string, number>();

  constructor(store: HandlerStore) {
    this.#store = store;
    this.#permits = new PermitPool(store.deps.options.discovery.timersMax);
  }

  /** When the next timer is due, in ms since the epoch. */
  get dueAt(): number {
    if (this.#taken.size > 0 || this.#passed.size > 0) return 0;
    const { head } = this.#store.timers;
    return head === null ? Infinity : parseDueTime(head);
  }

  get hasReady(): boolean {
    return this.#ready.size > 0;
  }

  /** Reads the next keys that are due. Returns whether another call may find more. */
  read(): boolean {
    const { timers, deps } = this.#store;
    const now = deps.host.now();
    const limit = Math.min(deps.options.discovery.keysMax, this.#permits.free);
    const entries = [...timers.take(limit, (due) => parseDueTime(due) <= now)];
    for (const { key, due } of entries) if (!this.#taken.has(key)) this.#offer(key, due);
    // Only going back from the end lets each pass reach the newest timers of the other tenants.
    return entries.length > 0 || this.#goBack();
  }

  /** Reads the index again from its start. The timers in the queue go too, or they would overtake others. */
  restart(): void {
    for (const timer of this.take()) this.release(timer);
    this.#passed.clear();
    this.#store.timers.add(TIMER_SCAN_START);
  }

  /** Hands out the timers, one of each tenant in turn. The caller must `release` each. */
  *take(): Generator<DueTimer> {
    for (const [tenant, timer] of this.#ready.heads()) {
      this.#ready.remove(tenant, timer);
      yield timer;
    }
  }

  release({ key, tenant }: DueTimer): void {
    this.#taken.delete(key);
    this.#permits.giveBack({ tenant }, 1);
  }

  #offer(key: string, due: string): void {
    const tenant = this.#tenantOf(key);
    if (this.#passed.has(tenant) || !this.#permits.hasRoomForOne(tenant)) {
      this.#passOver(tenant, due);
      return;
    }
    this.#permits.take({ tenant }, 1);
    this.#taken.add(key);
    this.#ready.add(tenant, { key, due, tenant });
  }

  #passOver(tenant: string, due: string): void {
    this.#passed.set(tenant, Math.min(this.#passed.get(tenant) ?? Infinity, parseDueTime(due)));
  }

  /** Goes back in the index for the tenants that have run out of timers. Returns whether there are any. */
  #goBack(): boolean {
    const { size } = this.#passed;
    for (const [tenant, at] of this.#passed) {
      if (this.#ready.has(tenant) || !this.#permits.hasRoomForOne(tenant)) continue;
      this.#passed.delete(tenant);
      this.#store.timers.add(dueKey("timers", at));
    }
    return this.#passed.size < size;
  }

  #tenantOf(key: string): string {
    const { handler = "", log = "" } = parseLogKey(key) ?? {};
    return tenantOf(this.#store.declaration(handler)?.pattern ?? "", log);
  }
}
