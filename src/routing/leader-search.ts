// Keeps the requests of one isolate from all searching for the same leader (decision 40).
//
// They share a retry budget for each shard. While it lasts, each request retries and hedges by itself, which
// is the fastest way through an election. Once it is used up, one request at a time gets a turn to try the
// members, and the others wait without calling anybody. The first success ends the search for all of them.
//
// Turns are given out by time, and nobody has to return one. The runtime stops a request without notice when
// its client disconnects, so a lock could stay locked forever.

import { fakeDateOffsetMs } from "../isolate/timers.ts";
import type { NodeId } from "../raft/types.ts";

/**
 * How many RPCs may fail or be slow since the last success, before requests have to take turns. The budget
 * shrinks once an election would be over, because quick retries gain nothing then.
 */
const RETRY_BUDGET = 64;
const LATE_RETRY_BUDGET = 12;
const ELECTION_MS = 2_000;

/** The interval between turns grows with the age of the search, within these bounds. */
const TURN_MS_MIN = 200;
const TURN_MS_MAX = 2_000;

/** Failures that are older than this say nothing about the shard any more. */
const FORGET_MS = 2 * TURN_MS_MAX;

/** On the slowest platform of the fault model, an answer takes between these times. */
const slowAnswerMs = { min: 1_000, max: 5_000 };

/** What one isolate knows about the attempts to reach one shard's leader. All times are in milliseconds. */
export class LeaderSearch {
  #failures = 0;
  #failedAt = 0;
  /** When the first of these failures happened. */
  #beganAt = 0;
  #nextTurnAt = 0;
  /** The leaders that nodes have named since the last success. */
  readonly #named = new Set<NodeId>();
  /** How often the leader was found. A backoff can end when this grows. */
  successes = 0;
  /**
   * Whether a search has found that all members have lost their storage. Most requests get no turn to look.
   */
  isShardLost = false;

  /** Whether the budget is used up. `abs` allows for a clock that was set back. */
  isOn(now: number): boolean {
    const budget = now - this.#beganAt < ELECTION_MS ? RETRY_BUDGET : LATE_RETRY_BUDGET;
    return this.#failures >= budget && Math.abs(now - this.#failedAt) < FORGET_MS;
  }

  /** Records that an RPC was lost, was slow, or found no leader. */
  failed(now: number): void {
    if (Math.abs(now - this.#failedAt) >= FORGET_MS) this.#failures = 0;
    if (this.#failures === 0) this.#beganAt = now;
    this.#failures += 1;
    this.#failedAt = now;
  }

  /**
   * Records that a node has named this leader, and returns whether that is news. It is only the first time,
   * because a follower may go on naming a leader that nobody can reach.
   */
  isNews(leader: NodeId | null): boolean {
    if (leader === null || this.#failures === 0 || this.#named.has(leader)) return false;
    this.#named.add(leader);
    return true;
  }

  /**
   * Whether an answer shows that the leader was slow rather than gone, like a spurious timeout in TCP (RFC
   * 5682). Suppose that round trips suddenly take two seconds. A slow start grows by round trips, so it would
   * hold back most requests for a minute.
   */
  isSpurious(tookMs: number, now: number): boolean {
    return tookMs > slowAnswerMs.min && now - this.#beganAt < slowAnswerMs.max;
  }

  /** Ends the search. `isReached` is false if the leader has only been named so far. */
  found(isReached: boolean): void {
    if (isReached && this.#named.size > 0) this.#named.clear();
    this.#failures = 0;
    this.#nextTurnAt = 0;
    this.successes += 1;
    this.isShardLost = false;
  }

  /**
   * Whether the caller may search now. `jitter` is between 0.5 and 1. All isolates lose their leader at the
   * same moment, and would otherwise search in step.
   */
  takeTurn(now: number, jitter: number): boolean {
    const realNow = now - fakeDateOffsetMs();
    const leftMs = this.#nextTurnAt - realNow;
    if (leftMs > 0 && leftMs <= TURN_MS_MAX) return false;
    this.#nextTurnAt = realNow + jitter * this.intervalMs(now);
    return true;
  }

  /** The time between two turns. Once an election would be over, it doubles with each turn. */
  intervalMs(now: number): number {
    const lateMs = now - this.#beganAt - ELECTION_MS;
    return Math.min(TURN_MS_MAX, Math.max(TURN_MS_MIN, lateMs));
  }
}
