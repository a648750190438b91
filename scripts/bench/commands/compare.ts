import { writeFileSync } from "node:fs";
import { type CompareOptions, compare } from "../compare.ts";
import { describeMachine } from "../machine.ts";
import { printResults, resultsOf } from "../results.ts";

/** Prints the results, and also writes them into the file `json`. */
export async function printComparison(options: CompareOptions, json: string | undefined): Promise<void> {
  const machine = describeMachine();
  console.log(`${machine}\nMedians of ${options.rounds} rounds of ${options.seconds} s`);
  const results = resultsOf(await compare(options));
  printResults(results);
  if (json !== undefined) writeFileSync(json, `${JSON.stringify({ machine, results }, null, 2)}\n`);
}
