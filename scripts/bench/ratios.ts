import type { Measured, Round } from "./compare.ts";
import { yardstickOf } from "./workloads.ts";

/**
 * The figures of each round against those of the yardstick in the same round. Null if that was not measured.
 */
export function ratiosOf({ workload, rounds }: Measured, all: readonly Measured[]): readonly Round[] | null {
  const yardstick = yardstickOf(workload);
  const unit = all.find(
    (each) => each.contender === yardstick.contender && each.workload === yardstick.workload,
  );
  if (unit === undefined) return null;
  return rounds.map((round, at) => roundOf((key) => round[key] / (unit.rounds[at]?.[key] ?? Number.NaN)));
}

export const roundOf = (value: (key: keyof Round) => number): Round => ({
  recordsPerSecond: value("recordsPerSecond"),
  p50Ms: value("p50Ms"),
  p99Ms: value("p99Ms"),
  processorUs: value("processorUs"),
});
