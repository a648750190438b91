import type { Definition } from "../../../../src/handlers/runner/definition.ts";
import type { Machine } from "../../splits/machine.ts";
import type { SplitWorld } from "../../splits/world.ts";
import type { Random } from "../../world/random.ts";
import { VersionAudit } from "./versions.ts";

export type Code = readonly Definition[];

export interface Release {
  readonly version: number;
  readonly code: Code;
}

/** What a deployment makes of a handler: it stays, is replaced with its variant, or is removed. */
export const drawVariant = (random: Random, usual: Definition, ...variant: Code): Code =>
  random.pick([[usual], [usual], [usual], variant, variant, []]);

/**
 * The release on each machine. Writers get a new one at once, and the machines restart one by one. A runner
 * keeps its release until it resets itself, or until the faults are over.
 */
export class Deployments {
  readonly versions = new VersionAudit();
  readonly #world: SplitWorld;
  readonly #running = new Map<Machine, Release>();
  /** When a machine last stopped running each release. */
  readonly #leftAt = new Map<Release, number>();
  #newest: Release;

  constructor(world: SplitWorld, code: Code) {
    this.#world = world;
    this.#newest = { version: 0, code };
  }

  get newest(): Release {
    return this.#newest;
  }

  releaseOf(machine: Machine): Release {
    if (!this.#running.has(machine)) this.#running.set(machine, this.#newest);
    return this.#running.get(machine) ?? this.#newest;
  }

  /** The patterns that a handler has had on any machine, from the time `since` until now. */
  patternsOf(handler: string, since: number): readonly string[] {
    const left = [...this.#leftAt].filter(([, at]) => at >= since).map(([release]) => release);
    const definitions = [...left, ...this.#running.values()].flatMap(({ code }) => code);
    return [...new Set(definitions.filter(({ name }) => name === handler).map(({ pattern }) => pattern))];
  }

  /** A runner that starts during a rollout may be ahead of its node. */
  drawForRunner(machine: Machine): Release {
    const own = this.releaseOf(machine);
    return own === this.#newest ? own : this.#world.random.pick([own, this.#newest]);
  }

  start(drawCode: () => Code): void {
    const world = this.#world;
    const { random } = world;
    // A leader whose clock is a minute off takes a rollout for a rollback.
    this.versions.isPromised = world.plan.clock.jumpEveryMs === 0;
    world.repeat(3_000, () => this.rollOut(drawCode(), random.pick([0, 2_000])));
  }

  /** Each machine restarts with the new code within `spreadMs`. */
  rollOut(code: Code, spreadMs: number): void {
    const { random, scheduler, coverage } = this.#world;
    this.#release(code);
    coverage.count("fault: a deployment");
    for (const machine of this.#running.keys())
      scheduler.after(random.float() * spreadMs, () => this.#update(machine));
  }

  /** Deploys the last code everywhere at once. */
  end(code: Code): void {
    this.#release(code);
    this.finishRollout();
  }

  finishRollout(): void {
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
    const release = this.releaseOf(machine);
    if (release === this.#newest) return;
    this.#leftAt.set(release, this.#world.scheduler.now);
    this.#running.set(machine, this.#newest);
    machine.crash(0);
  }
}
