import type { Measured } from "./compare.ts";
import { ratiosOf } from "./ratios.ts";
import type { Result } from "./results.ts";
import { median, quantile } from "./statistics.ts";
import type { WorkloadName } from "./workloads.ts";

/** How far the processor time may be above the kept figure: other processors have other costs. */
const TOLERANCE = 0.05;
/** If the rounds are further apart, they say nothing. */
const SPREAD_MAX = 0.25;

export interface Verdict {
  readonly workload: WorkloadName;
  /** Processor time of Timberline against the yardstick. */
  readonly kept: number;
  readonly now: number;
  readonly verdict: "as kept" | "less" | "more" | "unsure";
}

/**
 * Compares Timberline's processor times with those that the repository keeps. Both are ratios to a yardstick
 * of the same rounds, so neither the speed of the machine nor its load counts.
 */
export function check(measured: readonly Measured[], figures: readonly Result[]): readonly Verdict[] {
  const own = measured.filter(({ contender }) => contender === "timberline");
  return own.flatMap((each) => {
    const { workload } = each;
    const kept = figures.find((old) => old.workload === workload && old.contender === "timberline");
    const ratios = ratiosOf(each, measured)?.map(({ processorUs }) => processorUs);
    if (kept?.ratios == null || ratios === undefined) return [];
    const { processorUs } = kept.ratios;
    return [{ workload, kept: processorUs, now: median(ratios), verdict: verdictOn(ratios, processorUs) }];
  });
}

/** The middle half of the rounds decides, so that a few disturbed rounds do not. */
function verdictOn(ratios: readonly number[], kept: number): Verdict["verdict"] {
  const sorted = ratios.toSorted((a, b) => a - b);
  const [low, high] = [quantile(sorted, 0.25), quantile(sorted, 0.75)];
  if (low > kept * (1 + TOLERANCE)) return "more";
  if (high < kept * (1 - TOLERANCE)) return "less";
  return high - low > kept * SPREAD_MAX ? "unsure" : "as kept";
}
