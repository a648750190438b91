/** The goals for a cluster's bill. `npm run bench -- --storage` measures them. */
import { CUSTOMERS, ORDERS_PER_SECOND } from "../../../../scripts/bench/reference/workload.ts";
import type { BillName, Figure } from "../../../../scripts/bench/storage/figure.ts";
import { shopMonth } from "../../../../scripts/cost/shop.ts";
import { shopInOutage } from "./outage.ts";
import { costsOfProducers } from "./producers.ts";
import { Shop, type Variant } from "./shop.ts";
import {
  billOfAppend,
  billOfReplacement,
  copyUnderLoad,
  readsAmongIdleLogs,
  type SteadyLoad,
} from "./trials.ts";
import type { Bill } from "./world.ts";

export interface Setup {
  /** Returns an empty database. It may empty the previous one. */
  newDisk(): Promise<DurableObjectStorage>;
  /** A quick run has one checkpoint, fewer idle logs, smaller copies and a shorter outage. */
  readonly isQuick: boolean;
}

type Measure = (setup: Setup) => Promise<readonly Figure[]>;

const accounts = { logs: 1_000, everyMs: 100 };
/** Each has the results of 25 hours, so one expires for each new one. */
const calls = { ...accounts, effect: "call", kept: 900 } as const;

export const goals: Record<BillName, Measure> = {
  shop: orders("the shop", {}, { rows: 7, dollars: 190, passHours: 24 }),
  tenth: orders("a tenth of its load", { perSecond: ORDERS_PER_SECOND / 10 }, { dollars: 25 }),
  ids: orders("the shop with a week of random ids", { hasRandomIds: true }, { rows: 10 }),
  customers: orders(
    "the shop with 15,000 equally busy customers",
    { customers: 15_000, invoices: 200 },
    { rows: 15 },
  ),
  calls: appends("a call to one of 1,000 accounts", calls, 9),
  states: appends("a call with a state of 5 kB", { ...calls, stateBytes: 5_000 }, 12),
  log: appends("an append to one log", { logs: 1, everyMs: 100 }, 4),
  lone: appends("a lone append to one of 1,000 logs", { logs: 1_000, everyMs: 10_000, kept: 200 }, 12),

  young: async (setup) => [
    ...(await appends("a call to one of 1,000 new accounts", { ...calls, kept: 0 }, 9)(setup)),
    ...(await appends("the same with a state of 5 kB", { ...calls, kept: 0, stateBytes: 5_000 }, 12)(setup)),
  ],

  producers: (setup) => costsOfProducers(setup.newDisk, checkpointsOf(setup)),

  async timers(setup) {
    const output = await billOfAppend(
      await setup.newDisk(),
      { ...accounts, effect: "output" },
      checkpointsOf(setup),
    );
    const timer = await billOfAppend(
      await setup.newDisk(),
      { ...accounts, effect: "timer" },
      checkpointsOf(setup),
    );
    const detail = `${timer.rowsWritten.toFixed(2)} against ${output.rowsWritten.toFixed(2)} with a plain output`;
    return [
      { what: "rows that a timer adds", value: timer.rowsWritten - output.rowsWritten, goal: 8, detail },
    ];
  },

  async idle({ newDisk, isQuick }) {
    const logs = isQuick ? 5_000 : 100_000;
    const few = await readsAmongIdleLogs(await newDisk(), 1_000);
    const many = await readsAmongIdleLogs(await newDisk(), logs);
    const among = `with ${logs.toLocaleString("en")} logs`;
    return [
      {
        what: `rows read: a tenant's first append ${among}`,
        value: many.firstAppend,
        goal: 500,
        detail: `${few.firstAppend} with 1,000`,
      },
      {
        what: `rows read: a failover ${among}`,
        value: many.failover,
        goal: 2 * few.failover,
        detail: `${few.failover} with 1,000`,
      },
    ];
  },

  async replacement({ newDisk }) {
    const { rowsWritten } = await billOfReplacement(await newDisk(), 10_000);
    return [{ what: "rows: replacing a node with 10,000 states", value: rowsWritten, goal: 5_000 }];
  },

  async copies({ newDisk, isQuick }) {
    const results = await copyUnderLoad(await newDisk(), isQuick ? 10 : 900, isQuick ? 50 : CUSTOMERS);
    return results.map(({ what, bytes, seconds, elections }) => ({
      what: `elections: a ${what} under the shop's load`,
      value: elections,
      goal: 0,
      detail: `${Math.round(bytes / 1e6)} MB in ${Math.round(seconds)} simulated seconds`,
    }));
  },

  async outage({ newDisk, isQuick }) {
    const minutes = isQuick ? 5 : 300;
    const run = await shopInOutage(await newDisk(), minutes * 60_000, isQuick ? 50 : CUSTOMERS);
    const kept = `${run.kept.rows} rows and ${Math.round(run.kept.bytes / 1e6)} MB`;
    return [
      {
        what: `snapshots: a region is gone for ${minutes} minutes of the shop`,
        value: run.snapshots,
        goal: 0,
        detail: `it caught up on ${kept} in ${run.catchUpS.toFixed(1)} simulated seconds`,
      },
      {
        what: "rows read: a wake with that log, after a checkpoint",
        value: run.wakeRows,
        goal: 300,
        detail: `${run.wakeRowsBefore} before the outage`,
      },
      { what: "bytes: that log's directory", value: run.directoryBytes, goal: 1_000 },
      {
        what: "pages with erased records, during the outage",
        value: run.erasedInPages,
        goal: 0,
        detail: `${run.erasedInLog} rows of the log wait`,
      },
      { what: "rows with erased records, a minute after the catch-up", value: run.erasedAfter, goal: 0 },
      { what: "rows of the log by then", value: run.rowsAfter, goal: 20_000 },
    ];
  },
};

const checkpointsOf = ({ isQuick }: Setup): number => (isQuick ? 1 : 3);

function orders(
  name: string,
  variant: Partial<Variant>,
  most: { rows?: number; dollars?: number; passHours?: number },
): Measure {
  return async (setup) => {
    const shop = await Shop.open(await setup.newDisk(), variant);
    const rows = rowsOf(name, await shop.bill(checkpointsOf(setup)), most.rows);
    const { total } = shopMonth(rows.work, variant.perSecond ?? ORDERS_PER_SECOND);
    const bill = [rows, { what: `dollars a month: ${name}`, value: total, goal: most.dollars }];
    if (most.passHours === undefined) return bill;
    const hours = 1e9 / (await shop.comparisonRate()) / 3_600;
    return [...bill, { what: `hours to compare 1 GB: ${name}`, value: hours, goal: most.passHours }];
  };
}

function appends(name: string, load: SteadyLoad, goal: number): Measure {
  return async (setup) => [
    rowsOf(name, await billOfAppend(await setup.newDisk(), load, checkpointsOf(setup)), goal),
  ];
}

function rowsOf(name: string, bill: Bill, goal: number | undefined) {
  const { rowsWritten: rows, logRows, pageRows, requests, activeS, rowsRead } = bill;
  const detail = `${logRows.toFixed(2)} in the log, ${pageRows.toFixed(2)} in pages; ${requests.toFixed(1)} requests, ${rowsRead.toFixed(0)} rows read`;
  return { what: `rows: ${name}`, value: rows, goal, detail, work: { rows, requests, activeS } };
}
