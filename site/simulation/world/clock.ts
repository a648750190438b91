/** A node's own clock. It may run too fast or too slow, and never goes back. */
export class LocalClock {
  readonly #worldNow: () => number;
  #rate = 1;
  #since = 0;
  #elapsed = 0;

  constructor(worldNow: () => number) {
    this.#worldNow = worldNow;
  }

  now(): number {
    return this.#elapsed + (this.#worldNow() - this.#since) * this.#rate;
  }

  /** How many of its ms pass in one ms of the world. */
  get rate(): number {
    return this.#rate;
  }

  set rate(rate: number) {
    this.#elapsed = this.now();
    this.#since = this.#worldNow();
    this.#rate = rate;
  }

  /** How long the world has to wait until this clock shows `time`: whole ms, so that it is certainly reached. */
  msUntil(time: number): number {
    return Math.max(0, Math.ceil((time - this.now()) / this.#rate));
  }
}
