/** The command `npm run cost`, which estimates the monthly bill for a steady load. */

import { isShardSize, NODES_MAX } from "../src/protocol/platform/placement.ts";
import { isRegion } from "../src/protocol/platform/regions.ts";
import { billedWorkOf, type Workload } from "../src/tools/cli/cost.ts";
import { ORDERS_PER_SECOND } from "./bench/reference/workload.ts";
import { countWork } from "./cost/count.ts";
import { compare, distancesOf, type Places, TOLERANCE, tellMonth } from "./cost/month.ts";
import { shopLoad, shopRecords } from "./cost/shop.ts";
import { integerOption, parseCommandLine, runProgram, UsageError } from "./options.ts";

const flag = { type: "boolean" } as const;
const text = { type: "string" } as const;

const USAGE = `Usage: npm run cost -- [options]

Estimates the monthly cost of a steady load from a model of the nodes and Cloudflare's prices
(see docs/explanation/cost.md).

  --shop                 The reference application, at ${ORDERS_PER_SECOND} orders a second. It goes with --appends-per-s,
                         --regions, --from and --ids
  --appends-per-s N      Appends at equal intervals (default 1)
  --record-bytes N       The size of the records of one append (default 100)
  --logs N               The number of logs that share the appends (default 1)
  --from A,B,…           The regions of the producers (default: those of the nodes)
  --ids                  Each append has a random id of your own
  --handlers N           The handlers that get each record (default 0)
  --emit                 Each handler emits a record of the same size, to a second log for each log
  --timers               Each handler sets a timer for such a record
  --state                Each record changes each handler's state
  --calls                Each append is a call, which waits for the first handler's result
  --wait-ms N            One handler waits this long for each record, as for a fetch (default 0)
  --retention-days N     The logs keep their records this long, and are that old already
  --readers N            Clients that follow a log over WebSockets (default 0)
  --regions A,B,…        Where the nodes are. The first one leads (default enam,wnam,weur)
  --check SECONDS        Puts the load on a local cluster, and compares the model with the strict runtime's
                         bill, both without checkpoints.
                         Exits with 1 if the prices differ by more than ${TOLERANCE * 100} %
  --help                 Shows this help`;

const shopOptions = ["shop", "appends-per-s", "regions", "from", "ids"];

await runProgram(USAGE, async () => {
  const { values, tokens } = parseCommandLine({
    tokens: true,
    options: {
      shop: flag,
      "appends-per-s": text,
      "record-bytes": { ...text, default: "100" },
      readers: { ...text, default: "0" },
      regions: { ...text, default: "enam,wnam,weur" },
      logs: { ...text, default: "1" },
      from: text,
      ids: flag,
      handlers: { ...text, default: "0" },
      emit: flag,
      timers: flag,
      state: flag,
      calls: flag,
      "wait-ms": { ...text, default: "0" },
      "retention-days": text,
      check: text,
    },
  });
  const regions = regionsIn("regions", values.regions);
  if (!isShardSize(regions.length))
    throw new UsageError(`--regions needs an odd number of regions, at most ${NODES_MAX}`);
  const places = { nodes: regions, producers: regionsIn("from", values.from ?? values.regions) };
  const appendsPerS = rate(values["appends-per-s"] ?? `${values.shop ? ORDERS_PER_SECOND : 1}`);
  const hasRandomIds = values.ids;
  if (values.shop) {
    const other = tokens.find((token) => token.kind === "option" && !shopOptions.includes(token.name));
    if (other?.kind === "option") throw new UsageError(`--shop does not go with --${other.name}`);
    return console.log(tellMonth(shopLoad(appendsPerS, places), { ...shopRecords, hasRandomIds }));
  }
  const handlers = integerOption("handlers", values.handlers, 0, 16);
  const bytes = integerOption("record-bytes", values["record-bytes"], 1, 1_000_000);
  const days = values["retention-days"];
  const keptDays = days === undefined ? null : integerOption("retention-days", days, 1, 3_650);
  const load = {
    ...distancesOf(places),
    appendsPerS,
    readers: integerOption("readers", values.readers, 0, 1_000),
    logs: integerOption("logs", values.logs, 1, 1_000_000),
    handlers,
    emitting: values.emit ? Math.max(1, handlers) : 0,
    setsTimers: values.timers,
    hasState: values.state,
    areCalls: values.calls,
    waitMs: integerOption("wait-ms", values["wait-ms"], 0, 60_000),
    hasRetention: keptDays !== null,
  };
  checkHandlers(load);
  if (values.check === undefined) console.log(tellMonth(load, { bytes, keptDays, hasRandomIds }));
  else await check(load, places, integerOption("check", values.check, 1, 3_600));
});

async function check(load: Workload, places: Places, seconds: number): Promise<void> {
  const { text, off } = compare(billedWorkOf(load), await countWork(load, places, seconds), load);
  console.log(text);
  const summary = `The model is ${(off * 100).toFixed(1)} % off`;
  if (Math.abs(off) > TOLERANCE) throw new Error(summary);
  console.log(summary);
}

function regionsIn(option: string, text: string): readonly string[] {
  const regions = text.split(",");
  if (regions.every(isRegion)) return regions;
  throw new UsageError(`--${option} has an unknown region: ${text}`);
}

function checkHandlers(load: Workload): void {
  const { appendsPerS, logs = 1, waitMs = 0 } = load;
  if (
    load.handlers === 0 &&
    (load.emitting || load.setsTimers || load.hasState || load.areCalls || waitMs > 0)
  )
    throw new UsageError("--emit, --timers, --state, --calls and --wait-ms need --handlers");
  const needed = Math.ceil((appendsPerS * waitMs) / 1_000);
  if (logs < needed)
    throw new UsageError(`With this --wait-ms, the handlers need --logs ${needed} to keep up`);
}

function rate(text: string): number {
  const value = Number(text);
  if (value > 0 && value <= 1_000) return value;
  throw new UsageError(`--appends-per-s takes a number up to 1000, not "${text}"`);
}
