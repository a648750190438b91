import { measuredText } from "../../figures/conditions.ts";
import { UsageError } from "../../options.ts";
import { check } from "../check.ts";
import { type Choice, withYardsticks } from "../choice.ts";
import { type CompareOptions, compare } from "../compare.ts";
import { keptFigures } from "../figures.ts";
import { printTable } from "../table.ts";

/** Throws if Timberline takes more processor time than it did. */
export async function printCheck(
  options: Omit<CompareOptions, keyof Choice>,
  asked: Choice["workloads"],
): Promise<void> {
  const { processor } = keptFigures();
  const names = asked.filter((name) => processor.results.some(({ workload }) => workload === name));
  if (names.length === 0) throw new UsageError("--check has no kept figure for these workloads");
  const verdicts = check(await compare({ ...options, ...withYardsticks(names) }), processor.results);
  console.log("Processor time of Timberline against that of the yardstick");
  console.log(`Kept figures: ${measuredText(`with storage ${processor.storage}`, processor)}\n`);
  printTable(
    verdicts.map(({ workload, kept, now, verdict }) => ({
      workload,
      kept: kept.toPrecision(3),
      now: now.toPrecision(3),
      difference: `${((now / kept - 1) * 100).toFixed(0)} %`,
      verdict,
    })),
  );
  const more = verdicts.filter(({ verdict }) => verdict === "more").map(({ workload }) => workload);
  if (more.length > 0) throw new Error(`More processor time than kept: ${more.join(", ")}`);
}
