import { namesIn } from "../../options.ts";
import { handlerGoals } from "../handlers/goals.ts";
import { warnIfBusy } from "../machine.ts";
import { measureCalm } from "../regions/calm.ts";
import { clientRegions, type DistantCluster, setups, withDistantCluster } from "../regions/cluster.ts";
import { faults, split } from "../regions/faults.ts";
import { newKinds, openKinds } from "../regions/kinds.ts";
import { latencies, localReadMs, measureLatency } from "../regions/latencies.ts";
import { type Probe, pauseRows, probeFault, STEADY, unknownOutcomes } from "../regions/pauses.ts";
import { cellsOf, type Row } from "../regions/row.ts";
import { measureSickness } from "../regions/sickness.ts";
import { printTable } from "../table.ts";

export const setupNames = [...Object.keys(setups), "handlers"];
export const handlerRowNames = Object.keys(handlerGoals);
export const rowNames = [...Object.keys({ ...latencies, ...faults }), "calm", "sick"];
export const kindNames = [STEADY, ...Object.keys({ ...newKinds, ...openKinds })];

const CALM_S = 600;

interface Options {
  readonly only: string;
  readonly kinds: string;
  readonly from?: string;
  readonly seconds: number | undefined;
  readonly trace: boolean;
}

function choiceOf({ only, kinds, from = "", seconds }: Options) {
  const names = namesIn("only", only, [...setupNames, ...rowNames, ...handlerRowNames]);
  const rows = rowNames.filter((name) => names.includes(name));
  const named = setupNames.filter((name) => names.includes(name));
  const usual = rows.length > 0 ? ["three"] : names.length > 0 ? [] : setupNames;
  const chosen = named.length > 0 ? named : usual;
  return {
    rows,
    setups: chosen,
    handlerRows: handlerRowNames.filter((name) => chosen.includes("handlers") || names.includes(name)),
    kinds: namesIn("kinds", kinds, kindNames),
    from: namesIn("from", from, clientRegions)[0],
    faultMs: seconds && seconds * 1_000,
    calmS: seconds ?? CALM_S,
  };
}

/** Prints latencies and pauses between distant regions against their limits: a table for each cluster. */
export async function printRegions(options: Options): Promise<void> {
  const choice = choiceOf(options);
  warnIfBusy();
  for (const [name, setup] of Object.entries(setups)) {
    if (!choice.setups.includes(name)) continue;
    await withDistantCluster(setup, options.trace, async (cluster) => {
      await cluster.resetLeaders();
      const localMs = await localReadMs(cluster);
      console.log(
        `\n${setup.title}, in ms. Latencies are without the ${localMs.toFixed(0)} ms of a local read.\n`,
      );
      const rows: Row[] = [];
      try {
        for await (const row of measure(cluster, choice, localMs)) rows.push(row);
      } finally {
        printTable(rows.map(cellsOf));
      }
    });
  }
  if (choice.handlerRows.length > 0) await printHandlers(choice.handlerRows, options.trace);
}

async function printHandlers(names: readonly string[], trace: boolean): Promise<void> {
  console.log("\nHandlers, on three nodes.\n");
  const rows: Row[] = [];
  try {
    for (const [name, measureGoal] of Object.entries(handlerGoals))
      if (names.includes(name)) rows.push(...(await measureGoal(trace)));
  } finally {
    printTable(rows.map(cellsOf));
  }
  if (!rows.every(({ holds }) => holds)) process.exitCode = 1;
}

async function* measure(
  cluster: DistantCluster,
  choice: ReturnType<typeof choiceOf>,
  localMs: number,
): AsyncGenerator<Row> {
  const isChosen = (name: string, isUsual: boolean) =>
    choice.rows.length > 0 ? choice.rows.includes(name) : isUsual;
  const isWhole = cluster.shards === 1;
  for (const [name, latency] of Object.entries(latencies))
    if (isWhole && isChosen(name, true)) yield* await measureLatency(cluster, latency, localMs);
  if (isChosen("calm", false)) yield* await measureCalm(cluster, choice.calmS);
  if (isChosen("sick", false)) yield* measureSickness(cluster);
  for (const [name, fault] of Object.entries(faults)) {
    if (!isChosen(name, !fault.isExtra) || (fault === split && !isWhole)) continue;
    await cluster.resetLeaders();
    const probes = await probeFault(cluster, fault, choice);
    if (choice.rows.length > 0) printProbes(fault.title, probes);
    yield* pauseRows(cluster, fault, probes, localMs);
  }
}

function printProbes(title: string, probes: readonly Probe[]): void {
  printTable(
    probes.map(({ part, name, longestMs, unansweredMs, tookMs }) => ({
      [title]: part,
      kind: name,
      longest: (longestMs === unansweredMs ? "> " : "") + longestMs.toFixed(0),
      "the first answers": tookMs.slice(0, 10).map(Math.round).join(" "),
    })),
  );
  console.log(`Appends that ended as outcome-unknown: ${unknownOutcomes(probes)}\n`);
}
