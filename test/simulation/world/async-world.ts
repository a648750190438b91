import { setImmediate } from "node:timers/promises";
import type { StartTimer } from "../../../src/isolate/timers.ts";
import type { MachinePlan, Plan } from "./plan.ts";
import { Surroundings } from "./world.ts";

/**
 * A world for asynchronous code. Promises run between two timers, until all of them wait again. That keeps a
 * run deterministic.
 */
export class AsyncWorld<P extends MachinePlan = Plan> extends Surroundings<P> {
  #hasResolved = false;
  protected readonly errors: unknown[] = [];

  /** A promise that a timer resolves. All promises of a run must come from here. */
  promise<T>(begin: (resolve: (value: T) => void) => void): Promise<T> {
    return new Promise((resolve) =>
      begin((value) => {
        this.#hasResolved = true;
        resolve(value);
      }),
    );
  }

  sleep(ms: number): Promise<void> {
    return this.promise((resolve) => this.scheduler.after(ms, resolve));
  }

  /** A timer whose callback may resolve promises. */
  readonly after: StartTimer = (ms, run) => {
    const timer = this.scheduler.after(ms, () => {
      this.#hasResolved = true;
      run();
    });
    return () => timer.cancel();
  };

  /** Lets promises run before the next timer. Call it if code under test may have resolved its own. */
  runPromises(): void {
    this.#hasResolved = true;
  }

  /** Lets work run beside the rest. Its error ends the run. */
  spawn(work: Promise<unknown>): void {
    this.#hasResolved = true;
    work.catch((error: unknown) => this.fail(error));
  }

  /** Ends the run, even from code that would catch an exception. */
  fail(error: unknown): void {
    this.errors.push(error);
  }

  /** `step` runs the next event, and returns false if there is none. */
  async runUntil(isOver: () => boolean, step = () => this.scheduler.step()): Promise<void> {
    do {
      if (!this.#hasResolved) continue;
      await setImmediate();
      this.#hasResolved = false;
      if (this.errors.length > 0) throw this.errors[0];
    } while (!isOver() && step());
  }
}
