/** Machines that are up, but slow or failing some of their calls. */

import type { Random } from "./random.ts";
import type { Surroundings } from "./world.ts";

/** What is wrong with a sick machine. Times are in milliseconds. */
export interface Symptoms {
  /** The share of its calls that fail, half of them after they were delivered. */
  readonly failing?: number;
  /** The share of the calls to it that the platform refuses as overloaded, however little it has to do. */
  readonly overloaded?: number;
  /** The share of its calls that stall, and for how long. */
  readonly stalling?: { readonly share: number; readonly ms: number };
  /** Whether its own calls neither fail nor stall. */
  readonly isInboundOnly?: boolean;
  /** How much longer its round trips take. */
  readonly linkMs?: number;
  /** How long its writes take. */
  readonly writeMs?: number;
  /** Whether these two times are only the longest, and most are much shorter: see `drawShare`. */
  readonly hasHeavyTail?: boolean;
  /** Whether only its links to other sick machines are slow, and those to Workers are not. */
  readonly isAmongSickOnly?: boolean;
  /** How long it takes to start. */
  readonly startMs?: number;
  readonly restartEveryMs?: number;
}

interface End {
  symptoms: Symptoms | null;
}

interface Patient extends End {
  readonly isUp: boolean;
  crash(downMs: number): void;
}

/** The faults that the figures are measured with, scaled to an election timeout. */
export function sicknessesAt(timeoutMs: number) {
  const stalling = { share: 0.1, ms: 5 * timeoutMs };
  return {
    "10 % fail": { failing: 0.1 },
    "30 % fail": { failing: 0.3 },
    "10 % stall": { stalling },
    "10 % stall inbound": { stalling, isInboundOnly: true },
    "slow links": { linkMs: 0.075 * timeoutMs },
    "slow writes": { writeMs: 0.15 * timeoutMs },
    restarts: { restartEveryMs: 2.5 * timeoutMs },
  } satisfies Record<string, Symptoms>;
}

/** The slowest that all nodes may be at once, according to the fault model. */
export const slowdowns = {
  writes: { writeMs: 1_000 },
  links: { linkMs: 2_000 },
  "heavy tails": { writeMs: 1_000, linkMs: 2_000, hasHeavyTail: true },
} satisfies Record<string, Symptoms>;

/**
 * The share of `writeMs` or `linkMs` that one write or call takes. A heavy tail is a Pareto distribution:
 * half of the draws are below a tenth, and one in twenty is the whole.
 */
export const drawShare = (symptoms: Symptoms | null, random: Random): number =>
  symptoms?.hasHeavyTail ? Math.min(1, 0.05 / random.float()) : 1;

/** Makes a machine sick until it is healed, or its `symptoms` are set to null. */
export function sicken({ scheduler }: Surroundings, machine: Patient, given: Symptoms): void {
  const symptoms = { ...given };
  machine.symptoms = symptoms;
  const restart = (): void => {
    if (machine.symptoms !== symptoms || symptoms.restartEveryMs === undefined) return;
    if (machine.isUp) machine.crash(0);
    scheduler.after(symptoms.restartEveryMs, restart);
  };
  scheduler.after(0, restart);
}

/** One way of a call. It runs `go` now, later or never. */
type Leg = (go: () => void) => void;

const atOnce: Leg = (go) => go();
const healthyCall = { there: atOnce, back: atOnce };

/** What the sickness of its ends adds to a call. Null stands for a Worker or a client. */
export function sickCall(
  { random, scheduler }: Pick<Surroundings, "random" | "scheduler">,
  from: End | null,
  to: End,
  fail: () => void,
): { readonly there: Leg; readonly back: Leg } {
  if (!from?.symptoms && !to.symptoms) return healthyCall;
  const wayMs = sickWayMs(from, to) * drawShare(to.symptoms, random);
  const legOf =
    (ms: number, isLost: boolean): Leg =>
    (go) =>
      void scheduler.after(ms, isLost ? fail : go);
  const ends = [from?.symptoms?.isInboundOnly ? null : from?.symptoms, to.symptoms];
  const isLost = ends.some((end) => random.chance(end?.failing ?? 0));
  const stallMs = ends.find((end) => random.chance(end?.stalling?.share ?? 0))?.stalling?.ms ?? 0;
  const hit = legOf(wayMs + stallMs, isLost);
  const spared = legOf(wayMs, false);
  return random.chance(0.5) ? { there: hit, back: spared } : { there: spared, back: hit };
}

/** What slow links add to one way. */
export function sickWayMs(from: End | null, to: End | null): number {
  const ends = [from?.symptoms, to?.symptoms];
  const times = ends.map((end) => end?.linkMs ?? 0);
  return (ends.some((end) => end?.isAmongSickOnly) ? Math.min(...times) : Math.max(...times)) / 2;
}
