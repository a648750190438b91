/** Command-line parsing and error reporting for the development scripts. */

import { type ParseArgsConfig, parseArgs } from "node:util";
import { shardCounts } from "../src/log/slot.ts";
import { describeError } from "../src/tools/cli/failure.ts";

/** An invalid command line. The message is shown to the user. */
export class UsageError extends Error {
  override readonly name = "UsageError";
}

/** Like `parseArgs`, but throws `UsageError` if the options do not parse. */
export function parseCommandLine<T extends ParseArgsConfig>(config: T): ReturnType<typeof parseArgs<T>> {
  try {
    return parseArgs(config);
  } catch (error) {
    throw new UsageError((error as Error).message);
  }
}

/** A whole number within bounds, from an option's text; throws `UsageError`. */
export function integerOption(name: string, text: string, min: number, max: number): number {
  const value = Number(text);
  if (/^\d+$/.test(text) && value >= min && value <= max) return value;
  throw new UsageError(`--${name} takes a whole number from ${min} to ${max}, not "${text}"`);
}

/** The names in a comma-separated option. Throws `UsageError` for one that is not `known`. */
export function namesIn(option: string, text: string, known: readonly string[]): readonly string[] {
  const names = text.split(",").filter((name) => name !== "");
  const unknown = names.find((name) => !known.includes(name));
  if (unknown !== undefined) throw new UsageError(`--${option} knows no "${unknown}"`);
  return names;
}

/** An address of a cluster; throws `UsageError`. */
export function urlOption(text: string): string {
  const url = URL.parse(text);
  if (url?.protocol === "http:" || url?.protocol === "https:") return url.origin;
  throw new UsageError(`--url takes an http or https address, not "${text}"`);
}

/** Runs a program: a wrong command line exits with 2, any other failure with 1, both with a message. */
export async function runProgram(usage: string, main: () => Promise<void>): Promise<void> {
  try {
    if (process.argv.slice(2).some((argument) => argument === "--help" || argument === "-h")) {
      console.log(usage);
      return;
    }
    await main();
  } catch (error) {
    const wrongUsage = error instanceof UsageError;
    console.error(wrongUsage ? `${error.message}\n\n${usage}` : describeError(error));
    process.exitCode = wrongUsage ? 2 : 1;
  }
}

/** The value of `--shards`. Throws `UsageError`. */
export function shardsOption(text: string): number {
  const shards = shardCounts.find((count) => String(count) === text);
  if (shards !== undefined) return shards;
  throw new UsageError(`--shards takes one of ${shardCounts.join(", ")}, not "${text}"`);
}
