/** Waits; rejects with the signal's reason as soon as it is aborted. */
export async function pause(ms: number, signal?: AbortSignal): Promise<void> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const over = new Promise<void>((resolve) => {
    timer = setTimeout(resolve, ms);
  });
  await within(over, signal).finally(() => clearTimeout(timer ?? 0));
}

const backoffMsMin = 100;
const backoffMsMax = 5_000;

/** How long to wait before attempt `attempt + 1`, ms: random, so that clients do not come back all at once. */
export function backoffMs(attempt: number): number {
  return Math.random() * Math.min(backoffMsMax, backoffMsMin * 2 ** attempt);
}

/** The result of a promise. Rejects with the signal's reason as soon as it is aborted. */
export function within<T>(promise: Promise<T>, signal?: AbortSignal): Promise<T> {
  if (signal === undefined) return promise;
  return new Promise((resolve, reject) => {
    const release = whenAborted(signal, () => reject(signal.reason));
    promise.then(resolve, reject).finally(release);
  });
}

/** The callbacks that wait for one signal. They share one listener. */
class Stops {
  readonly #signal: AbortSignal;
  readonly #all = new Set<() => void>();

  constructor(signal: AbortSignal) {
    this.#signal = signal;
  }

  add(stop: () => void): void {
    if (this.#all.size === 0) this.#signal.addEventListener("abort", this.#stopAll);
    this.#all.add(stop);
  }

  remove(stop: () => void): void {
    this.#all.delete(stop);
    if (this.#all.size === 0) this.#signal.removeEventListener("abort", this.#stopAll);
  }

  readonly #stopAll = (): void => {
    for (const stop of this.#all) stop();
  };
}

const stopsOf = new WeakMap<AbortSignal, Stops>();

/**
 * Calls `stop` when the signal is aborted, or at once if it already is. Returns a function that ends the wait.
 *
 * A signal may live for months, and serve many requests at once. It gets one listener for all of them: Node warns of more than
 * ten listeners, and Node 20 leaks memory with each `AbortSignal.any` of a signal.
 */
export function whenAborted(signal: AbortSignal, stop: () => void): () => void {
  const stops = stopsOf.get(signal) ?? new Stops(signal);
  stopsOf.set(signal, stops);
  stops.add(stop);
  if (signal.aborted) stop();
  return () => stops.remove(stop);
}
