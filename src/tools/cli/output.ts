/**
 * The CLI's terminal input and output. Results go to standard output. Messages, prompts and progress go to
 * standard error, so that a result can always be piped into another program.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { fstatSync } from "node:fs";
import { createInterface } from "node:readline/promises";
import { styleText } from "node:util";
import { Presets, SingleBar } from "cli-progress";
import Table from "cli-table3";
import { sanitizeLines, sanitizeText } from "../../wording/text.ts";
import { clusterLine } from "./address.ts";
import { globalOptions } from "./command.ts";
import { CliError, exitCodes } from "./failure.ts";

/** Prints a message to standard error. Does nothing for null. */
export function say(message: string | null): void {
  if (message !== null) process.stderr.write(`${sanitizeLines(message)}\n`);
}

/** Writes to standard output, respecting backpressure. */
export async function writeOutput(chunk: string | Uint8Array): Promise<void> {
  if (!process.stdout.write(chunk)) await once(process.stdout, "drain");
}

/**
 * Exits when the reader of standard output goes away. Node only notices a closed pipe when it writes, so
 * `timberline tail -f | head -1` would hang on a quiet log. GNU `tail` notices without writing, so we run it
 * on the same pipe and watch for its SIGPIPE. Without GNU `tail`, we exit at the next record.
 */
export function exitOnBrokenPipe(): void {
  if (!fstatSync(process.stdout.fd).isFIFO()) return;
  const args = ["-f", `--pid=${process.pid}`, "/dev/null"];
  const watcher = spawn("tail", args, { stdio: ["ignore", "inherit", "ignore"] });
  watcher.on("error", () => undefined);
  watcher.on("exit", (_, signal) => signal === "SIGPIPE" && process.exit(exitCodes.done));
  watcher.unref();
  process.on("exit", () => watcher.kill());
}

/**
 * Prints the answer of a command. With `--json` it is one line of JSON, or one line for each value of a list.
 * Otherwise `text` formats it. Anyone may have written the strings in the value, so they pass through
 * `sanitizeText` before `text` gets them.
 */
export async function printOutput<T>(value: T, text: (value: T) => string): Promise<void> {
  if (globalOptions.json)
    for (const one of [value].flat()) await writeOutput(`${sanitizeText(JSON.stringify(one))}\n`);
  else await writeOutput(`${text(JSON.parse(JSON.stringify(value), escapeStrings))}\n`);
}

const escapeStrings = (_key: string, value: unknown) =>
  typeof value === "string" ? sanitizeText(value) : value;

type Style = Parameters<typeof styleText>[0];

/** A text in colour, if the output is a terminal and NO_COLOR is not set. */
export function styled(style: Style, text: string): string {
  return styleText(style, text, { stream: process.stdout });
}

const noLines = Object.fromEntries(
  ["top", "bottom", "left", "right", "mid"].flatMap((side) =>
    ["", "-mid", "-left", "-right"].map((end) => [`${side}${end}`, ""]),
  ),
);

/** Formats a table without borders. */
export function formatTable(
  head: readonly string[],
  rows: readonly (readonly (string | number)[])[],
): string {
  const lines = new Table({
    head: head.map((name) => styled("bold", name)),
    chars: { ...noLines, middle: "  " },
    style: { head: [], border: [], "padding-left": 0, "padding-right": 0 },
  });
  lines.push(...rows.map((row) => [...row]));
  return lines.toString().replaceAll(/ +$/gm, "");
}

/** Formats one name and value per line, leaving out falsy values. */
export function formatPairs(facts: Readonly<Record<string, string | number | false | null>>): string {
  const rows = Object.entries(facts).flatMap(([name, value]) =>
    value ? [[styled("bold", name), value]] : [],
  );
  return formatTable([], rows);
}

/**
 * Calls `handler` at the first SIGINT and at the first SIGTERM, in place of ending the program. Returns a
 * function that undoes this.
 */
export function onInterrupt(handler: () => void): () => void {
  process.once("SIGINT", handler).once("SIGTERM", handler);
  return () => process.off("SIGINT", handler).off("SIGTERM", handler);
}

/** Runs resumable work. If the user interrupts it, prints how to resume and exits. */
export function runResumable<T>(
  body: () => Promise<T>,
  how = "Run the same command again to resume.",
): Promise<T> {
  const release = onInterrupt(() => {
    // The cursor is still in the line of the progress bar.
    if (process.stderr.isTTY) say("");
    say(`Interrupted. ${how}`);
    process.exit(exitCodes.interrupted);
  });
  return body().finally(release);
}

export type ProgressReporter = (done: number, total: number) => void;

const PLAIN_LINE_MS = 5_000;

/** Shows the progress of `body` on standard error: a bar on a terminal, and otherwise periodic lines. */
export function withProgress<T>(
  verb: string,
  body: (progress: ProgressReporter) => Promise<T>,
  unit = "records",
): Promise<T> {
  const format = `${verb} {bar} {percentage}% | {value}/{total} ${unit} | {eta_formatted} left`;
  // The bar changes no settings of the terminal, and handles no signals. So Ctrl-C ends the program as
  // always.
  const terminal = { stream: process.stderr, linewrap: true, gracefulExit: false };
  const bar = new SingleBar({ format, ...terminal }, Presets.shades_classic);
  const draw: ProgressReporter = (done, total) => {
    if (!bar.isActive) bar.start(total, done);
    bar.setTotal(total);
    bar.update(done);
  };
  let shownAt = performance.now();
  const printLine: ProgressReporter = (done, total) => {
    if (performance.now() - shownAt < PLAIN_LINE_MS) return;
    shownAt = performance.now();
    say(`${verb} ${done}/${total} ${unit}`);
  };
  return body(process.stderr.isTTY ? draw : printLine).finally(() => bar.stop());
}

/** Quotes an argument so that it can be pasted into a shell. */
export function shellQuote(word: string): string {
  return /^[\w./:=@%+,-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
}

/** Names the command's cluster, and asks to confirm a change to it. Throws like `askToContinue`. */
export async function askToConfirm(warning: string, yes: true | undefined): Promise<void> {
  if (yes === true) return;
  say(clusterLine(globalOptions));
  await askToContinue(warning);
}

/** Prints a warning and asks for confirmation. Throws `CliError` on a no, or if there is no terminal. */
export async function askToContinue(warning: string): Promise<void> {
  if (!process.stdin.isTTY || process.stdin.readableEnded)
    throw new CliError(`${warning} Add --yes to confirm.`, exitCodes.wrongUsage);
  const reply = await ask(`${warning} Continue? (y/N) `);
  if (!/^y(es)?$/i.test(reply)) throw new CliError("Nothing was done.");
}

/** Asks for the name of the cluster, unless it is `given`. Throws `CliError` if the name is wrong. */
export async function confirmByName(name: string, given: string | undefined): Promise<void> {
  if (given === undefined) say(clusterLine(globalOptions));
  if (given === undefined && !process.stdin.isTTY)
    throw new CliError(`Nothing was done. Add --confirm ${name} to proceed.`, exitCodes.wrongUsage);
  if ((given ?? (await ask("Type the name of the cluster to continue: "))) !== name)
    throw new CliError(`Nothing was done: that is not the name of the cluster, ${name}.`);
}

/** One line from the terminal. */
async function ask(question: string): Promise<string> {
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  terminal.on("SIGINT", () => process.exit(exitCodes.interrupted));
  try {
    return (await terminal.question(question)).trim();
  } finally {
    terminal.close();
  }
}
