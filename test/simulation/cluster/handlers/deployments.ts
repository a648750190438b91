import type { Definition } from "../../../../src/runner/definition.ts";
import type { Machine } from "../../splits/machine.ts";
import type { SplitWorld } from "../../splits/world.ts";

type Code = readonly Definition[];

/** The version of the code on each machine. A deployment restarts the machines one by one. */
export class Deployments {
  readonly #world: SplitWorld;
  readonly #usual: Code;
  readonly #running = new Map<Machine, Code>();
  #newest: Code;

  constructor(world: SplitWorld, usual: Code) {
    this.#world = world;
    this.#usual = usual;
    this.#newest = usual;
  }

  codeOf(machine: Machine): Code {
    if (!this.#running.has(machine)) this.#running.set(machine, this.#newest);
    return this.#running.get(machine) ?? this.#newest;
  }

  /** Each deployment may remove a handler, or replace it with the variant of the same name. */
  start(variants: Code): void {
    const world = this.#world;
    const { random } = world;
    world.repeat(3_000, () => {
      this.#newest = this.#usual.flatMap((usual) => {
        const variant = variants.filter(({ name }) => name === usual.name);
        return random.pick([[usual], [usual], [usual], variant, variant, []]);
      });
      world.coverage.count("fault: a deployment");
      world.say(() => `deploys ${this.#newest.map((one) => `${one.name} ${one.pattern} ${one.hasState}`)}`);
      const spreadMs = random.pick([0, 2_000]);
      for (const machine of this.#running.keys())
        world.scheduler.after(random.float() * spreadMs, () => this.#update(machine));
    });
  }

  /** Brings the usual code back at once. */
  end(): void {
    this.#newest = this.#usual;
    for (const machine of this.#running.keys()) this.#update(machine);
  }

  #update(machine: Machine): void {
    if (this.#running.get(machine) === this.#newest) return;
    this.#running.set(machine, this.#newest);
    machine.crash(0);
  }
}
