import type { Measured, Round } from "./compare.ts";
import type { ContenderName } from "./contenders.ts";
import { ratiosOf, roundOf } from "./ratios.ts";
import { median } from "./statistics.ts";
import { printTable } from "./table.ts";
import { type WorkloadName, workloads, yardstickOf } from "./workloads.ts";

/** How a contender did, over all rounds. */
export interface Result {
  readonly workload: WorkloadName;
  readonly contender: ContenderName;
  readonly medians: Round;
  /**
   * Against the yardstick, in each round, because the load on the machine changes meanwhile. Null if it was
   * not measured.
   */
  readonly ratios: Round | null;
}

export function resultsOf(measured: readonly Measured[]): readonly Result[] {
  return measured.map((each) => {
    const ratios = ratiosOf(each, measured);
    return {
      workload: each.workload,
      contender: each.contender,
      medians: mediansOf(each.rounds),
      ratios: ratios && mediansOf(ratios),
    };
  });
}

const mediansOf = (rounds: readonly Round[]): Round =>
  roundOf((key) => median(rounds.map((round) => round[key])));

/** A table for each workload. */
export function printResults(results: readonly Result[]): void {
  for (const [workload, of] of Map.groupBy(results, (result) => result.workload)) {
    console.log(`\n${workloads[workload].title} (${workload})\n`);
    printTable(of.map(rowOf));
  }
}

function rowOf({ workload, contender, medians, ratios }: Result): Readonly<Record<string, string>> {
  const yardstick = yardstickOf(workload);
  const row = {
    contender,
    "records/s": medians.recordsPerSecond.toFixed(0),
    "p50 ms": short(medians.p50Ms),
    "p99 ms": short(medians.p99Ms),
    "processor µs/record": short(medians.processorUs),
  };
  if (ratios === null) return row;
  const unit =
    yardstick.workload === workload ? yardstick.contender : `${yardstick.contender}'s ${yardstick.workload}`;
  return {
    ...row,
    [`against ${unit}: records/s`]: short(ratios.recordsPerSecond),
    p50: short(ratios.p50Ms),
    processor: short(ratios.processorUs),
  };
}

/** Three digits that mean something. */
const short = (value: number): string => (value >= 100 ? value.toFixed(0) : value.toPrecision(3));
