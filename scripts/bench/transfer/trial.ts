/** What the measurements of transfers share. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { median } from "../statistics.ts";

export interface Trial {
  /** Where clusters and files are stored. */
  readonly directory: string;
  readonly rounds: number;
  /** The share of the usual number of records. */
  readonly scale: number;
  /** Another checkout. */
  readonly against: string | undefined;
}

export type Row = Readonly<Record<"figure" | "measured" | "goal" | "detail", string>>;

export const OWN_CHECKOUT = join(import.meta.dirname, "../../..");

/** The built command line of a checkout, with the address of a cluster. */
export function cliOf(checkout: string, url: string): readonly string[] {
  return [process.execPath, join(checkout, "dist/tools/cli/cli.js"), "--url", url];
}

/** Runs a program into a pipe, and counts its lines. Throws if it fails. */
export async function linesFrom(command: readonly string[]): Promise<number> {
  const script = ["-o", "pipefail", "-c", '"$@" | wc -l', "bash"];
  const child = spawn("bash", [...script, ...command], { stdio: ["ignore", "pipe", "pipe"] });
  const closed = once(child, "close");
  const [lines, said, [code]] = await Promise.all([text(child.stdout), text(child.stderr), closed]);
  if (code !== 0) throw new Error(`${command.join(" ")} exited with ${code}: ${said}`);
  return Number(lines);
}

export async function secondsOf(run: () => Promise<unknown>): Promise<number> {
  const began = performance.now();
  await run();
  return (performance.now() - began) / 1_000;
}

type Seconds = () => Promise<number>;

/** Compares the medians of two times, in alternating rounds after one that warms up. */
export async function compared(rounds: number, own: Seconds, other: Seconds) {
  const times: (readonly [number, number])[] = [];
  while (times.length <= rounds) times.push([await own(), await other()]);
  const medianOf = (side: 0 | 1): number => median(times.slice(1).map((pair) => pair[side]));
  return {
    measured: (medianOf(0) / medianOf(1)).toFixed(2),
    detail: `${medianOf(0).toFixed(2)} s against ${medianOf(1).toFixed(2)} s`,
  };
}
