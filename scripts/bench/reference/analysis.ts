/** Turns the appends of a run into figures. */
import { roundTripMs } from "../../../src/protocol/platform/round-trips.ts";
import { quantile } from "../statistics.ts";
import type { Append, Phase } from "./run.ts";
import { regions } from "./workload.ts";

export type Period = Pick<Phase, "fromMs" | "toMs">;

/** An append is slow if it takes this many times the usual 90th percentile. */
const SLOW_FACTOR = 1.5;

/** After a fault, the farthest node may lead. A producer that was beside the old leader then needs this. */
const FARTHEST_MS = Math.max(...regions.flatMap((from) => regions.map((to) => roundTripMs(from, to))));

/** A second is normal if none of its appends fails, and at most this share is slow. */
const SLOW_SHARE_MAX = 0.1;

/** A recovery ends with this many normal seconds in a row. */
const NORMAL_SECONDS_MIN = 2;

/**
 * From then on no append may fail, and this share may be slow. We can't ask that every second is normal,
 * because the shared thread has a slow second now and then even without a fault.
 */
const LATER_SLOW_SHARE_MAX = 0.2;

export const isSuccess = ({ failure }: Append): boolean => failure === null;
export const isFailure = (append: Append): boolean => !isSuccess(append);
export const tookMs = ({ dueMs, endedMs }: Append): number => endedMs - dueMs;

export const dueIn = (appends: readonly Append[], { fromMs, toMs }: Period): readonly Append[] =>
  appends.filter(({ dueMs }) => dueMs >= fromMs && dueMs < toMs);

export const endedIn = (appends: readonly Append[], { fromMs, toMs }: Period): readonly Append[] =>
  appends.filter(({ endedMs }) => endedMs >= fromMs && endedMs < toMs);

export function secondsOf({ fromMs, toMs }: Period): readonly Period[] {
  return Array.from({ length: Math.round((toMs - fromMs) / 1_000) }, (_, second) => ({
    fromMs: fromMs + second * 1_000,
    toMs: fromMs + (second + 1) * 1_000,
  }));
}

/** A quantile of the latencies, or null if there are no appends. */
export function latencyMs(appends: readonly Append[], q: number): number | null {
  const sorted = appends.map(tookMs).sort((a, b) => a - b);
  return sorted.length === 0 ? null : quantile(sorted, q);
}

/** Whether the median append takes at most a second, and at most 5 % fail. */
export const keepsUp = (appends: readonly Append[]): boolean =>
  (latencyMs(appends, 0.5) ?? Infinity) <= 1_000 && appends.filter(isFailure).length <= 0.05 * appends.length;

/** The appends a second that were acknowledged within a period. */
export const goodput = (appends: readonly Append[], period: Period): number =>
  (1_000 * endedIn(appends, period).filter(isSuccess).length) / (period.toMs - period.fromMs);

/** The latency above which an append is slow, given a period without a fault. */
export const slowMs = (appends: readonly Append[], usual: Period): number =>
  SLOW_FACTOR * Math.max(FARTHEST_MS, latencyMs(endedIn(appends, usual).filter(isSuccess), 0.9) ?? 0);

/**
 * The time from the start of `after` until new appends succeed within `limitMs`, and keep doing so. Null if
 * they don't.
 */
export function recoveryMs(appends: readonly Append[], after: Period, limitMs: number): number | null {
  const isBad = (append: Append): boolean => isFailure(append) || tookMs(append) > limitMs;
  const isNormal = (due: readonly Append[], slowShare: number): boolean =>
    due.every(isSuccess) && due.filter(isBad).length <= slowShare * due.length;
  const seconds = secondsOf(after).map((second) => dueIn(appends, second));
  const isRecovered = (rest: typeof seconds): boolean =>
    rest.length >= NORMAL_SECONDS_MIN &&
    rest.slice(0, NORMAL_SECONDS_MIN).every((due) => isNormal(due, SLOW_SHARE_MAX)) &&
    isNormal(rest.flat(), LATER_SLOW_SHARE_MAX);
  const first = seconds.findIndex((_, at) => isRecovered(seconds.slice(at)));
  if (first === -1) return null;
  const lastBad = seconds.slice(0, first).flat().filter(isBad);
  return Math.max(0, ...lastBad.map(({ dueMs }) => dueMs - after.fromMs));
}

/** Counts equal values, as in "3 × overloaded, 1 × no-leader". */
export function tally(values: readonly unknown[]): string {
  return Array.from(Map.groupBy(values, String), ([value, { length }]) => `${length} × ${value}`).join(", ");
}

export const failuresOf = (appends: readonly Append[]): string =>
  tally(appends.filter(isFailure).map(({ failure }) => failure));

/** The median, and the 90th and 99th percentiles. */
export const latenciesOf = (appends: readonly Append[]): string =>
  [0.5, 0.9, 0.99].map((q) => latencyMs(appends, q)?.toFixed(0) ?? "–").join(" / ");
