import type { Oracle } from "../checks/oracle.ts";
import type { Plan } from "./plan.ts";
import type { Random } from "./random.ts";
import type { Scheduler } from "./scheduler.ts";
import type { Coverage, Trace } from "./trace.ts";

/** What all parts of a run share. */
export interface World {
  readonly plan: Plan;
  readonly random: Random;
  readonly scheduler: Scheduler;
  readonly trace: Trace;
  readonly coverage: Coverage;
  readonly oracle: Oracle;
  /** Set when the faults are over: from then on nothing fails. */
  healed: boolean;
  /** Until then no client asks for anything, in milliseconds. */
  quietUntil: number;
}

/** The world without the oracle of one shard. The simulation of splits has its own. */
export type Surroundings = Omit<World, "oracle">;

/** Whether a fault strikes now. */
export function strikes(world: Surroundings, chance: number, fault: string): boolean {
  const doesStrike = !world.healed && world.random.chance(chance);
  if (doesStrike) world.coverage.count(`fault: ${fault}`);
  return doesStrike;
}

/** Repeats an action until the faults are over, about once in `everyMs`, or 0 for never. */
export function repeat(world: Surroundings, everyMs: number, act: () => void): void {
  if (everyMs === 0) return;
  world.scheduler.after(2 * everyMs * world.random.float(), () => {
    if (world.healed) return;
    act();
    repeat(world, everyMs, act);
  });
}
