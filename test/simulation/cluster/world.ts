import { setImmediate } from "node:timers/promises";
import { require } from "../checks/finding.ts";
import { AsyncWorld } from "../world/async-world.ts";
import { type Random, streamOf } from "../world/random.ts";
import { WallClock } from "../world/wall-clock.ts";
import type { FaultName } from "./faults.ts";
import type { ClusterPlan } from "./plan.ts";

/** The end of a run waits for each client's last pause. */
const PAUSE_MS_MAX = 1_200_000;

/**
 * What all parts of a run on the simulated platform share. It proceeds in turns: one event of the scheduler,
 * and then all promises, until each waits again. That keeps asynchronous code deterministic.
 */
export class ClusterWorld extends AsyncWorld<ClusterPlan> {
  /** That of clients, Workers and runners. */
  readonly trueClock = new WallClock(this, { drift: 0, jumpMsMax: 0 });
  /** How many timers the deployed code and the monitors have run. */
  timers = 0;
  readonly #streams = new Map<string, Random>();
  readonly #afterTurn: (() => void)[] = [];

  /** The events so far. Timers don't count, because most only find that no deadline is due. */
  get events(): number {
    return this.scheduler.events - this.timers;
  }

  /** Each fault has its own random numbers. So a new fault only changes the seeds in which it strikes. */
  override randomFor(name: string): Random {
    const random = this.#streams.get(name) ?? streamOf(this.plan.seed, name);
    this.#streams.set(name, random);
    return random;
  }

  /** Whether a fault with a `chance` strikes now. */
  strikes(fault: FaultName): boolean {
    const chance = this.healed ? 0 : this.plan.faults[fault];
    const doesStrike = chance > 0 && this.randomFor(fault).chance(chance);
    if (doesStrike) this.#struck(fault);
    return doesStrike;
  }

  /** A random amount up to `max` if the fault strikes now, or else 0. Small amounts are more likely. */
  amountOf(fault: FaultName, max: number): number {
    return this.strikes(fault) ? this.randomFor(fault).float() ** 2 * max : 0;
  }

  /** Repeats a fault that has `everyS`, until the faults are over. `strike` returns false if it can't now. */
  every(fault: FaultName, strike: (random: Random) => unknown): void {
    const random = this.randomFor(fault);
    const everyMs = this.plan.faults[fault] * this.stretch;
    if (everyMs === 0) return;
    this.after(2 * everyMs * random.float(), () => {
      if (this.healed) return;
      if (strike(random) !== false) this.#struck(fault);
      this.every(fault, strike);
    });
  }

  /** At a slow pace, faults are this many times rarer, and last this many times longer. */
  get stretch(): number {
    return Math.max(1, this.plan.pace);
  }

  /** Lets a client think and act in turn, at the seed's pace. Resolves once the faults are over. */
  async loop(thinkMsMax: number, act: () => unknown): Promise<void> {
    // Workloads share a seed's load. Otherwise its events would be used up before the first fault is over.
    const factor = this.plan.pace * this.plan.workloads.length;
    for (;;) {
      const quietMs = Math.max(0, this.quietUntil - this.scheduler.now);
      await this.sleep(Math.min(PAUSE_MS_MAX, quietMs + this.random.float() * thinkMsMax * factor));
      if (this.healed) return;
      if (this.scheduler.now >= this.quietUntil) await act();
    }
  }

  /** Waits until `obstacle` names none. Throws a `Finding` after `timeoutMs`. */
  async eventually(property: string, timeoutMs: number, obstacle: () => unknown): Promise<void> {
    const since = this.scheduler.now;
    for (let left = await obstacle(); left; left = await obstacle()) {
      const waitedMs = this.scheduler.now - since;
      require(waitedMs < timeoutMs, property, () => String(left));
      await this.sleep(Math.min(1_000 + waitedMs / 3, timeoutMs - waitedMs + 1));
    }
  }

  /** A monitor's timer, which uses up none of the run's events. */
  observeAfter(ms: number, observe: () => void): void {
    this.after(ms, () => {
      this.timers += 1;
      observe();
    });
  }

  afterTurn(run: () => void): void {
    this.#afterTurn.push(run);
  }

  override async runUntil(isOver: () => boolean): Promise<void> {
    do {
      await setImmediate();
      while (this.errors.length === 0 && this.#afterTurn.length > 0) {
        for (const run of this.#afterTurn.splice(0)) run();
        await setImmediate();
      }
      if (this.errors.length > 0) throw this.errors[0];
    } while (!isOver() && this.scheduler.step());
  }

  #struck(fault: FaultName): void {
    this.coverage.count(`fault: ${fault}`);
    this.say(() => `fault: ${fault}`);
  }
}
