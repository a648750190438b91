import type { Fault } from "./instance-storage.ts";
import type { Surroundings } from "./world.ts";

/** Which of a machine's writes fail, and how. */
export class DiskFaults {
  readonly #world: Surroundings;
  #fullUntil = 0;

  constructor(world: Surroundings) {
    this.#world = world;
  }

  /** Every write fails for this long. */
  fill(ms: number): void {
    this.#fullUntil = this.#world.scheduler.now + ms;
  }

  heal(): void {
    this.#fullUntil = 0;
  }

  draw(): Fault {
    const { random, plan, healed, coverage, scheduler } = this.#world;
    if (scheduler.now < this.#fullUntil) {
      coverage.count("reached: a write met a full disk");
      return "before";
    }
    if (healed || !random.chance(plan.disk.exception)) return "none";
    const fault = random.pick(["before", "after"] as const);
    coverage.count(`fault: storage exception ${fault} the write`);
    return fault;
  }
}
