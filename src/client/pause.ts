import { startPlainTimer } from "../isolate/timers.ts";

/** Waits for `ms`, or rejects with the signal's reason as soon as it aborts. */
export async function pause(ms: number, signal?: AbortSignal): Promise<void> {
  let cancelTimer: (() => void) | undefined;
  const over = new Promise<void>((resolve) => {
    cancelTimer = startPlainTimer(ms, resolve);
  });
  await unlessAborted(over, signal).finally(() => cancelTimer?.());
}

const BACKOFF_MS_MIN = 100;
/** Short enough that a client is back within five seconds of the end of an outage. */
const BACKOFF_MS_MAX = 4_000;

/**
 * Exponential backoff with full jitter, so that clients don't all come back at the same moment. It is never
 * shorter than `retryAfterMs`. A server gives that same time to all clients, so it gets jitter too.
 */
export function backoffMs(attempt: number, retryAfterMs = 0): number {
  const longestMs = Math.min(BACKOFF_MS_MAX, BACKOFF_MS_MIN * 2 ** attempt);
  const jitterMs = Math.max(longestMs - retryAfterMs, Math.min(retryAfterMs, BACKOFF_MS_MAX));
  return retryAfterMs + Math.random() * jitterMs;
}

/** Awaits a promise, or rejects with the signal's reason as soon as it aborts. */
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
 * Calls `stop` when the signal aborts, or immediately if it already has. Returns a function that
 * unsubscribes.
 *
 * A signal may live for months and serve many requests at a time, so they all share one listener. Node warns
 * about more than ten listeners, and Node 20 leaks memory with each `AbortSignal.any` on such a signal.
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

/**
 * A signal that aborts as soon as one of two does. Safari before 17.4 has no `AbortSignal.any`. We prefer it
 * elsewhere, because it lets go of a pair that never aborts.
 */
export function eitherSignal(given: AbortSignal | undefined, own: AbortSignal): AbortSignal {
  if (given === undefined) return own;
  if (AbortSignal.any) return AbortSignal.any([given, own]);
  const either = new AbortController();
  for (const signal of [given, own]) {
    const release = whenAborted(signal, () => either.abort(signal.reason));
    whenAborted(either.signal, release);
  }
  return either.signal;
}
