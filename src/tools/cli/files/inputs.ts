/** Opens the inputs of `timberline append`: files, pipes and standard input. */
import { createReadStream, type Stats } from "node:fs";
import { stat } from "node:fs/promises";
import { PassThrough } from "node:stream";
import { BATCH_BYTES_MAX } from "../../../log/limits.ts";
import { CliError } from "../failure.ts";
import { type InputFormat, inputRecords, type OutgoingRecord } from "./records.ts";

/** Something to append: a file, or a stream that can be read only once. */
export interface Input {
  readonly name: string;
  readonly isFile: boolean;
}

const standardInput: Input = { name: "the input", isFile: false };

/** The inputs at these paths. `-`, or no path at all, is the standard input. */
export async function openInputs(paths: readonly string[]): Promise<readonly Input[]> {
  const inputOf = async (name: string) =>
    name === "-" ? standardInput : { name, isFile: (await assertFile(name)).isFile() };
  return paths.length === 0 ? [standardInput] : Promise.all(paths.map(inputOf));
}

/** Throws `CliError` if the path does not exist, or is a directory. */
export async function assertFile(path: string): Promise<Stats> {
  const found = await stat(path).catch(() => null);
  if (found === null) throw new CliError(`There is no file ${path}.`);
  if (found.isDirectory()) throw new CliError(`${path} is a directory: name its files.`);
  return found;
}

/** Throws `CliError` if the input can be read only once, like a pipe. */
export async function assertRegularFile(path: string): Promise<void> {
  if (path !== "-" && (await assertFile(path)).isFile()) return;
  throw new CliError(
    "This reads its input more than once, so it needs a file: write the input to one first.",
  );
}

/** A line or a file can't be a record. The message names the input. */
export class InvalidInputError extends CliError {}

/** The records of all inputs, in order. Throws `InvalidInputError`, or the signal's reason. */
export async function* readAllInputs(
  inputs: readonly Input[],
  format: InputFormat,
  signal?: AbortSignal,
): AsyncGenerator<readonly OutgoingRecord[]> {
  for (const input of inputs) {
    try {
      yield* inputRecords(chunksOf(input, signal), format);
    } catch (error) {
      signal?.throwIfAborted();
      throw error instanceof CliError ? new InvalidInputError(`${input.name}: ${error.message}`) : error;
    }
  }
}

/** Counts the records of files. That also checks all of them before the first is sent. */
export async function countRecords(files: readonly Input[], format: InputFormat): Promise<number> {
  let count = 0;
  for await (const records of readAllInputs(files, format)) count += records.length;
  return count;
}

/**
 * How long to wait before trusting the end of a pipe. In `producer | timberline append --close`, Ctrl-C stops
 * both programs, and the end of the pipe can reach us before the signal does. Without the delay, we would
 * take the input for complete and close the log.
 */
const END_DELAY_MS = 100;

/** Streams an input. Data that arrives on a pipe while a batch is in flight is buffered for the next one. */
function chunksOf(input: Input, signal?: AbortSignal): AsyncIterable<Buffer> {
  if (input.isFile) return createReadStream(input.name);
  const gathering = new PassThrough({ highWaterMark: BATCH_BYTES_MAX });
  const source = input === standardInput ? process.stdin : createReadStream(input.name);
  source.on("error", (error: Error) => gathering.destroy(error));
  signal?.addEventListener("abort", () => {
    source.destroy();
    gathering.destroy();
  });
  source.on("end", () => setTimeout(() => gathering.end(), END_DELAY_MS));
  return source.pipe(gathering, { end: false });
}
