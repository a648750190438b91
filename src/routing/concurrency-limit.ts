// Limits the requests that one isolate has in flight at an overloaded shard (decision 40).
//
// A leader sheds what it can't serve, but even a refusal costs it an RPC. So the isolate holds back the
// excess. The limit works like TCP's congestion window (RFC 5681): it shrinks when the leader sheds a
// request, and grows with each success. A shard that keeps up has no limit.

import type { Sender } from "../isolate/sender.ts";

/** The limit with which the requests that have waited for a leader begin. */
const SLOW_START = 16;
const DECREASE = 0.7;
/** What each success adds, and so the share by which the limit grows in one round trip. */
const INCREASE = 0.2;

/** With many isolates, even one request at a time is too much. An isolate then pauses for this long. */
const PAUSE_MS = 400;

/** During an overload, the limit grows until the leader sheds again. That takes less time than this. */
const SHEDDING_MS = 4_000;

/** The limit is lifted when it has held back no request for this long. */
const CALM_MS = 2_000;

/** The runtime stops a request without notice when its client disconnects, so permits have to expire. */
const PERMIT_MS = 1_000;

/** Counts one request as in flight. */
export interface RequestPermit extends Sender {
  readonly takenAt: number;
}

/** All times are in milliseconds. Differences use `abs`, to allow for a clock that was set back. */
export class ConcurrencyLimit {
  /** Oldest first. */
  readonly #permits = new Set<RequestPermit>();
  #limit = Number.POSITIVE_INFINITY;
  #decreasedAt = 0;
  /** When a request was last shed or held back. */
  #congestedAt = 0;
  /** When the leader began to shed requests, and when it last shed one. */
  #shedSince = 0;
  #shedAt = Number.NEGATIVE_INFINITY;
  #pausedAt = Number.NEGATIVE_INFINITY;

  /**
   * For how long the leader has kept shedding requests, or 0 if it has stopped. Suppose that it stalls once
   * for a moment. The limit then takes some seconds to grow back, but that is no reason to refuse anybody.
   */
  overloadMs(now: number): number {
    return this.isShedding(now) ? this.#shedAt - this.#shedSince : 0;
  }

  /** Whether the leader has shed a request lately. */
  isShedding(now: number): boolean {
    return Math.abs(now - this.#shedAt) < SHEDDING_MS;
  }

  get isInForce(): boolean {
    return Number.isFinite(this.#limit);
  }

  /** Returns a permit, or null if there is no room. */
  take({ tenant = "", subject }: Sender, now: number): RequestPermit | null {
    this.#expire(now);
    if (Math.abs(now - this.#pausedAt) < PAUSE_MS || !this.#hasRoom(tenant, subject)) {
      this.#congestedAt = now;
      return null;
    }
    const permit = { tenant, subject, takenAt: now };
    this.#permits.add(permit);
    return permit;
  }

  release(permit: RequestPermit): void {
    this.#permits.delete(permit);
  }

  served(): void {
    this.#limit += INCREASE;
  }

  /** Records that the leader has shed the request with this permit. */
  shed({ takenAt }: RequestPermit, now: number): void {
    this.#congestedAt = now;
    if (!this.isShedding(now)) this.#shedSince = now;
    this.#shedAt = now;
    // A leader sheds many requests at once. Those that left before the last decrease say nothing about the
    // new limit, and counting each of them would take it down to one.
    if (takenAt <= this.#decreasedAt && this.#decreasedAt <= now) return;
    if (this.#limit === 1) this.#pausedAt = now;
    this.#limit = Math.max(1, DECREASE * Math.min(this.#limit, this.#permits.size));
    this.#decreasedAt = now;
  }

  /** Lets the requests that piled up during an outage reach the new leader gradually. */
  slowStart(now: number): void {
    this.#permits.clear();
    this.#expire(now);
    this.#limit = Math.min(this.#limit, SLOW_START);
    this.#congestedAt = now;
  }

  /** The rule of `PermitPool`: neither a tenant nor a user takes more than they leave to the others. */
  #hasRoom(tenant: string, subject: string | undefined): boolean {
    const total = this.#permits.size;
    if ((subject === undefined ? total : 2 * total) + 1 <= this.#limit) return true;
    let [ofTenant, ofUser] = [0, 0];
    for (const permit of this.#permits) {
      if (permit.tenant !== tenant) continue;
      ofTenant += 1;
      if (subject !== undefined && permit.subject === subject) ofUser += 1;
    }
    // The tenant must have room even if its other users take as many as this one has.
    return ofTenant + ofUser + 1 <= 2 * Math.floor(this.#limit) - total - ofUser;
  }

  #expire(now: number): void {
    if (Math.abs(now - this.#congestedAt) >= CALM_MS) this.#limit = Number.POSITIVE_INFINITY;
    for (const permit of this.#permits) {
      if (Math.abs(now - permit.takenAt) < PERMIT_MS) return;
      this.#permits.delete(permit);
    }
  }
}
