import { integerOption, namesIn } from "../../options.ts";
import { warnIfBusy } from "../machine.ts";
import { billGoals, measureAgedBill } from "../reference/aged-bill.ts";
import { failuresOf, isSuccess } from "../reference/analysis.ts";
import { Run } from "../reference/run.ts";
import { type Figure, type Rates, type Scenario, scenarios } from "../reference/scenarios.ts";
import { type ShopOptions, withReferenceShop } from "../reference/shop.ts";
import { printTimeline } from "../reference/timeline.ts";
import { producers } from "../reference/workload.ts";
import { printTable } from "../table.ts";

export const scenarioNames = Object.keys(scenarios);

const WARM_UP_S = 4;
const ONE_ISOLATE_RATE = 100;
const RATE_MAX = 5_000;

interface Options extends Omit<ShopOptions, "hasHandlers"> {
  readonly "no-handlers": boolean;
  readonly only: string;
  readonly rate: string;
  readonly capacity?: string;
  readonly timeline: boolean;
}

/** Prints a table for each scenario of the reference application. Sets the exit code if a goal is missed. */
export async function printReference(options: Options): Promise<void> {
  const rates: Rates = {
    usual: integerOption("rate", options.rate, 10, RATE_MAX),
    capacity:
      options.capacity === undefined ? undefined : integerOption("capacity", options.capacity, 10, RATE_MAX),
  };
  const named = new Set(namesIn("only", options.only, scenarioNames));
  if (named.has("overload") && rates.capacity === undefined) named.add("capacity");
  warnIfBusy();
  for (const [name, scenario] of Object.entries(scenarios)) {
    if (named.size > 0 && !named.has(name)) continue;
    console.log(`\n${name}: ${scenario.title}\n`);
    const hasHandlers = !options["no-handlers"] && !scenario.inOneIsolate;
    await withReferenceShop({ ...options, hasHandlers }, async (shop) => {
      const run = new Run(shop, scenario.inOneIsolate ? producers.slice(0, 1) : producers);
      const figures = measure(
        run,
        scenario,
        scenario.inOneIsolate ? { ...rates, usual: ONE_ISOLATE_RATE } : rates,
      );
      if (options.timeline) await printTimeline(run, figures);
      printFigures(await figures);
      printTotals(run);
    });
  }
}

export async function printAgedBill(): Promise<void> {
  printFigures(billGoals(await measureAgedBill()));
}

async function measure(run: Run, scenario: Scenario, rates: Rates): Promise<readonly Figure[]> {
  await run.load("warm-up", rates.usual / 2, WARM_UP_S);
  await run.drain();
  return scenario.measure(run, rates);
}

function printFigures(figures: readonly Figure[]): void {
  printTable(
    figures.map(({ what, measured, goal }) => ({
      "": what,
      measured,
      goal: goal?.text ?? "",
      holds: goal === undefined ? "" : goal.holds ? "yes" : "NO",
    })),
  );
  if (figures.some(({ goal }) => goal?.holds === false)) process.exitCode = 1;
}

function printTotals({ appends }: Run): void {
  const lateMs = appends.reduce((most, { dueMs, sentMs }) => Math.max(most, sentMs - dueMs), 0);
  console.log(
    `\n${appends.filter(isSuccess).length} of ${appends.length} appends succeeded.`,
    failuresOf(appends),
  );
  console.log(`The load generator was at most ${lateMs.toFixed(0)} ms late.`);
}
