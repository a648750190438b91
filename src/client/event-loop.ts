import { startPlainTimer } from "../isolate/timers.ts";
import { pause } from "./pause.ts";

/** How long a caller's loop may keep timers, sockets and signals waiting. */
const BLOCKED_MS_MAX = 100;

/**
 * Notices a loop that starves the event loop. Suppose that each step calls `execSync`, and then awaits a
 * record that has already arrived. No timer would fire, and no SIGTERM be handled, until the records run out.
 */
export class EventLoopWatch {
  /** When the pending timer was set, if there is one. */
  #since: number | null = null;
  #cancelTimer = (): void => {};

  /** Call this in each step. If the event loop needs a turn, it returns a promise to wait for. */
  turn(): Promise<void> | null {
    if (this.#since !== null) return performance.now() - this.#since < BLOCKED_MS_MAX ? null : pause(1);
    this.#since = performance.now();
    this.#cancelTimer = startPlainTimer(1, () => this.stop());
    return null;
  }

  stop(): void {
    this.#cancelTimer();
    this.#since = null;
  }
}
