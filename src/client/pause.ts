/** Waits; rejects with the signal's reason as soon as it is aborted. */
export async function pause(ms: number, signal?: AbortSignal): Promise<void> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const over = new Promise<void>((resolve) => {
    timer = setTimeout(resolve, ms);
  });
  await unlessAborted(over, signal).finally(() => clearTimeout(timer ?? 0));
}

const BACKOFF_MS_MIN = 100;
const BACKOFF_MS_MAX = 5_000;

/**
 * How long to wait before attempt `attempt + 1`, ms: random, so that clients do not come back all at once.
 */
export function backoffMs(attempt: number): number {
  return Math.random() * Math.min(BACKOFF_MS_MAX, BACKOFF_MS_MIN * 2 ** attempt);
}

/** The result of a promise. Rejects with the signal's reason as soon as it is aborted. */
export function unlessAborted<T>(promise: Promise<T>, signal?: AbortSignal): Promise<T> {
  if (signal === undefined) return promise;
  return new Promise((resolve, reject) => {
    const release = whenAborted(signal, () => reject(signal.reason));
    promise.then(resolve, reject).finally(release);
  });
}

/** The callbacks that wait for one signal. They share one listener. */
class Stops extends Set<() => void> {
  readonly listener = (): void => {
    for (const stop of this) stop();
  };
}

const stopsOf = new WeakMap<AbortSignal, Stops>();

/**
 * Calls `stop` when the signal is aborted, or at once if it already is. Returns a function that ends the
 * wait.
 *
 * A signal may live for months, and serve many requests at once. It gets one listener for all of them: Node
 * warns of more than ten listeners, and Node 20 leaks memory with each `AbortSignal.any` of a signal.
 */
export function whenAborted(signal: AbortSignal, stop: () => void): () => void {
  const stops = stopsOf.get(signal) ?? new Stops();
  if (stops.size === 0) signal.addEventListener("abort", stops.listener);
  stopsOf.set(signal, stops.add(stop));
  if (signal.aborted) stop();
  return () => {
    stops.delete(stop);
    if (stops.size === 0) signal.removeEventListener("abort", stops.listener);
  };
}
