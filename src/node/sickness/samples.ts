// What a node remembers of its recent RPCs and writes. Time is counted in intervals, of one second by
// default. Each interval adds one sample at most, so a busy node needs no more memory than a quiet one, and a
// burst of bad luck counts only once.

import { SlidingWindow } from "../sliding-window.ts";

/** Quartiles are taken over the newest samples, and only if there are enough. */
const SAMPLES_MAX = 12;
const SAMPLES_MIN = 5;

/** A peer that has answered no RPC in this many intervals with RPCs is down, rather than sick. */
const SILENT_INTERVALS = 3;

/** The lower and the upper quartile of some times, in ms. */
export interface Quartiles {
  readonly low: number;
  readonly high: number;
}

/** The recent RPCs of one node to one peer. */
export interface LinkSummary {
  readonly answers: number;
  /** Failures in a row count as one. Otherwise a single short outage would look like a failing link. */
  readonly failures: number;
  /** The number of intervals with such a failure. */
  readonly failingIntervals: number;
  /** How much longer an RPC takes than the distance explains. Null if there were too few. */
  readonly delay: Quartiles | null;
}

export function quartilesOf(samples: readonly number[]): Quartiles | null {
  if (samples.length < SAMPLES_MIN) return null;
  const sorted = samples.slice(-SAMPLES_MAX).sort((a, b) => a - b);
  const quarter = Math.floor(sorted.length / 4);
  return { low: Math.round(sorted[quarter] ?? 0), high: Math.round(sorted.at(-1 - quarter) ?? 0) };
}

interface IntervalRpcs {
  answers: number;
  failures: number;
  /** The delay of the fastest RPC. Others may have carried a large batch, or waited in a queue. */
  delayMs: number;
}

/** Records the RPCs to one peer. */
export class LinkSamples {
  readonly #rpcs = new SlidingWindow<IntervalRpcs>();
  #hasFailed = false;

  answered(interval: number, delayMs: number): void {
    const rpcs = this.#rpcsIn(interval);
    rpcs.answers += 1;
    rpcs.delayMs = Math.min(rpcs.delayMs, delayMs);
    this.#hasFailed = false;
  }

  failed(interval: number): void {
    const rpcs = this.#rpcsIn(interval);
    if (!this.#hasFailed) rpcs.failures += 1;
    this.#hasFailed = true;
  }

  /** Null if the peer was not called lately, or is down. */
  summary(interval: number): LinkSummary | null {
    const all = this.#rpcs.upTo(interval);
    if (all.slice(-SILENT_INTERVALS).every(({ answers }) => answers === 0)) return null;
    return {
      answers: all.reduce((sum, { answers }) => sum + answers, 0),
      failures: all.reduce((sum, { failures }) => sum + failures, 0),
      failingIntervals: all.filter(({ failures }) => failures > 0).length,
      delay: quartilesOf(all.filter(({ answers }) => answers > 0).map(({ delayMs }) => delayMs)),
    };
  }

  #rpcsIn(interval: number): IntervalRpcs {
    const known = this.#rpcs.get(interval);
    if (known !== undefined) return known;
    const rpcs = { answers: 0, failures: 0, delayMs: Number.POSITIVE_INFINITY };
    this.#rpcs.set(interval, rpcs);
    return rpcs;
  }
}
