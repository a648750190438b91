import type { BaseMachine } from "./base-machine.ts";
import { sicken, sicknessesAt } from "./sickness.ts";
import type { Surroundings } from "./world.ts";

/**
 * The faults that every simulator has. Each is started by a method of its own, because starting one draws a
 * random number: a simulator that changed their order would give all its known seeds another meaning.
 */
export abstract class BaseNemesis<Machine extends BaseMachine> {
  readonly #world: Surroundings;
  readonly #machines: () => readonly Machine[];

  /** `machines` is asked at each fault, because a cluster grows during a run. */
  constructor(world: Surroundings, machines: () => readonly Machine[]) {
    this.#world = world;
    this.#machines = machines;
  }

  /** Repeats a fault until the faults are over. `everyMs` is its interval in the plan, or 0 for never. */
  protected abstract every(everyMs: number, fault: string, strike: () => void): void;

  protected abstract crash(machine: Machine): void;

  /** Cuts these links for a while. */
  protected abstract cut(isCut: (from: Machine, to: Machine) => boolean): void;

  protected anyone(): Machine {
    return this.#world.random.pick(this.#machines());
  }

  protected startCrashes(): void {
    this.every(this.#world.plan.nemesis.crashEveryMs, "crash", () => this.crash(this.anyone()));
  }

  protected startCrashesOfAll(): void {
    this.every(this.#world.plan.nemesis.crashAllEveryMs, "crash of all", () => {
      for (const machine of this.#machines()) this.crash(machine);
    });
  }

  /** An evicted machine keeps `kept` of its unsynced units, or by default a random number of them. */
  protected startEvictions(kept?: number): void {
    this.every(this.#world.plan.nemesis.evictEveryMs, "eviction", () => this.anyone().crash(0, kept));
  }

  protected startOverlaps(everyMs: number): void {
    const { random, plan } = this.#world;
    this.every(everyMs, "overlap of two instances", () =>
      this.anyone().supersede(random.float() * plan.nemesis.overlapMsMax),
    );
  }

  protected startFullDisks(): void {
    const { random, plan } = this.#world;
    this.every(plan.disk.fullEveryMs, "disk full", () =>
      this.anyone().faults.fill(random.float() * plan.disk.fullMsMax),
    );
  }

  protected startClockJumps(): void {
    const { random, plan } = this.#world;
    this.every(plan.clock.jumpEveryMs, "clock jump", () =>
      this.anyone().clock.jump((2 * random.float() - 1) * plan.clock.jumpMsMax),
    );
  }

  /** Mostly, the last patient recovers when the next falls sick. */
  protected startSickness(): void {
    const { random, plan } = this.#world;
    const sicknesses = Object.values(sicknessesAt(plan.options.electionTimeoutMs));
    this.every(plan.nemesis.sickEveryMs, "sick node", () => {
      for (const machine of this.#machines()) if (random.chance(0.7)) machine.symptoms = null;
      sicken(this.#world, this.anyone(), { ...random.pick(sicknesses), ...random.pick(sicknesses) });
    });
  }

  /** A partition separates about this fraction of the machines from the rest. */
  protected startPartitions(fraction: number): void {
    const { random, plan } = this.#world;
    this.every(plan.nemesis.partitionEveryMs, "partition", () => {
      const side = new Set(this.#machines().filter(() => random.chance(fraction)));
      this.cut((from, to) => side.has(from) !== side.has(to));
    });
  }
}
