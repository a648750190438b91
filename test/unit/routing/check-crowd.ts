import { integerOption, parseCommandLine, runProgram } from "../../../scripts/options.ts";
import { readsOfCrowd } from "../../support/routing/crowd.ts";

const USAGE = `Usage: npx node test/unit/routing/check-crowd.ts [options]

Simulated live readers poll one log through the real Worker, first without the cache and then with its stand-in.
Prints how many requests reach the nodes. The default size takes about ten minutes.

  --readers N    How many follow the log (default 10000)
  --records N    How many records come, one at a time (default 100)
  --streams      They poll by Durable Streams, and not by the native API
  --help         Show this`;

await runProgram(USAGE, async () => {
  const { values } = parseCommandLine({
    options: {
      readers: { type: "string", default: "10000" },
      records: { type: "string", default: "100" },
      streams: { type: "boolean", default: false },
    },
  });
  const readers = integerOption("readers", values.readers, 1, 100_000);
  const records = integerOption("records", values.records, 1, 10_000);
  const protocol = values.streams ? "streams" : "native";
  for (const isCached of [false, true]) {
    const reads = await readsOfCrowd({ readers, records, protocol, isCached });
    console.log(
      `${isCached ? "with" : "without"} the cache: ${reads.toLocaleString("en")} requests at the nodes`,
    );
  }
});
