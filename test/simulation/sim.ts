/** The command `npm run sim`, which searches a range of seeds in one of the simulations. */

import { availableParallelism } from "node:os";
import { integerOption, parseCommandLine, runProgram } from "../../scripts/options.ts";
import { faults } from "./cluster/faults.ts";
import { replayCommand, type Simulation, simulations } from "./replay-command.ts";
import { search, seedsFrom } from "./search.ts";
import { Summary } from "./summary.ts";

const SEEDS = "1000";

const USAGE = `Usage: npm run sim -- [options]

Simulates one cluster for each seed, with its clients and faults, and checks every step. Prints how often each fault
struck. Exits with 1 if a check fails, and prints the command that replays the seed.

  --mixed        Simulates the platform under the deployed classes. Each seed combines some workloads
  --cluster      The same, but only the log's workload: every method of the client
  --splits       The same, but only shards that split
  --handlers     The same, but only handlers: a chain over customers' logs, and a bank
  --states       The same, but only readers of states, and named timers
  --consumers    The same, but only workers that compete for a consumer
  --changes      The same, but only followers of prefixes
  --snapshots    Simulates Raft on the store alone, with members that need snapshots of the map
  --seeds N      The number of seeds (default ${SEEDS})
  --from SEED    The first seed (default 1)
  --events N     The number of events per seed before the faults stop (default: a few thousand)
  --jobs N       The number of threads (default: one for each core)
  --trace        Prints every event, and uses a single thread
  --first        Stops at the first finding
  --help         Shows this help`;

const natural = (name: string, text: string): number => integerOption(name, text, 0, Number.MAX_SAFE_INTEGER);

await runProgram(USAGE, async () => {
  const { values } = parseCommandLine({
    options: {
      mixed: { type: "boolean", default: false },
      splits: { type: "boolean", default: false },
      cluster: { type: "boolean", default: false },
      handlers: { type: "boolean", default: false },
      states: { type: "boolean", default: false },
      consumers: { type: "boolean", default: false },
      changes: { type: "boolean", default: false },
      snapshots: { type: "boolean", default: false },
      seeds: { type: "string", default: SEEDS },
      from: { type: "string", default: "1" },
      events: { type: "string" },
      jobs: { type: "string", default: String(availableParallelism()) },
      trace: { type: "boolean", default: false },
      first: { type: "boolean", default: false },
    },
  });
  const flags = Object.keys(simulations) as Simulation[];
  const simulation = flags.find((flag) => flag !== "core" && values[flag]) ?? "core";
  const seeds = seedsFrom(natural("from", values.from), natural("seeds", values.seeds));
  const events = natural("events", values.events ?? String(simulations[simulation]));
  const summary = new Summary();
  const { trace: readable, first: stopAtFirst } = values;
  const jobs = readable ? 1 : natural("jobs", values.jobs);

  await search(simulation, seeds, { events, jobs, stopAtFirst, readable }, (run) => {
    const { seed, lines, traceHash, finding } = run;
    summary.add(run);
    if (readable)
      console.log(`${lines.join("\n")}\nseed ${seed}: trace ${traceHash}, ${finding ?? "nothing found"}`);
    else if (finding !== null)
      console.log(`seed ${seed}: ${finding}\n  ${replayCommand(seed, events, simulation)}`);
  });

  console.log(summary.table());
  console.log(summary.faultsByWorkloads(Object.keys(faults)));
  console.log(summary.line());
  process.exitCode = summary.findings > 0 ? 1 : 0;
});
