/** What `npm run bench -- --storage` measures, and the goal for each figure. */

import { median } from "../statistics.ts";
import { type BillName, billNames, type Figure } from "./figure.ts";
import { measureReplacement, measureReturn } from "./live-catch-up.ts";
import { measureDeletion } from "./live-deletion.ts";
import { peakMemory, type Remote, withTrial } from "./remote.ts";

type Figures = Promise<readonly Figure[]>;

const MB = 1_000_000;
const CHECKPOINTS = 5;

export const measureBill = (name: BillName, isQuick = false): Figures =>
  withTrial((trial) => trial.call("bill", name, isQuick));

/** The measurements, by their names in `--only`. */
export const storageGoals: Record<string, (isQuick: boolean) => Figures> = {
  ...Object.fromEntries(billNames.map((name) => [name, (isQuick) => measureBill(name, isQuick)])),
  steps: () => withAged(measureSteps),
  flood: () => withTrial(measureFloods),
  space: () => withAged(measureSpace),
  large: () => withAged(measureLarge),
  "live-deletion": measureDeletion,
  "live-return": measureReturn,
  "live-replacement": measureReplacement,
};

function withAged(measure: (trial: Remote) => Figures): Figures {
  return withTrial(async (trial) => {
    await trial.call("age");
    await trial.call("run", 1);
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

async function measureSteps(trial: Remote): Figures {
  const { stepsMs, bytes } = await trial.call("run", CHECKPOINTS);
  const when = `at ${inMb(bytes)}`;
  return [longestStep(when, stepsMs), memory(when, await peakMemory(trial, () => trial.call("run", 1)))];
}

/** Forced collections would shorten the steps. So one deletion is timed, and another shows the memory. */
async function measureLarge(trial: Remote): Figures {
  const deleteLog = (log: number) => trial.call("delete", log).then(() => trial.call("run", 1));
  const fill = () => trial.call("fill", 1_000_000, 500);
  const [first, second] = [await fill(), await fill()];
  const full = await trial.call("run", CHECKPOINTS);
  const rowsRead = await trial.call("coldStart");
  const halved = await deleteLog(first);
  return [
    longestStep(`at ${inMb(full.bytes)}`, full.stepsMs),
    longestStep(`deleting ${inMb(full.bytes - halved.bytes)}`, halved.stepsMs),
    { what: `rows read by a cold start at ${inMb(full.bytes)}`, value: rowsRead, goal: 500 },
    memory("deleting a large log", await peakMemory(trial, () => deleteLog(second))),
  ];
}

/** The cache is full, a checkpoint holds all that it may, and so do the changes after it. */
async function measureFloods(trial: Remote): Figures {
  const figures: Figure[] = [];
  for (const bytes of [50, 400, MB]) {
    const peak = await peakMemory(trial, () => trial.call("fill", Math.ceil((30 * MB) / bytes), bytes));
    figures.push(memory(`a flood of ${bytes.toLocaleString("en")}-byte batches`, peak));
  }
  return figures;
}

async function measureSpace(trial: Remote): Figures {
  return [
    { what: "space for each live byte, after deleting half", value: await trial.call("deleteHalf"), goal: 2 },
  ];
}
