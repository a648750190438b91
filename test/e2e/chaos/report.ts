import { mkdirSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { quantile } from "../../../scripts/bench/statistics.ts";
import { historyToJson } from "./history-file.ts";
import type { Run } from "./run-seed.ts";

const directory = fileURLToPath(new URL("../../../.timberline/chaos/", import.meta.url));
const shownMax = 10;

/** Batches of all writers of a seed together, by default. */
export const BATCHES = 200;

/** The findings of a seed, how to run it again, and where its trace is kept, or null if there are none. */
export function reportOf(run: Run): string | null {
  const { seed, batches, archives, isClosed, shards, splits, hasBank, findings } = run;
  if (findings.length === 0) return null;
  const options = [
    batches === BATCHES ? "" : ` --batches ${batches}`,
    archives ? " --archive" : "",
    isClosed ? " --auth" : "",
    shards > 1 ? ` --shards ${shards}` : "",
    splits ? " --splits" : "",
    hasBank && !run.hasProcesses ? " --bank" : "",
    run.hasProcesses ? " --processes" : "",
    run.upgradeFrom === undefined ? "" : ` --upgrade-from ${run.upgradeFrom}`,
  ];
  const lines = [
    ...firstOf(findings),
    `to run it again: npm run chaos -- --seed ${seed}${options.join("")}`,
    `its trace: ${keep(`seed-${seed}.txt`, `${run.lines.join("\n")}\n`)}`,
  ];
  return [`seed ${seed}:`, ...lines, ...keepHistory(run)].join("\n  ");
}

/** As many findings as are worth printing. */
export function firstOf(findings: readonly string[]): readonly string[] {
  const more = findings.length > shownMax ? [`and ${findings.length - shownMax} more`] : [];
  return [...findings.slice(0, shownMax), ...more];
}

export function describeTimes(timesMs: readonly number[]): string {
  if (timesMs.length === 0) return "nothing to tell";
  const sorted = timesMs.toSorted((a, b) => a - b);
  const [p50, p99, longest] = [0.5, 0.99, 1].map((share) => Math.round(quantile(sorted, share)));
  return `p50 ${p50} ms, p99 ${p99} ms, longest ${longest} ms`;
}

function keepHistory({ seed, history }: Run): readonly string[] {
  if (history === null) return [];
  const file = keep(`seed-${seed}.json`, historyToJson(history));
  return [`to judge again what its clients saw: npm run chaos -- --judge ${file}`];
}

/** Writes a file, and returns its path from here. */
export function keep(name: string, text: string): string {
  mkdirSync(directory, { recursive: true });
  const file = join(directory, name);
  writeFileSync(file, text);
  return relative(process.cwd(), file);
}
