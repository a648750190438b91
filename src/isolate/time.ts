// Time limits and clocks. Two facts shape this file. A pending timer keeps a Durable Object in memory, so a
// timer must not outlive its purpose for long. And wall clocks can jump, and differ between machines.

import { type StartTimer, startPlainTimer } from "./timers.ts";

/** The abort controller of an RPC that ended in time, and how many RPCs it has served. */
export interface SpareController {
  readonly controller: AbortController;
  readonly uses: number;
}

/**
 * How many RPCs may reuse one controller. This bounds whatever the runtime attaches to its signal per RPC.
 */
const USES_MAX = 100;

/**
 * Runs `use`, whose signal aborts after `timeoutMs`: an RPC that hangs must end, not pile up with the next
 * ones. `AbortSignal.timeout` is not used: its timer outlives the answer, and keeps the object in memory.
 * With `spares`, a controller serves many RPCs, one at a time.
 */
export async function runWithTimeout<T>(
  timeoutMs: number,
  use: (signal: AbortSignal) => Promise<T>,
  after: StartTimer = startPlainTimer,
  spares?: SpareController[],
): Promise<T> {
  const { controller, uses } = spares?.pop() ?? { controller: new AbortController(), uses: 0 };
  const { signal } = controller;
  const cancelTimer = after(timeoutMs, () => controller.abort());
  try {
    return await use(signal);
  } finally {
    cancelTimer();
    if (spares && uses < USES_MAX && !signal.aborted) spares.push({ controller, uses: uses + 1 });
  }
}

/**
 * How far the time may seem to go back between two requests without counting as a jump. Each request of a
 * Worker has its own clock, which lags inside a late timer (decision 70). If a shared `Clock` took that for a
 * jump back, it would count the same time again with the next request.
 */
export const REQUEST_LAG_MS_MAX = 1_000;

/**
 * Time for consensus and for quotas. It follows the wall clock, but never goes back, even if the wall clock
 * does.
 */
export class Clock {
  readonly #wallNow: () => number;
  readonly #lagMsMax: number;
  #lastWall: number;
  #elapsed = 0;

  /** A reading that is at most `lagMsMax` behind the latest one is ignored. */
  constructor(wallNow: () => number, lagMsMax = 0) {
    this.#lagMsMax = lagMsMax;
    this.#wallNow = wallNow;
    this.#lastWall = wallNow();
  }

  /** Milliseconds since this clock began. Never goes back. */
  now(): number {
    const wall = this.#wallNow();
    if (wall < this.#lastWall && this.#lastWall - wall <= this.#lagMsMax) return this.#elapsed;
    this.#elapsed += Math.max(0, wall - this.#lastWall);
    this.#lastWall = wall;
    return this.#elapsed;
  }

  /** The wall clock's reading at `time` of this clock, in ms since the epoch. */
  toWall(time: number): number {
    return this.#lastWall + (time - this.#elapsed);
  }
}

/** The default of the variable `TIMBERLINE_ELECTION_TIMEOUT_MS`. The Worker's waits depend on it too. */
export const ELECTION_TIMEOUT_MS = "2000";

/** Whether nodes are far from each other. On a local cluster they are not, unless it simulates regions. */
export const isDistant = (env: {
  readonly TIMBERLINE_LOCAL?: string;
  readonly TIMBERLINE_DISTANT?: string;
}): boolean => env.TIMBERLINE_LOCAL !== "on" || env.TIMBERLINE_DISTANT === "on";

/** A callback for an RPC that is taking long. */
export interface SlowRpc {
  readonly afterMs: number;
  /** Called after `afterMs`. Returns when to call it again, in ms from now. */
  readonly notify: () => number;
}

/**
 * A `StartTimer` for the time limit of an RPC that also reports when the RPC is slow. It has one timer at a
 * time, because timers are expensive.
 */
export function timerReportingSlow(
  { afterMs, notify }: SlowRpc,
  after: StartTimer = startPlainTimer,
): StartTimer {
  return (ms, run) => {
    const arm = (nextMs: number, leftMs: number): (() => void) =>
      nextMs >= leftMs
        ? after(leftMs, run)
        : after(nextMs, () => {
            cancel = arm(notify(), leftMs - nextMs);
          });
    let cancel = arm(afterMs, ms);
    return () => cancel();
  };
}

/** The timestamps of one RPC, in ms since the epoch. */
interface Exchange {
  /** On our clock. */
  readonly sentAt: number;
  readonly answeredAt: number;
  /** When the RPC arrived, on the node's clock. */
  readonly arrivedAt: number;
}

/** A slower RPC could have arrived at any time in between, so its upper bound may be far too high. */
const QUICK_MS = 1_000;

/**
 * Estimates the clocks of nodes from the timestamps of RPCs (F. Cristian, 1989). Those clocks need not agree
 * with ours, and may jump.
 */
export class NodeClocks {
  /** An upper bound on how far the clock of each node is ahead of ours, in ms. It needs a quick RPC. */
  readonly #aheadMs = new Map<string, number>();
  /** A lower bound, for nodes that have only answered slowly. */
  readonly #leastAheadMs = new Map<string, number>();

  /**
   * Converts the time `at` from our clock to a node's clock. The result may be too late, by as much as a
   * quick RPC takes to reach the node. If no RPC was quick, it may only be too early, so that a late request
   * never looks fresh. Returns null if the node's clock is unknown.
   */
  there(node: string, at: number): number | null {
    const aheadMs = this.#aheadMs.get(node) ?? this.#leastAheadMs.get(node);
    return aheadMs === undefined ? null : at + aheadMs;
  }

  /** Whether `there` rests on slow RPCs alone. */
  mayBeEarly(node: string): boolean {
    return !this.#aheadMs.has(node);
  }

  /**
   * Updates the estimate. If the RPC contradicts the known bound, a clock has jumped, and we start over.
   *
   * `isPrompt` says that the node has answered without waiting. After a long poll, the lower bound would be
   * half a minute off, and fresh requests would be refused as late.
   */
  heard(node: string, { sentAt, answeredAt, arrivedAt }: Exchange, isPrompt = false): void {
    const knownMs = this.#aheadMs.get(node);
    // Add 1, because both clocks are rounded to whole milliseconds.
    const aheadMs = arrivedAt - sentAt + 1;
    const isRight = knownMs !== undefined && arrivedAt <= answeredAt + knownMs;
    if (isRight) this.#aheadMs.set(node, Math.min(knownMs, aheadMs));
    else if (answeredAt - sentAt <= QUICK_MS) this.#aheadMs.set(node, aheadMs);
    else this.#aheadMs.delete(node);

    const leastMs = arrivedAt - answeredAt;
    const knownLeastMs = this.#leastAheadMs.get(node) ?? Number.POSITIVE_INFINITY;
    if (knownLeastMs <= aheadMs) this.#leastAheadMs.set(node, Math.max(knownLeastMs, leastMs));
    else if (isPrompt) this.#leastAheadMs.set(node, leastMs);
    else this.#leastAheadMs.delete(node);
  }
}

/** Waits for `promise`, but rejects with `late()` after `timeoutMs`. */
export function awaitWithTimeout<T>(
  timeoutMs: number,
  promise: Promise<T>,
  late: () => Error,
  after: StartTimer = startPlainTimer,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const cancelTimer = after(Math.max(0, timeoutMs), () => reject(late()));
    promise.then(cancelTimer, cancelTimer);
    promise.then(resolve, reject);
  });
}
