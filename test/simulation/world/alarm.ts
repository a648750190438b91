import { require } from "../checks/finding.ts";
import type { Timer } from "./scheduler.ts";
import type { WallClock } from "./wall-clock.ts";
import { amountOf, type Surroundings, strikes } from "./world.ts";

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
  readonly #fire: (at: number) => void;
  #set: { readonly timer: Timer; readonly at: number } | null = null;
  /** While the object is down, nothing fires before this. */
  #notBefore = 0;
  #overdue = 0;

  constructor(world: Surroundings, clock: WallClock, fire: (at: number) => void) {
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
    this.#fire(this.#clock.now());
  }

  /** Its object is down until this virtual time. */
  holdUntil(time: number): void {
    this.#notBefore = time;
  }

  /** An alarm that was being handled may be tried again. An alarm that has not fired yet survives. */
  crash(downMs: number): void {
    this.holdUntil(this.#world.scheduler.now + downMs);
    if (this.#set === null && this.#world.random.chance(0.5)) this.#arm(downMs, 0);
  }

  /** If it is set, it fires soon. A lost alarm stays lost. */
  heal(): void {
    this.#notBefore = 0;
    if (this.#set !== null) this.#arm(this.#world.random.float(), this.#set.at);
  }

  #arm(ms: number, at: number): void {
    this.#set?.timer.cancel();
    this.#set = { timer: this.#world.scheduler.after(ms, () => this.#due(at)), at };
  }

  #due(at: number): void {
    if (this.isManual) return;
    const world = this.#world;
    const { plan, scheduler } = world;
    this.#set = null;
    if (scheduler.now < this.#notBefore) {
      this.#arm(this.#notBefore - scheduler.now + alarmMsMin, 0);
      return;
    }
    if (strikes(world, plan.clock.alarmMissing, "alarm missing")) return;
    const againMs = amountOf(world, plan.clock.alarmDoubled, "alarm doubled", plan.clock.alarmLateMsMax);
    if (againMs > 0) scheduler.after(againMs, () => this.#fire(at));
    this.#fire(at);
  }

  #error(): number {
    const world = this.#world;
    const { alarmLate, alarmLateMsMax: max, alarmEarly } = world.plan.clock;
    return amountOf(world, alarmLate, "alarm late", max) || -amountOf(world, alarmEarly, "alarm early", max);
  }
}
