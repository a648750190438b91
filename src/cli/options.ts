import { text } from "node:stream/consumers";
import { type Command, InvalidArgumentError, Option } from "commander";
import { parseDuration } from "../client/options.ts";
import type { Position } from "../client/reading.ts";
import { instantOf } from "../http/instant.ts";
import { Failure } from "./failure.ts";

/** Options of every command. */
export interface GlobalOptions {
  readonly url?: string;
  readonly cluster?: string;
  readonly context?: string;
  readonly json?: true;
}

/** Adds the global options. They may stand before and after the name of a command. */
export function addGlobalOptions(program: Command): void {
  program
    .option("--url <URL>", "the address of the cluster (or TIMBERLINE_URL)", address)
    .addOption(new Option("--context <NAME>", "a cluster that `context add` has saved").conflicts("url"))
    .option("--cluster <NAME>", "one of the clusters at that address (default: main)", name)
    .option("--json", "answer in JSON, for programs");
}

/** Reads an address. A wrong one is refused here, because later it would look like a cluster that does not answer. */
export function address(text: string): string {
  const url = URL.parse(text);
  if (url?.protocol === "http:" || url?.protocol === "https:") return text;
  throw new InvalidArgumentError("It begins with http:// or https://.");
}

/** Reads a whole number. */
export function whole(min = 0, max: number = Number.MAX_SAFE_INTEGER): (text: string) => number {
  return (text) => {
    const value = Number(text);
    if (/^\d+$/.test(text) && value >= min && value <= max) return value;
    const bounds = max === Number.MAX_SAFE_INTEGER ? `from ${min} on` : `from ${min} to ${max}`;
    throw new InvalidArgumentError(`It is a whole number ${bounds}.`);
  };
}

/** Reads a time span such as `90s`, `15m`, `12h` or `7d`, as ms. */
export function duration(text: string): number {
  const ms = parseDuration(text) ?? 0;
  if (ms > 0 && Number.isSafeInteger(ms)) return ms;
  throw new InvalidArgumentError("It is a number and its unit: 90s, 15m, 12h or 7d.");
}

/**
 * Reads a time as the API does, as ms since the epoch. It refuses short numbers: they may be seconds, or a date without hyphens.
 */
export function instant(text: string): number {
  const ms = /^\d{1,12}$/.test(text) ? null : instantOf(text);
  if (ms !== null) return ms;
  throw new InvalidArgumentError(
    "It is a date and time with its offset, such as 2026-01-31T08:00Z or 2026-01-31T08:00+01:00, or ms since 1970.",
  );
}

/** Reads a text that must not be empty. A shell variable that is not set gives an empty text. */
export function name(text: string): string {
  if (text !== "") return text;
  throw new InvalidArgumentError("It is empty.");
}

/** Reads a place in a log. */
export function position(text: string): Position {
  if (text === "earliest" || text === "tail") return text;
  if (/^-?\d+$/.test(text)) return text.startsWith("-") ? { last: whole()(text.slice(1)) } : whole()(text);
  if (text.startsWith("time:")) return { time: instant(text.slice("time:".length)) };
  throw new InvalidArgumentError(
    "It is a sequence number, earliest, tail, -N for the last N records, or time:2026-01-31T08:00Z.",
  );
}

/**
 * Reads a secret from the standard input if `isInput`, or else from the environment. A secret in an argument would be visible to
 * other users of the machine, and would stay in the shell's history.
 */
export async function secretFrom(
  variable: string | undefined,
  isInput: true | undefined,
): Promise<string | undefined> {
  if (isInput !== true) return variable || undefined;
  const secret = (await text(process.stdin)).trim();
  if (secret === "") throw new Failure("The standard input is empty: there is no secret in it.");
  return secret;
}
