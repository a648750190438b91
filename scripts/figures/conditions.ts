import { execFileSync } from "node:child_process";
import { cpus } from "node:os";
import { setTimeout } from "node:timers/promises";
import { describeMachine } from "../bench/machine.ts";

export interface Conditions {
  readonly commit: string;
  /** Whether `src` differed from that commit. */
  readonly wasChanged: boolean;
  readonly date: string;
  readonly machine: string;
  /** Whether the machine had other work just before or just after the measurement. */
  readonly wasBusy: boolean;
}

export type WithConditions<T = object> = T & { readonly conditions: Conditions };

const WATCH_MS = 500;
const BUSY_CORES = 0.4;

export async function withConditions<T>(measure: () => Promise<T>): Promise<WithConditions<T>> {
  const commit = git("rev-parse", "--short=8", "HEAD");
  const wasChanged = git("status", "--porcelain", ":/src") !== "";
  const date = new Date().toISOString().slice(0, 10);
  const wasBusyBefore = await isBusy();
  const results = await measure();
  const wasBusy = wasBusyBefore || (await isBusy());
  return { conditions: { commit, wasChanged, date, machine: describeMachine(), wasBusy }, ...results };
}

const git = (...words: string[]): string => execFileSync("git", words, { encoding: "utf8" }).trim();

/** The load average can't tell: it still counts the last measurement. */
async function isBusy(): Promise<boolean> {
  const usedMs = () => cpus().reduce((sum, { times }) => sum + times.user + times.nice + times.sys, 0);
  const beforeMs = usedMs();
  await setTimeout(WATCH_MS);
  return usedMs() - beforeMs > BUSY_CORES * WATCH_MS;
}

/** The sentence that says how, when and where these parts were measured. */
export function measuredText(how: string, ...parts: readonly WithConditions[]): string {
  const runs = parts.map(
    ({ conditions: { date, commit, wasChanged, machine } }) =>
      `${date}, commit \`${commit}\`${wasChanged ? " with changes" : ""}, ${machine}`,
  );
  return `${machineText(...parts)}, ${how} (${[...new Set(runs)].join("; ")}).`;
}

export function machineText(...parts: readonly WithConditions[]): string {
  const busy = parts.some(({ conditions }) => conditions.wasBusy) ? " that was **busy with other work**" : "";
  return `Measured on one machine${busy}`;
}
