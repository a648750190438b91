// Decides when a request may make its next attempt (decision 40). Three things can hold it back:
//
// - Its own backoff, after a failure.
// - The isolate's search for the shard's leader (`leader-search.ts`).
// - The isolate's limit on requests in flight, if the shard is overloaded (`concurrency-limit.ts`).
//
// A waiting request polls with its own timer. Nobody else can be trusted to wake it, because the runtime
// cancels a request's timers and RPCs when its client disconnects.

import type { FailureReason } from "../protocol/transport/failures.ts";
import { failureRules } from "../protocol/transport/failures.ts";
import type { ConcurrencyLimit, RequestPermit } from "./concurrency-limit.ts";
import { hedgeMsOf } from "./hedging.ts";
import type { LeaderSearch } from "./leader-search.ts";
import type { RequestScope, World } from "./world.ts";

/** What all requests of one isolate to one shard share. */
export interface Traffic {
  readonly search: LeaderSearch;
  readonly limit: ConcurrencyLimit;
}

/**
 * How a request is throttled:
 * - `ordinary`: a write or a linearizable read. It waits for a leader, and holds a permit.
 * - `hedge`: asks who leads because another RPC is slow. It needs no permit.
 * - `exempt`: a local read, which needs no leader, or an operator's request, which may be the cure for the
 *   trouble. It needs no permit, and tries each member once before it takes turns.
 */
export type TrafficClass = "ordinary" | "hedge" | "exempt";

/** The first rounds of the members follow closely, for about as long as an election. Then backoffs double. */
const BACKOFF_STEP_MS = 20;
const QUICK_ROUNDS = 3;
const BACKOFF_MS_MAX = 2_500;

const POLL_MS_MIN = 50;
const POLL_MS_MAX = 500;

/** An overload that is shorter than this many hedge delays is a burst. Requests wait for it to pass. */
const BURST_HEDGE_DELAYS = 5;
/** How often a request is sent again after the leader has shed it. */
const SHED_RETRIES_MAX = 2;

/** A node's timer may end an attempt a little before the deadline on our clock. */
const TIMER_SLACK_MS = 10;

interface Parts {
  readonly traffic: Traffic;
  readonly world: World;
  readonly scope: RequestScope;
  readonly members: number;
}

/** Throttles one request. */
export class Throttle {
  readonly #parts: Parts;
  readonly #class: TrafficClass;
  #permit: RequestPermit | null = null;
  #keepsPermit = false;
  /** The attempts that are left of this request's turn to search. */
  #turnAttempts: number;
  #timesShed = 0;
  #isInterrupted = false;
  #sleeping: AbortController | null = null;

  constructor(parts: Parts, trafficClass: TrafficClass) {
    this.#parts = parts;
    this.#class = trafficClass;
    this.#turnAttempts = trafficClass === "exempt" ? parts.members : 0;
  }

