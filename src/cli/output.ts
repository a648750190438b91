import { spawn } from "node:child_process";
import { once } from "node:events";
import { fstatSync } from "node:fs";
import { styleText } from "node:util";
import Table from "cli-table3";
import type { Command } from "commander";
import { visible, visibleLines } from "../wording/text.ts";
import { exitCodes } from "./exit-codes.ts";
import type { GlobalOptions } from "./global-options.ts";

/** Tells the user something that is not the answer: on standard error, so that programs never read it. */
export function say(message: string): void {
  process.stderr.write(`${visibleLines(message)}\n`);
}

/** Writes a part of the answer, and waits while its reader is slower. */
export async function write(chunk: string | Uint8Array): Promise<void> {
  if (!process.stdout.write(chunk)) await once(process.stdout, "drain");
}

/**
 * Ends the program when nobody reads its output any more, also if it has nothing to write. Node would notice that only when it
 * writes, but GNU `tail` watches its output. Where there is none, the next record ends the program.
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
 * Answers with a value: with `--json` as a line of JSON, or one for each value of a list; otherwise as `text` says it. Others may
 * have written what is in the value, so `text` gets it with all its texts `visible`.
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

/** In colour on a terminal, unless NO_COLOR is set. */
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
