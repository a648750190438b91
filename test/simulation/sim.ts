/** The command `npm run sim`, which searches a range of seeds in one of the simulations. */

import { availableParallelism } from "node:os";
import { URL } from "node:url";
import { integerOption, parseCommandLine, runProgram } from "../../scripts/options.ts";
import { defaultEvents, replayCommand, simulations, splitEvents } from "./replay-command.ts";
import { search, seedsFrom } from "./search.ts";
import { Summary } from "./summary.ts";

const SEEDS = "1000";

const USAGE = `Usage: npm run sim -- [options]

Simulates one cluster for each seed, with its clients and faults, and checks every step. Prints how often each fault
struck. Exits with 1 if a check fails, and prints the command that replays the seed.

  --splits       Simulates several shards that split, instead of one shard
  --cluster      Simulates the whole path: client, Worker, routing, nodes and storage
  --handlers     Simulates handlers on that path: a chain over customers' logs, and a bank
  --states       Simulates readers of states, and named timers, on that path
  --snapshots    Simulates Raft on the store alone, with members that need snapshots of the map
  --seeds N      The number of seeds (default ${SEEDS})
  --from SEED    The first seed (default 1)
  --events N     The number of events per seed before the faults stop (default ${defaultEvents};
                 with --splits ${splitEvents}, with --cluster ${simulations.cluster.events},
                 with --handlers ${simulations.handlers.events}, with --states ${simulations.states.events},
                 with --snapshots ${simulations.snapshots.events})
  --jobs N       The number of threads (default: one for each core)
  --trace        Prints every event, and uses a single thread
  --first        Stops at the first finding
  --help         Shows this help`;

const natural = (name: string, text: string): number => integerOption(name, text, 0, Number.MAX_SAFE_INTEGER);

await runProgram(USAGE, async () => {
  const { values } = parseCommandLine({
    options: {
      splits: { type: "boolean", default: false },
      cluster: { type: "boolean", default: false },
      handlers: { type: "boolean", default: false },
      states: { type: "boolean", default: false },
      snapshots: { type: "boolean", default: false },
      seeds: { type: "string", default: SEEDS },
      from: { type: "string", default: "1" },
      events: { type: "string" },
      jobs: { type: "string", default: String(availableParallelism()) },
      trace: { type: "boolean", default: false },
      first: { type: "boolean", default: false },
    },
  });
  const simulation =
    (["states", "handlers", "cluster", "splits", "snapshots"] as const).find((flag) => values[flag]) ??
    "core";
  const { events, program } = simulations[simulation];
  const range = {
    from: natural("from", values.from),
    seeds: natural("seeds", values.seeds),
    events: natural("events", values.events ?? String(events)),
  };
  const summary = new Summary();
  const { trace: readable, first: stopAtFirst } = values;
  const jobs = readable ? 1 : natural("jobs", values.jobs);
  const options = {
    events: range.events,
    jobs,
    stopAtFirst,
    readable,
    program: new URL(program, import.meta.url),
  };

  await search(seedsFrom(range.from, range.seeds), options, (run) => {
    const { seed, lines, traceHash, finding } = run;
    summary.add(run);
    if (readable)
      console.log(`${lines.join("\n")}\nseed ${seed}: trace ${traceHash}, ${finding ?? "nothing found"}`);
    else if (finding !== null)
      console.log(`seed ${seed}: ${finding}\n  ${replayCommand(seed, range.events, simulation)}`);
  });

  console.log(summary.table());
  console.log(summary.line());
  process.exitCode = summary.findings > 0 ? 1 : 0;
});
