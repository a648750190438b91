/** Measures the overhead of the client's producer compared with a bare session. */

import { tmpdir } from "node:os";
import { compareClient, measureClientMemory } from "./bench/client.ts";
import { growthLine } from "./bench/memory.ts";
import { printTable } from "./bench/table.ts";
import { integerOption, parseCommandLine, runProgram } from "./options.ts";

const USAGE = `Usage: npx node scripts/bench-client.ts [options]

Compares the client's producer with a bare session, in alternating rounds on a local cluster.

  --rounds N     Rounds (default 7)
  --records N    The number of 100-byte records per round (default 200000)
  --memory       Measures the memory of the client instead, while it appends a million records
  --help         Shows this help`;

await runProgram(USAGE, async () => {
  const { values } = parseCommandLine({
    options: {
      rounds: { type: "string", default: "7" },
      records: { type: "string", default: "200000" },
      memory: { type: "boolean", default: false },
    },
  });
  if (values.memory) {
    const samples = await measureClientMemory(tmpdir());
    printTable(
      samples.map(({ records, residentMiB }) => ({ records: `${records}`, "client MiB": `${residentMiB}` })),
    );
    console.log(growthLine(samples));
    return;
  }
  const rounds = integerOption("rounds", values.rounds, 1, 100);
  const records = integerOption("records", values.records, 1_000, 10_000_000);
  printTable(await compareClient(tmpdir(), rounds, records));
});
