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
  /** Until then no client asks for anything, ms. */
  quietUntil: number;
}

/** The world without the oracle of one shard. The simulation of splits has its own. */
export type Surroundings = Omit<World, "oracle">;
