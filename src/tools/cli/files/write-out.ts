/** Formats records, and writes them to a file or to standard output. */
import { once } from "node:events";
import { createWriteStream } from "node:fs";
import { realpath, rename, rm, stat } from "node:fs/promises";
import { dirname } from "node:path";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { sanitizeLines, sanitizeText } from "../../../wording/text.ts";
import { CliError } from "../failure.ts";
import { styled } from "../output.ts";
import { originalBytesOf, type RecordLine } from "./records.ts";

/**
 * Writes to a file, or to the standard output. A file is created or replaced only when all chunks are
 * written.
 */
export async function writeOut(
  chunks: AsyncIterable<string | Buffer>,
  path: string | undefined,
): Promise<void> {
  if (path !== undefined) await assertDirectoryOf(path);
  const source = Readable.from(chunks, { objectMode: true });
  // Wait for the first chunk, so that a read that fails right away leaves the destination untouched.
  await once(source, "readable");
  if (path === undefined) return pipeline(source, process.stdout, { end: false });
  const found = await stat(path).catch(() => null);
  // Write directly to a pipe or a device. Renaming a file onto /dev/null, say, would replace the device.
  if (found?.isFile() === false) return pipeline(source, createWriteStream(path));
  await replace(await realpath(path).catch(() => path), source, found?.mode);
}

async function replace(path: string, source: Readable, mode: number | undefined): Promise<void> {
  const partial = `${path}.partial`;
  // The new file inherits the old one's mode, so that a private file stays private. `mode` only applies on
  // creation, so first remove any partial file left by an interrupted run.
  await rm(partial, { force: true });
  try {
    await pipeline(source, createWriteStream(partial, { flush: true, mode }));
    await rename(partial, path);
  } catch (error) {
    await rm(partial, { force: true });
    throw error;
  }
}

/** How records are shown: their bytes as they were appended, with their position and time, or as JSON. */
export const outputFormats = ["text", "full", "json"] as const;
export type OutputFormat = (typeof outputFormats)[number];

/**
 * The output for records that come as lines of NDJSON. Control characters are made visible only on a
 * terminal.
 */
export function formatRecordLines(
  lines: readonly string[],
  format: OutputFormat,
  isOnTerminal: boolean,
): Buffer {
  if (format === "full") return Buffer.concat(lines.flatMap((line) => withPosition(line, isOnTerminal)));
  const bytes = format === "json" ? Buffer.from([...lines, ""].join("\n")) : originalBytesOf(lines);
  return isOnTerminal ? Buffer.from(sanitizeLines(String(bytes))) : bytes;
}

function withPosition(line: string, isOnTerminal: boolean): readonly Buffer[] {
  const record: RecordLine = JSON.parse(line);
  const { seq = `snapshot before ${record.before}`, timestamp, headers = {} } = record;
  const named = Object.entries(headers).map(([name, value]) => ` ${name}=${value}`);
  const position = styled(
    "dim",
    sanitizeText(`${seq} ${new Date(timestamp).toISOString()}${named.join("")}`),
  );
  const bytes = formatRecordLines([line], "text", isOnTerminal);
  const end = bytes.at(-1) === 0x0a ? "" : "\n";
  return [Buffer.from(`${position}  `), bytes, Buffer.from(end)];
}

/** Throws `CliError` if the directory that would contain `path` does not exist. */
export async function assertDirectoryOf(path: string): Promise<void> {
  const directory = dirname(path);
  const found = await stat(directory).catch(() => null);
  if (!found?.isDirectory()) throw new CliError(`There is no directory ${directory}.`);
}
