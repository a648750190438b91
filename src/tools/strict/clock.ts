/**
 * Cloudflare's clock and timers. They guard against Spectre, and differ from local workerd's in two ways:
 *
 * - The time only advances with I/O. So code can't see how long it has computed, and a loop that yields
 *   "after 10 ms" never yields.
 * - The time never passes a timer that is pending or running, and a delay is cut to whole milliseconds. So a
 *   loop that waits for the last 0.4 ms never ends.
 */

/** These are taken before `watchGlobals` replaces them. */
const machine = {
  now: Date.now,
  setTimeout: setTimeout.bind(globalThis),
  clearTimeout: clearTimeout.bind(globalThis),
};

/** How many turns of the microtask queue a reading lasts after its last use. Each event pays for them. */
const TURNS = 50;

/**
 * Keeps a reading of the clock while code runs on.
 *
 * workerd doesn't tell us when I/O completes, and we don't wrap all of it: think of a body's next chunk. But
 * no I/O completes while microtasks are queued. So a chain of them holds the reading, which thus can't
 * outlast any wait. A timer could, and would also delay the program's own timers.
 */
class Reading {
  readonly #time: number;
  #turnsLeft = TURNS;

  constructor(time: number) {
    this.#time = time;
    void this.#hold();
  }

  get isHeld(): boolean {
    return this.#turnsLeft > 0;
  }

  use(): number {
    this.#turnsLeft = TURNS;
    return this.#time;
  }

  async #hold(): Promise<void> {
    while (--this.#turnsLeft > 0) await null;
  }
}

interface Timer {
  /** When it is due, in ms since the epoch. */
  at: number;
  /** The machine's timer that currently waits for it. */
  machineId: number;
  /** The pending timers of its I/O context, in the order in which they fire. */
  readonly queue: Timer[];
}

/**
 * The pending timers of all I/O contexts, by the id that the program has. The runtime calls a socket's
 * listeners without the `env` that tells us their context, and they clear timers too.
 */
const timers = new Map<number | null, Timer>();

/** A timer that is this late has ended with its request or its object. Nothing tells us about that. */
const DROPPED_AFTER_MS = 60_000;
let sweptAt = 0;

function forgetDroppedTimers(): void {
  const now = machine.now();
  if (now < sweptAt + DROPPED_AFTER_MS) return;
  sweptAt = now;
  for (const [id, { at }] of timers) if (at < now - DROPPED_AFTER_MS) forget(id);
}

function forget(id: number | null): void {
  const timer = timers.get(id);
  timers.delete(id);
  timer?.queue.splice(timer.queue.indexOf(timer), 1);
}

/** Stands in for `clearTimeout` and `clearInterval`. */
export function clearTimer(id: number | null): void {
  machine.clearTimeout(timers.get(id)?.machineId ?? id);
  forget(id);
}

/** The clock of one I/O context, and the timers that hold it back. */
export class StrictClock {
  readonly #queue: Timer[] = [];
  #reading: Reading | null = null;

  /** Milliseconds since the epoch. */
  now(): number {
    if (!this.#reading?.isHeld) this.#reading = new Reading(machine.now());
    return Math.min(this.#reading.use(), this.#queue[0]?.at ?? Number.POSITIVE_INFINITY);
  }

  /** Each event takes a new reading. An object's reset drops the microtasks that would release the last. */
  beginEvent(): void {
    this.#reading = null;
  }

  /** Stands in for `setTimeout`, or for `setInterval` if it `repeats`. Returns the timer's id. */
  setTimer(run: () => void, ms: number | undefined, repeats: boolean): number {
    const delayMs = Math.max(0, Math.trunc(Number(ms)) || 0);
    const queue = this.#queue;
    const timer = { at: this.now() + delayMs, machineId: 0, queue };

    const wait = (): number => {
      timer.machineId = machine.setTimeout(fire, timer.at - machine.now());
      return timer.machineId;
    };
    const enqueue = (): void => {
      queue.splice(queue.findLastIndex(({ at }) => at <= timer.at) + 1, 0, timer);
      timers.set(id, timer);
    };
    const fire = (): void => {
      // The machine fires overdue timers in the order in which they were set, and not by their times.
      if (queue.indexOf(timer) > 0 || machine.now() < timer.at) {
        wait();
        return;
      }
      forget(id);
      this.#reading = new Reading(timer.at);
      if (repeats) {
        timer.at += delayMs;
        wait();
        enqueue();
      }
      run();
    };

    forgetDroppedTimers();
    const id = wait();
    enqueue();
    return id;
  }
}
