/** The command `npm run sim:load`, which plays one scenario of open load and prints its figures. */

import { integerOption, parseCommandLine, runProgram } from "../../../../scripts/options.ts";
import { drawScenario, type Scenario, scenarios } from "./scenario.ts";
import { simulateLoad } from "./simulate.ts";

const USAGE = `Usage: npm run sim:load -- [options]

Simulates open load with an outage or a burst. Prints the requests of each second, and then a line of JSON with the
figures. Exits with 1 if a check fails.

  --scenario NAME  ${Object.keys(scenarios).join(", ")}
                   (default: the scenario that the seed draws)
  --seed SEED      The seed (default 1)
  --with JSON      Changes fields of the scenario, such as '{"isolates":5}'
  --trace          Prints every event
  --help           Shows this help`;

await runProgram(USAGE, async () => {
  const { values } = parseCommandLine({
    options: {
      scenario: { type: "string" },
      seed: { type: "string", default: "1" },
      with: { type: "string", default: "{}" },
      trace: { type: "boolean", default: false },
    },
  });
  const seed = integerOption("seed", values.seed, 0, Number.MAX_SAFE_INTEGER);
  const named: Readonly<Record<string, Scenario>> = scenarios;
  const chosen = values.scenario === undefined ? drawScenario(seed) : named[values.scenario];
  if (chosen === undefined) throw new Error(`There is no scenario "${values.scenario}".`);
  const scenario: Scenario = { ...chosen, ...JSON.parse(values.with) };
  const { lines, timeline, figures, finding } = await simulateLoad(seed, scenario, values.trace);
  console.log([...lines, ...timeline, JSON.stringify({ figures, finding })].join("\n"));
  process.exitCode = finding === null ? 0 : 1;
});
