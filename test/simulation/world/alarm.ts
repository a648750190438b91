import { require } from "../checks/finding.ts";
import type { Timer } from "./scheduler.ts";
import type { WallClock } from "./wall-clock.ts";
import type { Surroundings } from "./world.ts";

/** Alarms that are due at once still take a moment, as they do on the platform. */
const alarmMsMin = 0.1;
/** Each alarm is billed. A node that sets this many in a row for a time that has passed is in a busy loop. */
const overdueMax = 50;

/**
 * The one alarm of an object, as the platform keeps it. It outlives a crash. It may fire late, twice, or
 * never.
 */
export class Alarm {
  /** While this is set, only `fire` fires it. */
  isManual = false;
  readonly #world: Surroundings;
  readonly #clock: WallClock;
  readonly #fire: () => void;
  #set: { readonly timer: Timer; readonly at: number } | null = null;
  /** While the object is down, nothing fires before this. */
  #notBefore = 0;
  #overdue = 0;

  constructor(world: Surroundings, clock: WallClock, fire: () => void) {
    this.#world = world;
    this.#clock = clock;
    this.#fire = fire;
  }

  /** When it will fire, by the wall clock, or null if it is not set. */
  get at(): number | null {
    return this.#set?.at ?? null;
  }

  /** Sets it anew: it fires when the wall clock shows `at`. */
  set(at: number): void {
    const ms = this.#clock.until(at);
    this.#overdue = ms > alarmMsMin || this.isManual ? 0 : this.#overdue + 1;
    require(this.#overdue < overdueMax, "no busy loop", () => "a node sets one alarm after the other");
    this.#arm(Math.max(alarmMsMin, ms + this.#error()), at);
  }

  /** The platform forgets it. */
  clear(): void {
    this.#set?.timer.cancel();
    this.#set = null;
  }

  /** Fires it now, whether or not it is due. */
  fire(): void {
    this.clear();
    this.#fire();
  }

  /** An alarm that was being handled may be tried again. An alarm that has not fired yet survives. */
  crash(downMs: number): void {
    this.#notBefore = this.#world.scheduler.now + downMs;
    if (this.#set === null && this.#world.random.chance(0.5)) this.#arm(downMs, 0);
  }

  /** If it is set, it fires soon. A lost alarm stays lost. */
  heal(): void {
    this.#notBefore = 0;
    if (this.#set !== null) this.#arm(this.#world.random.float(), this.#set.at);
  }

  #arm(ms: number, at: number): void {
    this.#set?.timer.cancel();
    this.#set = { timer: this.#world.scheduler.after(ms, () => this.#due()), at };
  }

  #due(): void {
    if (this.isManual) return;
    const { random, plan, scheduler, healed, coverage } = this.#world;
    this.#set = null;
    if (scheduler.now < this.#notBefore) {
      this.#arm(this.#notBefore - scheduler.now + alarmMsMin, 0);
      return;
    }
    if (!healed && random.chance(plan.clock.alarmMissing)) {
      coverage.count("fault: alarm missing");
      return;
    }
    if (!healed && random.chance(plan.clock.alarmDoubled)) {
      coverage.count("fault: alarm doubled");
      scheduler.after(random.float() * plan.clock.alarmLateMsMax, this.#fire);
    }
    this.#fire();
  }

  #error(): number {
    const { random, plan, healed, coverage } = this.#world;
    const { alarmLate, alarmLateMsMax, alarmEarly } = plan.clock;
    if (healed) return 0;
    if (random.chance(alarmLate)) {
      coverage.count("fault: alarm late");
      return random.float() * alarmLateMsMax;
    }
    if (!random.chance(alarmEarly)) return 0;
    coverage.count("fault: alarm early");
    return -random.float() * alarmLateMsMax;
  }
}
