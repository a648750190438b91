import { spawn } from "node:child_process";
import { once } from "node:events";
import { fstatSync } from "node:fs";
import { createInterface } from "node:readline/promises";
import { styleText } from "node:util";
import Table from "cli-table3";
import { type Command, InvalidArgumentError } from "commander";
import type { Region } from "../client/cluster-status.ts";
import { elsewhere, misplacedText, places } from "../wording/settings.ts";
import { visible, visibleLines } from "../wording/text.ts";
import { exitCodes, Failure } from "./failure.ts";
import type { GlobalOptions } from "./options.ts";

/** Tells the user something that is not the answer: on standard error, so that programs never read it. */
export function say(message: string): void {
  process.stderr.write(`${visibleLines(message)}\n`);
}

/** Writes a part of the answer, and waits while its reader is slower. */
export async function write(chunk: string | Uint8Array): Promise<void> {
  if (!process.stdout.write(chunk)) await once(process.stdout, "drain");
}

/**
 * Ends the program when nobody reads its output any more, even if it has nothing to write. Node notices a closed pipe only when
 * it writes. So this starts GNU `tail` on the same pipe, because `tail` notices without writing. Without GNU `tail`, the next
 * record ends the program.
 */
export function endWithReader(): void {
  if (!fstatSync(process.stdout.fd).isFIFO()) return;
  const args = ["-f", `--pid=${process.pid}`, "/dev/null"];
  const watcher = spawn("tail", args, { stdio: ["ignore", "inherit", "ignore"] });
  watcher.on("error", () => undefined);
  watcher.on("exit", (_, signal) => signal === "SIGPIPE" && process.exit(exitCodes.done));
  watcher.unref();
  process.on("exit", () => watcher.kill());
}

/**
 * Prints the answer of a command. With `--json` it is one line of JSON, or one line for each value of a list. Otherwise `text`
 * formats it. Strangers may have written the strings in the value, so they pass through `visible` before `text` gets them.
 */
export async function answer<T>(command: Command, value: T, text: (value: T) => string): Promise<void> {
  const lines = isJson(command)
    ? [value].flat().map((one) => visible(JSON.stringify(one)))
    : [text(JSON.parse(JSON.stringify(value), allVisible))];
  await write(lines.map((line) => `${line}\n`).join(""));
}

function allVisible(_: string, part: unknown): unknown {
  return typeof part === "string" ? visible(part) : part;
}

export function isJson(command: Command): boolean {
  return command.optsWithGlobals<GlobalOptions>().json === true;
}

type Style = Parameters<typeof styleText>[0];

/** A text in colour, if the output is a terminal and NO_COLOR is not set. */
export function styled(style: Style, text: string): string {
  return styleText(style, text, { stream: process.stdout });
}

const noLines = Object.fromEntries(
  ["top", "bottom", "left", "right", "mid"].flatMap((place) =>
    ["", "-mid", "-left", "-right"].map((end) => [`${place}${end}`, ""]),
  ),
);

/** Columns under their names. */
export function table(head: readonly string[], rows: readonly (readonly (string | number)[])[]): string {
  const lines = new Table({
    head: head.map((name) => styled("bold", name)),
    chars: { ...noLines, middle: "  " },
    style: { head: [], border: [], "padding-left": 0, "padding-right": 0 },
  });
  lines.push(...rows.map((row) => [...row]));
  return lines.toString().replaceAll(/ +$/gm, "");
}

/** Names and values, one a line. */
export function pairs(entries: Readonly<Record<string, string | number>>): string {
  const width = Math.max(...Object.keys(entries).map((name) => name.length));
  return Object.entries(entries)
    .map(([name, value]) => `${styled("bold", name.padEnd(width))}  ${value}`)
    .join("\n");
}

/**
 * Calls `handler` at the first SIGINT and at the first SIGTERM, in place of ending the program. Returns a function that undoes
 * this.
 */
export function onInterrupt(handler: () => void): () => void {
  process.once("SIGINT", handler).once("SIGTERM", handler);
  return () => process.off("SIGINT", handler).off("SIGTERM", handler);
}

/** Runs work that the same command can continue later. If Ctrl-C ends the program meanwhile, it tells the user so. */
export async function resumable<T>(body: () => Promise<T>): Promise<T> {
  const leave = (): void => {
    // The cursor is still in the line of the progress bar.
    if (process.stderr.isTTY) say("");
    say("Interrupted. Run the same command again to go on.");
    process.exit(exitCodes.interrupted);
  };
  process.once("SIGINT", leave);
  try {
    return await body();
  } finally {
    process.off("SIGINT", leave);
  }
}

/** A word of a command line that can be copied into a shell. */
export function quoted(word: string): string {
  return /^[\w./:=@%+,-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
}

/** The options of a command that destroys something. */
export interface Sure {
  readonly yes?: true;
}

export function addYes(command: Command): Command {
  return command.option("-y, --yes", "do not ask");
}

/** Says what will happen, and asks. Throws `Failure` if the answer is no, or nobody is there to ask. */
export async function confirm(warning: string, { yes }: Sure): Promise<void> {
  if (yes === true) return;
  if (!process.stdin.isTTY) throw new Failure(`${warning} Add --yes if you want that.`, exitCodes.wrongUsage);
  const said = await ask(`${warning} Go on? (y/N) `);
  if (!/^y(es)?$/i.test(said)) throw new Failure("Nothing was done.");
}

/** Asks for the name of the cluster, unless it is `given`. Throws `Failure` if the name is wrong. */
export async function confirmByName(name: string, given: string | undefined): Promise<void> {
  if (given === undefined && !process.stdin.isTTY)
    throw new Failure(`Nothing was done. Add --confirm ${name} if you want that.`, exitCodes.wrongUsage);
  if ((given ?? (await ask("Type the name of the cluster to go on: "))) !== name)
    throw new Failure(`Nothing was done: that is not the name of the cluster, ${name}.`);
}

/** One line from the terminal. */
export async function ask(question: string): Promise<string> {
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  terminal.on("SIGINT", () => process.exit(exitCodes.interrupted));
  try {
    return (await terminal.question(question)).trim();
  } finally {
    terminal.close();
  }
}

const noteOn = (region: string): string =>
  region in elsewhere ? ` (no objects there: the node starts in ${elsewhere[region]})` : "";

export const regionHelp = `\nRegions:\n${Object.entries(places)
  .map(([region, place]) => `  ${region.padEnd(8)} ${place}${noteOn(region)}`)
  .join("\n")}`;

/** Reads regions, one from each argument. */
export function regions(text: string, others: readonly Region[] = []): readonly Region[] {
  if (Object.hasOwn(places, text)) return [...others, text as Region];
  throw new InvalidArgumentError(`The regions are ${Object.keys(places).join(", ")}.`);
}

/** Warns if new nodes will not live in the regions that were asked for. */
export function warnOfRegions(wanted: readonly string[]): void {
  const text = misplacedText(wanted);
  if (text !== null) say(text);
}
