import { setImmediate } from "node:timers/promises";
import type { After } from "../../../src/isolate/timers.ts";
import { Random } from "../world/random.ts";
import { Scheduler } from "../world/scheduler.ts";
import { Coverage, Trace } from "../world/trace.ts";
import { repeat, type Surroundings, strikes } from "../world/world.ts";
import { drawSplitPlan, type SplitPlan } from "./plan.ts";

/**
 * What all parts of a run with splits share. The Worker's routing is asynchronous, so its promises run
 * between two timers, until all of them wait again. That keeps a run deterministic.
 */
export class SplitWorld implements Surroundings {
  readonly plan: SplitPlan;
  readonly random: Random;
  readonly scheduler = new Scheduler();
  readonly trace: Trace;
  readonly coverage = new Coverage();
  healed = false;
  quietUntil = 0;
  #hasResolved = false;
  readonly #errors: unknown[] = [];

  constructor(seed: number, readable: boolean, plan = drawSplitPlan(seed)) {
    this.plan = plan;
    this.random = new Random(~seed);
    this.trace = new Trace(readable);
  }

  get timeoutMs(): number {
    return this.plan.options.electionTimeoutMs;
  }

  say(describe: () => string): void {
    this.trace.say(this.scheduler.now, describe);
  }

  /** Whether a fault strikes now. */
  strikes(chance: number, fault: string): boolean {
    return strikes(this, chance, fault);
  }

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
  readonly after: After = (ms, run) => {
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
    work.catch((error: unknown) => this.#errors.push(error));
  }

  /** Repeats an action until the faults are over, about once in `everyMs`, or 0 for never. */
  repeat(everyMs: number, act: () => void): void {
    repeat(this, everyMs, act);
  }

  /** `step` runs the next event, and returns false if there is none. */
  async runUntil(isOver: () => boolean, step = () => this.scheduler.step()): Promise<void> {
    do {
      if (!this.#hasResolved) continue;
      await setImmediate();
      this.#hasResolved = false;
      if (this.#errors.length > 0) throw this.#errors[0];
    } while (!isOver() && step());
  }
}
