/** What `npm run bench -- --storage` measures, and the goal for each figure. */
import { processorUs } from "../processor.ts";
import { CUSTOMERS } from "../reference/workload.ts";
import { median } from "../statistics.ts";
import type { EngineTrial } from "./engine-trial.ts";
import { peakMemory, type Remote, withTrial } from "./remote.ts";
import type { Variant } from "./shop.ts";
import type { StoreTrial } from "./store-trial.ts";

export interface Figure {
  readonly what: string;
  readonly value: number;
  /** The most that the value may be. */
  readonly goal: number;
  readonly detail?: string;
}

type Figures = Promise<readonly Figure[]>;

const MB = 1_000_000;
const WARM_UP_CHECKPOINTS = 3;
const CHECKPOINTS = 5;
/** A round has a little more than the orders between two checkpoints. */
const ROUND = 3_500;

/** Each log of invoices is longer than a page. */
const shop: Variant = { customers: CUSTOMERS, invoices: 500, hasRandomIds: false };

/** The measurements, by their names in `--only`. */
export const storageGoals = {
  shop: () => measureOrders("the shop", shop, 0.8),
  ids: () => measureOrders("a week of random ids", { ...shop, hasRandomIds: true }, 1.8),
  customers: () => measureOrders("15,000 customers", { ...shop, customers: 15_000, invoices: 200 }, 3.5),
  large: () => withAged(shop, measureLarge),
  flood: () => withTrial(shop, measureFloods),
  space: () => withAged(shop, measureSpace),
  processor: (): Figures =>
    withTrial("store", (store: Remote<EngineTrial>) =>
      withTrial("table", (table: Remote<EngineTrial>) => compareEngines(store, table)),
    ),
};

function withAged(variant: Variant, measure: (trial: Remote<StoreTrial>) => Figures): Figures {
  return withTrial(variant, async (trial: Remote<StoreTrial>) => {
    await trial.call("age");
    await trial.call("run", WARM_UP_CHECKPOINTS);
    return measure(trial);
  });
}

const inMb = (bytes: number): string => `${Math.round(bytes / MB)} MB`;

const longestStep = (when: string, stepsMs: readonly number[]): Figure => ({
  what: `longest step in ms: ${when}`,
  value: Math.max(...stepsMs),
  goal: 50,
  detail: `median ${median(stepsMs).toFixed(0)} ms of ${stepsMs.length} steps`,
});

const memory = (when: string, bytes: number): Figure => ({
  what: `memory in MB: ${when}`,
  value: bytes / MB,
  goal: 24,
});

function measureOrders(name: string, variant: Variant, goal: number): Figures {
  return withAged(variant, async (trial) => {
    const { mapRows, logRows, stepsMs, bytes } = await trial.call("run", CHECKPOINTS);
    const detail = `and ${logRows.toFixed(2)} in the log, at ${inMb(bytes)}`;
    return [
      { what: `rows for an order: ${name}`, value: mapRows, goal, detail },
      longestStep(name, stepsMs),
      memory(name, await peakMemory(trial, () => trial.call("run", 1))),
    ];
  });
}

/** Forced collections would shorten the steps. So one deletion is timed, and another shows the memory. */
async function measureLarge(trial: Remote<StoreTrial>): Figures {
  const deleteLog = (name: string) => trial.call("delete", name).then(() => trial.call("run", 1));
  for (const name of ["first", "second"]) await trial.call("fill", name, 500 * MB, 400);
  const full = await trial.call("run", CHECKPOINTS);
  const rowsRead = await trial.call("coldStart");
  const halved = await deleteLog("first");
  return [
    longestStep(`at ${inMb(full.bytes)}`, full.stepsMs),
    longestStep(`deleting ${inMb(full.bytes - halved.bytes)}`, halved.stepsMs),
    { what: `rows read by a cold start at ${inMb(full.bytes)}`, value: rowsRead, goal: 500 },
    memory("deleting a large log", await peakMemory(trial, () => deleteLog("second"))),
  ];
}

/** The cache is full, a checkpoint holds all that it may, and so do the changes after it. */
async function measureFloods(trial: Remote<StoreTrial>): Figures {
  const figures: Figure[] = [];
  for (const bytes of [10, 400, MB]) {
    const peak = await peakMemory(trial, () => trial.call("fill", `flood/${bytes}`, 30 * MB, bytes));
    figures.push(memory(`a flood of ${bytes.toLocaleString("en")}-byte records`, peak));
  }
  return figures;
}

async function measureSpace(trial: Remote<StoreTrial>): Figures {
  return [
    { what: "space for each live byte, after deleting half", value: await trial.call("deleteHalf"), goal: 2 },
  ];
}

async function compareEngines(store: Remote<EngineTrial>, table: Remote<EngineTrial>): Figures {
  for (const trial of [store, table]) await trial.call("age");
  const compare = async (what: string, method: "order" | "readPages", goal: number): Promise<Figure> => {
    for (const trial of [store, table]) await trial.call(method, ROUND);
    let [storeUs, tableUs] = [0, 0];
    for (let round = 0; round < CHECKPOINTS; round += 1) {
      storeUs += (await timeOfOne(store, method)) / CHECKPOINTS;
      tableUs += (await timeOfOne(table, method)) / CHECKPOINTS;
    }
    const detail = `${storeUs.toFixed(0)} µs against ${tableUs.toFixed(0)} µs`;
    return { what: `processor time, store to table: ${what}`, value: storeUs / tableUs, goal, detail };
  };
  return [await compare("an order", "order", 1), await compare("100 records", "readPages", 2)];
}

async function timeOfOne(trial: Remote<EngineTrial>, method: "order" | "readPages"): Promise<number> {
  const pids = [trial.runtime.pid()];
  const before = await processorUs(pids);
  await trial.call(method, ROUND);
  return ((await processorUs(pids)) - before) / ROUND;
}
