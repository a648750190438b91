/** Samples are forgotten after this many intervals. */
const WINDOW_INTERVALS = 30;

/** One value for each recent interval that has any. */
export class SlidingWindow<T> {
  readonly #values = new Map<number, T>();

  get(interval: number): T | undefined {
    return this.#values.get(interval);
  }

  set(interval: number, value: T): void {
    this.#forgetBefore(interval);
    this.#values.set(interval, value);
  }

  /** The values of the window that ends with `interval`, oldest first. */
  upTo(interval: number): readonly T[] {
    this.#forgetBefore(interval);
    return [...this.#values.values()];
  }

  #forgetBefore(newest: number): void {
    for (const interval of this.#values.keys()) {
      if (interval > newest - WINDOW_INTERVALS) return;
      this.#values.delete(interval);
    }
  }
}
