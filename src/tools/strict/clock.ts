/**
 * On Cloudflare, the time only advances with I/O. So code can't see how long it has computed, and a loop that
 * yields "after 10 ms" never yields. In workerd the time always advances, which would hide that.
 */

/** How many turns of the microtask queue a reading lasts after its last use. Each event pays for them. */
const TURNS = 50;

/**
 * Keeps the readings of one I/O context while its code runs on.
 *
 * workerd doesn't tell us when I/O completes, and we don't wrap all of it: think of a body's next chunk. But
 * no I/O completes while microtasks are queued. So a chain of them holds the reading, which thus can't
 * outlast any wait. A timer could, and would also delay the program's own timers.
 */
export class FrozenClock {
  readonly #readings = new Map<() => number, number>();
  #turnsLeft = 0;

  read(source: () => number): number {
    const isHeld = this.#turnsLeft > 0;
    this.#turnsLeft = TURNS;
    if (!isHeld) void this.#hold();
    const reading = this.#readings.get(source) ?? source();
    this.#readings.set(source, reading);
    return reading;
  }

  async #hold(): Promise<void> {
    while (--this.#turnsLeft > 0) await null;
    this.#readings.clear();
  }
}
