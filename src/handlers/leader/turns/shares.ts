/**
 * Shares runners and memory between jobs (decision 64). Any job may hang, and keeps what it has until its
 * timeout. So whoever takes something must leave room for the others.
 */

import { checkedSubtract } from "../../../base/soft-invariant.ts";
import { STREAM_BATCH_BYTES_MAX } from "../../../log/limits.ts";
import { STATE_BYTES_MAX } from "../../rules/app-state.ts";

/** Says whose quota a job is charged to. */
export interface JobClaim {
  readonly handler: string;
  readonly tenant: string;
  /** Whether the last job of its log, or of its tenant, has hung. */
  readonly mayHang: boolean;
}

/** What the tenants of one handler hold of one resource. */
export class TenantShares {
  total = 0;
  readonly #tenants = new Map<string, number>();
  /** What the claims with `mayHang` hold. */
  #hanging = 0;

  /**
   * Whether a job may begin. `room` is how much more the handler may take, and `largest` is the most that
   * one job takes.
   *
   * A tenant gets about half of what the others leave, and a newcomer may take the rest. That is no help if
   * a thousand tenants hang, and are retried for hours. So those that have hung share half of the whole.
   */
  admits({ tenant, mayHang }: JobClaim, room: number, largest: number): boolean {
    const left = mayHang ? Math.min(room, (room + this.total) / 2 - this.#hanging) : room;
    if (left <= 0) return false;
    const held = this.#tenants.get(tenant);
    return held === undefined || held + largest <= left;
  }

  /** Whether a tenant holds nothing, and at most one other tenant holds anything. */
  isFirstOrSecond(tenant: string): boolean {
    return this.#tenants.size < 2 && !this.#tenants.has(tenant);
  }

  /** A negative amount gives back. */
  add({ tenant, mayHang }: JobClaim, amount: number): void {
    this.total += amount;
    if (mayHang) this.#hanging += amount;
    addTo(this.#tenants, tenant, amount);
  }
}

/**
 * Bytes that all handlers of a shard share. A handler gets two thirds of what the others leave.
 *
 * Whether a job may begin does not depend on its size, so the last one can exceed the budget. A stream of
 * 100 kB jobs would otherwise take each byte that is freed, and one of 200 kB would wait for ever.
 */
export class MemoryBudget {
  readonly #size: number;
  readonly #largest: number;
  readonly #handlers = new Map<string, TenantShares>();
  /** What each tenant holds in all handlers together. */
  readonly #tenants = new Map<string, number>();
  #free: number;

  constructor(size: number, largest: number) {
    this.#size = size;
    this.#largest = largest;
    this.#free = size;
  }

  admits(claim: JobClaim): boolean {
    // A tenant that hangs in ten handlers would otherwise get ten shares.
    const hasHalf = (this.#tenants.get(claim.tenant) ?? 0) >= this.#size / 2;
    if (hasHalf || this.#free <= 0) return false;

    // Suppose that one tenant hangs here, and then a crowd hangs in another handler. That shrinks this
    // handler's share to less than the one tenant holds, but its neighbors must still get in.
    const shares = this.#sharesOf(claim);
    if (shares.isFirstOrSecond(claim.tenant)) return true;

    const handlerMax = ((this.#free + shares.total) * 2) / 3;
    return shares.admits(claim, handlerMax - shares.total, this.#largest);
  }

  /**
   * Negative bytes are given back. Effects only wait for their commit, and can't hang. So they are no part of
   * their handler's share, and a burst of new timers does not close it to a caller.
   */
  add(claim: JobClaim, bytes: number, of: "job" | "effects"): void {
    this.#free -= bytes;
    addTo(this.#tenants, claim.tenant, bytes);
    if (of === "job") this.#sharesOf(claim).add(claim, bytes);
  }

  #sharesOf({ handler }: JobClaim): TenantShares {
    const shares = this.#handlers.get(handler) ?? new TenantShares();
    this.#handlers.set(handler, shares);
    return shares;
  }
}

export const SMALL_JOB_BYTES = 4_096;
export const LARGEST_JOB_BYTES = STREAM_BATCH_BYTES_MAX + STATE_BYTES_MAX;

/**
 * The bytes of all jobs and of their effects, from the read of the records to the commit. A runner in the
 * same isolate has a copy of each job, and the function a parsed one, so they take three times as much.
 */
export class JobMemory {
  readonly main = new MemoryBudget(13 * 1_048_576, LARGEST_JOB_BYTES);
  /** Lets small jobs go on while large ones hang. It is apart, so they can't take what those must leave. */
  readonly #forSmallJobs = new MemoryBudget(2 * 1_048_576, SMALL_JOB_BYTES);

  /** The budget that pays for a job, or null if the job must wait. */
  budgetFor(claim: JobClaim, isSmall: boolean): MemoryBudget | null {
    if (this.main.admits(claim)) return this.main;
    return isSmall && this.#forSmallJobs.admits(claim) ? this.#forSmallJobs : null;
  }
}

function addTo(tenants: Map<string, number>, tenant: string, amount: number): void {
  const held = checkedSubtract(tenants.get(tenant) ?? 0, -amount, "what a tenant's jobs hold");
  if (held > 0) tenants.set(tenant, held);
  else tenants.delete(tenant);
}
