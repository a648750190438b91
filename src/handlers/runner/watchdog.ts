/**
 * Notices when a job's run waits for I/O, and ends that wait at the timeout, or when its leader is gone.
 *
 * No timer fires while code computes, or goes from one resolved promise to the next. So a run that is still
 * open when a timer without a delay fires is waiting. All the runs before it share that one timer.
 *
 * I/O that ends before the timer fires goes unnoticed. If such runs use up the subrequests, their job ends
 * early, and the record is not blamed.
 */

import type { StartTimer } from "../../isolate/timers.ts";

/** What all jobs of a runner have used of the platform's limits. */
export interface RunnerUsage {
  /**
   * How many runs have waited for I/O since the newest invocation arrived. The platform charges all of the
   * object's subrequests to its newest request.
   */
  waits: number;
  /** How many runs were aborted, and have still not returned. */
  abandoned: number;
}

interface Deps {
  readonly after: StartTimer;
  readonly usage: RunnerUsage;
  readonly timeoutMs: number;
  readonly leaderSignal: AbortSignal | undefined;
  onWait(): void;
}

/** Watches the runs of one job, one at a time. */
export class Watchdog {
  readonly #deps: Deps;
  readonly #controller = new AbortController();
  #cancelCheck: (() => void) | null = null;
  /** Starts the timeout of the newest run. */
  #startTimeout = (): void => {};

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** Aborts at a timeout, or when the leader is gone. */
  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  /** Awaits a run until its timeout. A promise can't be cancelled, so a late run is abandoned. */
  watch(run: Promise<unknown>): Promise<unknown> {
    const { promise, resolve, reject } = Promise.withResolvers<unknown>();
    this.#startTimeout = () => this.#limit(run, reject);
    this.#cancelCheck ??= this.#deps.after(0, () => this.#noticeWait());
    run.then(resolve, reject);
    return promise;
  }

  /** Call this when the job ends. */
  stop(): void {
    this.#cancelCheck?.();
  }

  #noticeWait(): void {
    this.#cancelCheck = null;
    this.#deps.usage.waits += 1;
    this.#deps.onWait();
    this.#startTimeout();
  }

  #limit(run: Promise<unknown>, reject: (error: Error) => void): void {
    const { after, usage, timeoutMs, leaderSignal } = this.#deps;
    const release = (): void => {
      usage.abandoned -= 1;
    };
    const abandon = (why: string): void => {
      const error = new Error(why);
      stopWatching();
      usage.abandoned += 1;
      run.then(release, release);
      reject(error);
      this.#controller.abort(error);
    };
    const onLeaderGone = () => abandon("The shard's leader has changed. The record will be handled again.");
    const cancelTimer = after(timeoutMs, () => abandon(`The handler took longer than ${timeoutMs} ms.`));
    const stopWatching = (): void => {
      cancelTimer();
      leaderSignal?.removeEventListener("abort", onLeaderGone);
    };

    run.then(stopWatching, stopWatching);
    if (leaderSignal?.aborted) onLeaderGone();
    else leaderSignal?.addEventListener("abort", onLeaderGone);
  }
}
