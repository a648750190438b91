/**
 * Lets background writes share the cycle of a client's write. Each cycle with entries costs a row on every
 * node, however many entries it has. So on a busy shard, a write that nobody awaits waits for the next one.
 */

import type { NodeDeps } from "./host.ts";

const WAIT_MS_MAX = 250;

/**
 * A shard is busy if clients have written in this many cycles within `BUSY_MS`. Suppose that a lone client
 * awaits an output before each append. A wait slows it to less than this rate, so the waits end again.
 */
const BUSY_CYCLES = 8;
const BUSY_MS = 1_500;

type Deps = Pick<NodeDeps, "host" | "storage" | "now" | "enter">;

export class SharedCycles {
  readonly #deps: Deps;
  /** When the last such cycles ran, oldest first. */
  readonly #times: number[] = Array(BUSY_CYCLES).fill(Number.NEGATIVE_INFINITY);
  #timer: { readonly at: number; readonly cancel: () => void } | null = null;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** Whether the current cycle writes anyway. */
  get isWriting(): boolean {
    return this.#deps.storage.hasUnwritten;
  }

  /** Call this before a client's entry is proposed. */
  clientWrites(): void {
    const { storage, now } = this.#deps;
    if (storage.hasUnwritten) return;
    this.#times.shift();
    this.#times.push(now());
    this.#cancelTimer();
  }

  /**
   * Whether a write that has been ready `since` a time on Raft's clock should wait. If so, ask again in each
   * cycle. One will run when the wait is over.
   */
  shouldWait(since: number): boolean {
    const { host, storage, now, enter } = this.#deps;
    const at = since + WAIT_MS_MAX;
    const isBusy = this.#times.every((time) => now() - time < BUSY_MS);
    if (!isBusy || storage.hasUnwritten || now() >= at) return false;
    if (this.#timer === null || at < this.#timer.at) {
      this.#cancelTimer();
      this.#timer = { at, cancel: host.after(at - now(), () => enter(() => this.#cancelTimer())) };
    }
    return true;
  }

  #cancelTimer(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }
}
