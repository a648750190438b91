import { UsageError } from "../../options.ts";
import { describeMachine, warnIfBusy } from "../machine.ts";
import type { Figure } from "../storage/figure.ts";
import { storageGoals } from "../storage/goals.ts";
import { printTable } from "../table.ts";

export const storageNames = Object.keys(storageGoals);

export async function printStorage(only: string, isQuick: boolean): Promise<void> {
  const names = only === "" ? storageNames : only.split(",");
  const unknown = names.find((name) => !storageNames.includes(name));
  if (unknown !== undefined) throw new UsageError(`--only knows no "${unknown}"`);
  warnIfBusy();
  const figures: Figure[] = [];
  for (const [name, measure] of Object.entries(storageGoals).filter(([one]) => names.includes(one))) {
    const began = performance.now();
    figures.push(...(await measure(isQuick)));
    console.error(`${name}: ${Math.round((performance.now() - began) / 1_000)} s`);
  }
  printTable(
    figures.map(({ what, value, goal, detail = "" }) => ({
      figure: what,
      measured: `${Number(value.toFixed(value < 10 ? 2 : 1))}${value > (goal ?? Infinity) ? " (missed)" : ""}`,
      goal: goal === undefined ? "" : `≤ ${goal}`,
      detail,
    })),
  );
  console.log(describeMachine());
}
