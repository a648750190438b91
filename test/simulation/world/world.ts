import type { Oracle } from "../checks/oracle.ts";
import type { MachinePlan, Plan } from "./plan.ts";
import { Random } from "./random.ts";
import { Scheduler } from "./scheduler.ts";
import { Coverage, Trace } from "./trace.ts";

/** What all parts of a run share. */
export class Surroundings<P extends MachinePlan = MachinePlan> {
  readonly plan: P;
  readonly random: Random;
  readonly scheduler = new Scheduler();
  readonly trace: Trace;
  readonly coverage = new Coverage();
  /** Set when the faults are over: from then on nothing fails. */
  healed = false;
  /** Until then no client asks for anything, in milliseconds. */
  quietUntil = 0;

  constructor(seed: number, readable: boolean, plan: P) {
    this.plan = plan;
    // The plan is drawn from the seed itself, so the run needs a different sequence.
    this.random = new Random(~seed);
    this.trace = new Trace(readable);
  }

  get timeoutMs(): number {
    return this.plan.options.electionTimeoutMs;
  }

  say(describe: () => string): void {
    this.trace.say(this.scheduler.now, describe);
  }

  /** Only the simulated platform gives each fault its own random numbers. */
  randomFor(_fault: string): Random {
    return this.random;
  }

  /** Repeats an action until the faults are over, about once in `everyMs`, or 0 for never. */
  repeat(everyMs: number, act: () => void): void {
    if (everyMs === 0) return;
    this.scheduler.after(2 * everyMs * this.random.float(), () => {
      if (this.healed) return;
      act();
      this.repeat(everyMs, act);
    });
  }

  /** Sums up the run. Its trace ends with its plan. */
  result(seed: number, finding: string | null, events = this.scheduler.events) {
    const { trace, coverage } = this;
    this.say(() => JSON.stringify(this.plan));
    return {
      seed,
      events,
      finding,
      traceHash: trace.hash,
      lines: trace.lines ?? [],
      coverage: coverage.counts,
    };
  }
}

/** The simulation of the core has one shard, and so one oracle. */
export interface World extends Surroundings<Plan> {
  readonly oracle: Oracle;
}

/** Whether a fault strikes now. */
export function strikes(world: Surroundings, chance: number, fault: string): boolean {
  const doesStrike = !world.healed && world.randomFor(fault).chance(chance);
  if (doesStrike) world.coverage.count(`fault: ${fault}`);
  return doesStrike;
}

/** A random amount up to `max` if a fault strikes now, or else 0. */
export const amountOf = (world: Surroundings, chance: number, fault: string, max: number): number =>
  strikes(world, chance, fault) ? world.randomFor(fault).float() * max : 0;

/** From time to time no client asks for anything for a while. */
export function startQuietPeriods(world: Surroundings<Plan>): void {
  const { quietEveryMs, quietMsMax } = world.plan.clients;
  world.repeat(quietEveryMs, () => {
    world.quietUntil = world.scheduler.now + quietMsMax * world.random.float();
  });
}
