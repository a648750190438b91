/** The command `npm run cost`, which estimates the monthly bill for a steady load. */

import { isShardSize, NODES_MAX } from "../src/protocol/platform/placement.ts";
import { isRegion } from "../src/protocol/platform/regions.ts";
import { workOf } from "../src/tools/cli/cost.ts";
import type { Workload } from "../src/tools/cli/cost-rows.ts";
import { countWork } from "./cost/count.ts";
import { compare, nodesIn, TOLERANCE, tellMonth } from "./cost/month.ts";
import { integerOption, parseCommandLine, runProgram, UsageError } from "./options.ts";

const flag = { type: "boolean" } as const;
const text = { type: "string" } as const;

const USAGE = `Usage: npm run cost -- [options]

Estimates the monthly cost of a steady load from a model of the nodes and Cloudflare's prices
(see docs/explanation/cost.md).

  --appends-per-s N      Appends at equal intervals (default 1)
  --record-bytes N       The size of the records of one append (default 100)
  --logs N               The number of logs that share the appends (default 1)
  --new-producers        Each append has an id, or comes from a new isolate
  --handlers N           The handlers that get each record (default 0)
  --emit                 Each handler emits a record of the same size, to a log without retention
  --retention-days N     The logs keep their records this long, and are that old already
  --readers N            Clients that follow a log over WebSockets (default 0)
  --regions A,B,…        Where the nodes are. The first one leads (default wnam,enam,weur)
  --near-follower        The writers are nearer to a follower than to the leader
  --check SECONDS        Puts the load on a local cluster, and compares the model with the strict runtime's
                         bill. With retention, use at least 50 seconds.
                         Exits with 1 if the prices differ by more than ${TOLERANCE * 100} %
  --help                 Shows this help`;

await runProgram(USAGE, async () => {
  const { values } = parseCommandLine({
    options: {
      "appends-per-s": { ...text, default: "1" },
      "record-bytes": { ...text, default: "100" },
      readers: { ...text, default: "0" },
      regions: { ...text, default: "wnam,enam,weur" },
      logs: { ...text, default: "1" },
      "new-producers": flag,
      handlers: { ...text, default: "0" },
      emit: flag,
      "retention-days": text,
      "near-follower": flag,
      check: text,
    },
  });
  const regions = values.regions.split(",");
  if (!regions.every(isRegion)) throw new UsageError(`--regions has an unknown region: ${values.regions}`);
  if (!isShardSize(regions.length))
    throw new UsageError(`--regions needs an odd number of regions, at most ${NODES_MAX}`);
  const bytes = integerOption("record-bytes", values["record-bytes"], 1, 1_000_000);
  const days = values["retention-days"];
  const keptDays = days === undefined ? null : integerOption("retention-days", days, 1, 3_650);
  const load: Workload = {
    ...nodesIn(regions),
    appendsPerS: rate(values["appends-per-s"]),
    readers: integerOption("readers", values.readers, 0, 1_000),
    logs: integerOption("logs", values.logs, 1, 1_000_000),
    hasNewProducers: values["new-producers"],
    handlers: integerOption("handlers", values.handlers, 0, 16),
    emits: values.emit,
    hasRetention: keptDays !== null,
    isNearFollower: values["near-follower"],
  };
  if (load.emits && load.handlers === 0) throw new UsageError("--emit needs --handlers");
  if (values.check === undefined) console.log(tellMonth(load, { bytes, keptDays }));
  else await check(load, regions, integerOption("check", values.check, 1, 3_600));
});

async function check(load: Workload, regions: readonly string[], seconds: number): Promise<void> {
  const { text, off } = compare(workOf(load), await countWork(load, regions, seconds), load);
  console.log(text);
  const summary = `The model is ${(off * 100).toFixed(1)} % off`;
  if (Math.abs(off) > TOLERANCE) throw new Error(summary);
  console.log(summary);
}

function rate(text: string): number {
  const value = Number(text);
  if (value > 0 && value <= 1_000) return value;
  throw new UsageError(`--appends-per-s takes a number up to 1000, not "${text}"`);
}
