import type { ClockPlan } from "./plan.ts";
import type { Surroundings } from "./world.ts";

/** The wall clock of every node begins near this. */
export const epochMs = 1_700_000_000_000;

/** The precision of arithmetic on such large numbers. */
const roundingMs = 0.001;

/** A node's wall clock: wrong from the start, too fast or too slow, and at times set forward or back. */
export class WallClock {
  readonly #world: Surroundings;
  #rate: number;
  #offsetMs: number;

  constructor(
    world: Surroundings,
    { drift, jumpMsMax }: Pick<ClockPlan, "drift" | "jumpMsMax"> = world.plan.clock,
  ) {
    this.#world = world;
    this.#rate = 1 + drift * (2 * world.random.float() - 1);
    this.#offsetMs = epochMs + world.random.float() * jumpMsMax;
  }

  /** What it shows at a virtual time, by default now. */
  now(time?: number): number {
    return Math.floor(this.#exact(time));
  }

  /** Virtual milliseconds until this clock, which shows whole milliseconds, shows `at` or more. */
  until(at: number, from?: number): number {
    return Math.max(0, (Math.ceil(at) + roundingMs - this.#exact(from)) / this.#rate);
  }

  jump(ms: number): void {
    this.#offsetMs += ms;
  }

  /** From now on it is right. */
  heal(): void {
    const shown = this.#exact();
    this.#rate = 1;
    this.#offsetMs = shown - this.#world.scheduler.now;
  }

  #exact(time = this.#world.scheduler.now): number {
    return this.#offsetMs + this.#rate * time;
  }
}
