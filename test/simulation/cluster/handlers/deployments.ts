import type { Definition } from "../../../../src/runner/definition.ts";
import type { Machine } from "../../splits/machine.ts";
import type { SplitWorld } from "../../splits/world.ts";
import { VersionAudit } from "./versions.ts";

type Code = readonly Definition[];

export interface Release {
  readonly version: number;
  readonly code: Code;
}

/**
 * The release on each machine. Writers get a new one at once, and the machines restart one by one. A runner
 * keeps its release until it resets itself, or until the faults are over.
 */
export class Deployments {
  readonly versions = new VersionAudit();
  readonly #world: SplitWorld;
  readonly #usual: Code;
  readonly #running = new Map<Machine, Release>();
  #newest: Release;

  constructor(world: SplitWorld, usual: Code) {
    this.#world = world;
    this.#usual = usual;
    this.#newest = { version: 0, code: usual };
  }

  get newest(): Release {
    return this.#newest;
  }

  releaseOf(machine: Machine): Release {
    if (!this.#running.has(machine)) this.#running.set(machine, this.#newest);
    return this.#running.get(machine) ?? this.#newest;
  }

  /** A runner that starts during a rollout may be ahead of its node. */
  drawForRunner(machine: Machine): Release {
    const own = this.releaseOf(machine);
    return own === this.#newest ? own : this.#world.random.pick([own, this.#newest]);
  }

  /** Each deployment may remove a handler, or replace it with the variant of the same name. */
  start(variants: Code): void {
    const world = this.#world;
    const { random } = world;
    // A leader whose clock is a minute off takes a rollout for a rollback.
    this.versions.isPromised = world.plan.clock.jumpEveryMs === 0;
    world.repeat(3_000, () => {
      const code = this.#usual.flatMap((usual) => {
        const variant = variants.filter(({ name }) => name === usual.name);
        return random.pick([[usual], [usual], [usual], variant, variant, []]);
      });
      this.#release(code);
      world.coverage.count("fault: a deployment");
      const spreadMs = random.pick([0, 2_000]);
      for (const machine of this.#running.keys())
        world.scheduler.after(random.float() * spreadMs, () => this.#update(machine));
    });
  }

  /** Brings the usual code back at once. */
  end(): void {
    if (this.#newest.code !== this.#usual) this.#release(this.#usual);
    for (const machine of this.#running.keys()) this.#update(machine);
  }

  #release(code: Code): void {
    const version = this.#newest.version + 1;
    this.#newest = { version, code };
    // A node without any handlers stores no versions.
    if (code.length === 0) this.versions.isPromised = false;
    this.#world.say(
      () => `deploys ${version}: ${code.map((one) => `${one.name} ${one.pattern} ${one.hasState}`)}`,
    );
  }

  #update(machine: Machine): void {
    if (this.#running.get(machine) === this.#newest) return;
    this.#running.set(machine, this.#newest);
    machine.crash(0);
  }
}
