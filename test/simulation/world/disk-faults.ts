import type { Fault } from "./instance-storage.ts";
import { type Surroundings, strikes } from "./world.ts";

/** Which of a machine's writes fail, and how. */
export class DiskFaults {
  readonly #world: Surroundings;
  #fullUntil = 0;
  #whileFull: Fault = "before";

  constructor(world: Surroundings) {
    this.#world = world;
  }

  /** Every write fails for this long. */
  fill(ms: number, fault: Fault = "before"): void {
    this.#whileFull = fault;
    this.#fullUntil = this.#world.scheduler.now + ms;
  }

  get isFull(): boolean {
    return this.#world.scheduler.now < this.#fullUntil;
  }

  heal(): void {
    this.#fullUntil = 0;
  }

  draw(): Fault {
    const { plan, coverage } = this.#world;
    if (this.isFull) {
      coverage.count("reached: a write met a full disk");
      return this.#whileFull;
    }
    if (!strikes(this.#world, plan.disk.exception, "storage exception")) return "none";
    const fault = this.#world.randomFor("storage exception").pick(["before", "after"] as const);
    coverage.count(`reached: an exception ${fault} a write`);
    return fault;
  }
}
