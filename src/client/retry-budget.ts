// Limits the retries of all requests of one client together, much like gRPC's retry throttling (gRFC A6).
//
// Backoff alone is not enough. Suppose that 100 appends a second arrive during an outage. After ten seconds,
// 1,000 are waiting, and their retries are several times the load that the cluster was built for. So answers
// earn retries, and failures cost them. While there are none, only a few probes go out. Each retry that gets
// through then pays for several more, so the backlog drains as fast as the cluster accepts it.

import { pause } from "./pause.ts";

/** A retry costs 1. With these amounts, retries stop when more than about a fifth of all attempts fail. */
const ANSWER_EARNS = 3;
const FAILURE_COSTS = 10;
const BALANCE_MAX = 100;
/** Two answers clear the largest debt, however long the outage was. */
const BALANCE_MIN = -5;

/** The time between two probes. A request that is held back also checks about this often. */
const PROBE_MS = 500;

/** A request is held back no longer than this, so that a shard that stays down can't starve the others. */
const HOLD_MS_MAX = 60_000;

export class RetryBudget {
  #balance = BALANCE_MAX;
  #probeAt = 0;

  /** Call this after a success or a final refusal. Both show that the cluster works. */
  answered(): void {
    this.#balance = Math.min(BALANCE_MAX, this.#balance + ANSWER_EARNS);
  }

  failed(): void {
    this.#balance = Math.max(BALANCE_MIN, this.#balance - FAILURE_COSTS);
  }

  /**
   * Waits until a retry is allowed. That is at `deadline` at the latest, which is a time of
   * `performance.now`, so no request fails only because others have used up the budget.
   *
   * Each request polls with its own timer. In a Worker, a shared timer or promise would belong to one
   * request, and all others would hang if that request were cancelled.
   */
  async permit(deadline: number, signal?: AbortSignal): Promise<void> {
    const until = Math.min(deadline, performance.now() + HOLD_MS_MAX);
    while (performance.now() < until && !this.#take())
      await pause(Math.ceil(Math.min(PROBE_MS * (0.5 + Math.random()), until - performance.now())), signal);
  }

  #take(): boolean {
    if (this.#balance > 0) this.#balance -= 1;
    else if (performance.now() >= this.#probeAt) this.#probeAt = performance.now() + PROBE_MS;
    else return false;
    return true;
  }
}
