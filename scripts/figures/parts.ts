import { type Choice, withYardsticks } from "../bench/choice.ts";
import { compare } from "../bench/compare.ts";
import { measureAccounts } from "../bench/handlers/accounts.ts";
import { measureIdleLogs } from "../bench/handlers/idle-logs.ts";
import { measureStateReaders } from "../bench/handlers/state-readers.ts";
import { storageDirectory } from "../bench/machine.ts";
import { measureMemory } from "../bench/memory.ts";
import { measureAgedBill } from "../bench/reference/aged-bill.ts";
import { measureReference } from "../bench/reference/bill.ts";
import { setups } from "../bench/regions/cluster.ts";
import { measureIncidents } from "../bench/regions/incidents.ts";
import { resultsOf } from "../bench/results.ts";
import type { BillName } from "../bench/storage/figure.ts";
import { measureBill } from "../bench/storage/goals.ts";
import type { WithConditions } from "./conditions.ts";
import { measureHandlers, measureManyLogs, measureState } from "./handlers.ts";
import { measureFailovers } from "./processes.ts";
import { measureRegions } from "./regions.ts";
import { type Comparison, peerTitles, peerWorkloads, rateTitles, timedWorkloads } from "./workloads.ts";

/**
 * What `npm run figures` measures. Each part gives an object that is saved as JSON, and `blocks.ts` makes
 * text of it.
 */
export const parts = {
  three: () => measureRegions(setups.three),
  five: () => measureRegions(setups.five),
  sixteen: () => measureRegions(setups.sixteen),
  incidents: measureIncidents,
  processes: measureFailovers,
  throughput: (rounds: number) =>
    compared({ contenders: ["naive", "timberline"], workloads: [...rateTitles.keys()] }, "on disk", rounds),
  processor: (rounds: number) => compared(withYardsticks(timedWorkloads), "in memory", rounds),
  peers: (rounds: number) =>
    compared(
      { contenders: ["skeleton", ...peerTitles.keys()], workloads: peerWorkloads },
      "in memory",
      rounds,
    ),
  handlers: measureHandlers,
  logs: measureManyLogs,
  state: measureState,
  accounts: async () => ({ rows: await measureAccounts(false) }),
  readers: async () => ({ rows: await measureStateReaders(false) }),
  reference: measureReference,
  bills: async () => ({ shop: await workIn("shop"), tenth: await workIn("tenth") }),
  "live-bill": measureAgedBill,
  idle: async () => (await measureIdleLogs(false))[0],
  memory: async () => ({ samples: await measureMemory() }),
};

export type PartName = keyof typeof parts;

export type Figures = {
  readonly [Name in PartName]: WithConditions<Awaited<ReturnType<(typeof parts)[Name]>>>;
};

async function compared(choice: Choice, storage: Comparison["storage"], rounds: number): Promise<Comparison> {
  const length = { rounds, seconds: 1 };
  const measured = await compare({
    ...choice,
    ...length,
    directory: storageDirectory(storage === "on disk"),
  });
  return { storage, ...length, results: resultsOf(measured) };
}

async function workIn(name: BillName) {
  const [rows] = await measureBill(name);
  if (rows?.work === undefined) throw new Error(`The bill "${name}" is not that of a load.`);
  return rows.work;
}
