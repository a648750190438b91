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

  /** For how long the event loop has had no turn. A hidden page delays its timers, so there we can't tell. */
  get blockedMs(): number {
    const ms = this.#since === null ? 0 : performance.now() - this.#since;
    return ms >= BLOCKED_MS_MAX && Reflect.get(globalThis, "document")?.hidden ? 0 : ms;
  }

  /** Call this in each step. If the event loop needs a turn, it returns a promise to wait for. */
  turn(): Promise<void> | null {
    if (this.#since === null) this.start();
    return this.blockedMs < BLOCKED_MS_MAX ? null : pause(1).then(this.start);
  }

  readonly start = (): void => {
    this.#cancelTimer();
    this.#since = performance.now();
    this.#cancelTimer = startPlainTimer(1, () => this.stop());
  };

  stop(): void {
    this.#cancelTimer();
    this.#since = null;
  }
}