  /**
   * Waits until the request may make an attempt, or is interrupted. Returns `overloaded` if it should be
   * refused instead. It also returns at the deadline, which the caller has to check.
   *
   * A request whose earlier attempt is in doubt is never refused. It would end as `outcome-unknown`, which
   * is worse for its caller than a wait.
   */
  async admit(isInDoubt: boolean): Promise<"overloaded" | null> {
    const { world, scope, traffic } = this.#parts;
    const { search, limit } = traffic;
    const since = world.now();
    for (let now = since; !this.#isInterrupted && now < scope.deadline; now = world.now()) {
      if (search.isOn(now)) {
        if (this.#takeAttempt(now)) return null;
        await this.#sleep(this.#jitter() * (search.intervalMs(now) / 3));
        continue;
      }
      if (this.#takePermit(now)) return null;
      const pollMs = this.#jitter() * Math.min(POLL_MS_MAX, Math.max(POLL_MS_MIN, now - since));
      // New requests are refused sooner, so that those of a burst that are waiting already get through.
      const patienceMs = now === since && this.#timesShed === 0 ? this.#burstMs / 2 : this.#burstMs;
      const isHopeless = limit.overloadMs(now) >= patienceMs || now + pollMs >= scope.deadline;
      if (isHopeless && !isInDoubt) return "overloaded";
      await this.#sleep(pollMs);
    }
    return null;
  }

  /** Sleeps before the nth retry. A long backoff ends early if another request gets through. */
  async backOff(retry: number): Promise<void> {
    const { search } = this.#parts.traffic;
    const { successes } = search;
    const quickRetries = QUICK_ROUNDS * this.#parts.members - 1;
    const doublings = Math.max(0, retry - quickRetries);
    const backoffMs = BACKOFF_STEP_MS * Math.min(retry, quickRetries) * 2 ** doublings;
    const totalMs = this.#jitter() * Math.min(BACKOFF_MS_MAX, backoffMs);
    for (let leftMs = totalMs; leftMs > 0 && search.successes === successes; leftMs -= POLL_MS_MAX)
      await this.#sleep(Math.min(leftMs, POLL_MS_MAX));
  }

  /** Whether a request that the leader has just shed is worth another attempt. */
  get mayRetryShed(): boolean {
    const { traffic, world } = this.#parts;
    return this.#timesShed <= SHED_RETRIES_MAX && traffic.limit.overloadMs(world.now()) < this.#burstMs;
  }

  failed(reason: FailureReason, isShed: boolean): void {
    const { world, scope, traffic } = this.#parts;
    const { search, limit } = traffic;
    this.#isInterrupted = false;
    // The caller chooses its deadline. Suppose that it keeps reading with `timeout_ms=1`. If those failures
    // counted, it would start a search in a healthy shard, take every turn, and lock out all other callers.
    const isOutOfTime = scope.deadline - world.now() < TIMER_SLACK_MS;
    if (failureRules[reason].startsSearch && !isOutOfTime) search.failed(world.now());
    if (isShed) {
      this.#timesShed += 1;
      if (this.#permit !== null) limit.shed(this.#permit, world.now());
    }
    // The next member shows whether the shard is overloaded. If the request queued for a new permit first,
    // every other waiting request would also ask the node that has just refused it.
    this.#keepsPermit = !isShed && failureRules[reason].shrinksLimit === "at-leader";
    if (!this.#keepsPermit) this.#release();
  }

  /** Ends the request's wait, if any. */
  interrupt(): void {
    this.#isInterrupted = true;
    this.#sleeping?.abort();
    this.#sleeping = null;
  }

  end(): void {
    this.interrupt();
    this.#release();
  }

  /**
   * A turn is enough to try every member. With one attempt each, every request would spend its turn on the
   * nearest node, which may be the one that is cut off.
   */
  #takeAttempt(now: number): boolean {
    const { traffic, members } = this.#parts;
    if (this.#turnAttempts === 0 && traffic.search.takeTurn(now, this.#jitter()))
      this.#turnAttempts = members;
    if (this.#turnAttempts === 0) return false;
    this.#turnAttempts -= 1;
    return true;
  }

  #takePermit(now: number): boolean {
    if (this.#class !== "ordinary" || this.#keepsPermit) return true;
    const { traffic, scope } = this.#parts;
    this.#permit = traffic.limit.take(scope.header ?? {}, now);
    return this.#permit !== null;
  }

  #release(): void {
    if (this.#permit !== null) this.#parts.traffic.limit.release(this.#permit);
  }

  get #burstMs(): number {
    return BURST_HEDGE_DELAYS * hedgeMsOf(this.#parts.scope.env);
  }

  #jitter(): number {
    return 0.5 + this.#parts.world.random() / 2;
  }

  async #sleep(ms: number): Promise<void> {
    const { world, scope } = this.#parts;
    const leftMs = scope.deadline - world.now();
    if (this.#isInterrupted || leftMs <= 0) return;
    this.#sleeping ??= new AbortController();
    await world.sleep(Math.min(ms, leftMs), this.#sleeping.signal);
  }
}
