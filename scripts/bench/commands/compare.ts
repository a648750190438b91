import { type CompareOptions, compare } from "../compare.ts";
import { describeMachine } from "../machine.ts";
import { printResults, resultsOf } from "../results.ts";

export async function printComparison(options: CompareOptions): Promise<void> {
  console.log(`${describeMachine()}\nMedians of ${options.rounds} rounds of ${options.seconds} s`);
  printResults(resultsOf(await compare(options)));
}
