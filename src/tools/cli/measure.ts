import { setTimeout } from "node:timers/promises";

/** The throughput and latency of a series of requests. */
export interface LoadMeasurement {
  readonly perSecond: number;
  readonly medianMs: number;
  readonly p99Ms: number;
}

/**
 * Keeps `writers` requests in flight for as long as `shouldContinue` returns true. Throws if a request fails.
 */
export async function measure(
  writers: number,
  shouldContinue: (passedMs: number) => boolean,
  request: () => Promise<unknown>,
): Promise<LoadMeasurement> {
  const tookMs: number[] = [];
  const startedAt = performance.now();
  const write = async (): Promise<void> => {
    while (shouldContinue(performance.now() - startedAt)) {
      const sentAt = performance.now();
      await request();
      tookMs.push(performance.now() - sentAt);
    }
  };
  await Promise.all(Array.from({ length: writers }, write));
  const seconds = (performance.now() - startedAt) / 1_000;
  tookMs.sort((a, b) => a - b);
  const below = (share: number): number => rounded(tookMs[Math.floor(tookMs.length * share)] ?? 0);
  return { perSecond: rounded(tookMs.length / seconds), medianMs: below(0.5), p99Ms: below(0.99) };
}

/** Rounds to one decimal. */
const rounded = (value: number): number => Math.round(value * 10) / 10;

/** Starts `action` at a fixed rate without waiting for earlier calls, and resolves with all the results. */
export async function runAtFixedRate<T>(
  {
    rate,
    seconds,
    signal,
  }: { readonly rate: number; readonly seconds: number; readonly signal?: AbortSignal },
  action: () => Promise<T>,
): Promise<readonly T[]> {
  const startedAt = performance.now();
  const results: Promise<T>[] = [];
  for (let at = 0; at < rate * seconds; at++) {
    await setTimeout(Math.max(0, startedAt + (at * 1_000) / rate - performance.now()), undefined, { signal });
    results.push(action());
  }
  return Promise.all(results);
}
