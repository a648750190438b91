import type { Command } from "commander";
import { Connection, logPath } from "../../client/connection.ts";
import { type LinesPage, linesPage, type Position, readLines } from "../../client/reading.ts";
import { connect } from "../connect.ts";
import { formatOption, type OutputFormat, shown, showProgress, writeOut } from "../files/write-out.ts";
import { position, whole } from "../options.ts";
import { endWithReader, isJson, say, write } from "../output.ts";

interface ReadCommandOptions {
  readonly from: Position;
  readonly until?: number;
  readonly limit?: number;
  readonly format: OutputFormat;
  readonly output?: string;
}

const pageRecords = 10_000;

/** `timberline read`: the records that a log has now. */
export function readCommand(program: Command): void {
  program
    .command("read")
    .description("Write a log's records, up to its present end: the same bytes that `append` took.")
    .argument("<log>", "the log")
    .option(
      "--from <PLACE>",
      "a sequence number, earliest, -N (the last N) or time:2026-01-31T08:00Z",
      position,
      "earliest",
    )
    .option("--until <SEQ>", "no record at or after this sequence number", whole())
    .option("-n, --limit <N>", "records, at most", whole(1))
    .addOption(formatOption())
    .option("-o, --output <FILE>", "write to a file")
    .action(read);
}

async function read(
  log: string,
  { format, output, limit = Number.POSITIVE_INFINITY, ...range }: ReadCommandOptions,
  command: Command,
): Promise<void> {
  const { connection } = connect(command);
  const path = logPath(log, "records");
  const pages = readLines(connection, path, { ...range, limit: Math.min(limit, pageRecords) });
  const isOnTerminal = output === undefined && process.stdout.isTTY;
  // On a terminal, the records themselves show the progress.
  const progress = isOnTerminal ? null : showProgress("Reading");
  const chosen = isJson(command) ? "json" : format;
  async function* chunks(): AsyncGenerator<Buffer> {
    let done = 0;
    for await (const { records, next, tail } of pages) {
      yield shown(records.slice(0, limit - done), chosen, isOnTerminal);
      done += records.length;
      if (done >= limit) return;
      progress?.update(done, done + Math.min(range.until ?? tail, tail) - next);
    }
  }
  try {
    await writeOut(chunks(), output);
  } finally {
    progress?.stop();
  }
}

interface TailOptions {
  readonly lines: number;
  readonly follow?: true;
  readonly from?: Position;
  readonly format: OutputFormat;
}

/** Each page waits this long for the next record, ms. */
const waitMs = 30_000;

/** `timberline tail`: the newest records, and new ones as they come. */
export function tailCommand(program: Command): void {
  program
    .command("tail")
    .description("Show the newest records of a log, and with -f each new one until the log is closed.")
    .argument("<log>", "the log")
    .option("-n, --lines <N>", "how many records", whole(), 10)
    .option("-f, --follow", "wait for more")
    .option(
      "--from <PLACE>",
      "begin there instead: a sequence number, earliest, tail or time:2026-01-31T08:00Z",
      position,
    )
    .addOption(formatOption())
    .action(tail);
}

async function tail(
  log: string,
  { lines, follow, from = lines === 0 ? "tail" : { last: lines }, format }: TailOptions,
  command: Command,
): Promise<void> {
  const { connection } = connect(command);
  const path = logPath(log, "records");
  if (follow === true) endWithReader();
  const chosen = isJson(command) ? "json" : format;
  const pages = follow === true ? followLines(connection, path, from) : readLines(connection, path, { from });
  for await (const { records, closed } of pages) {
    if (records.length > 0) await write(shown(records, chosen, process.stdout.isTTY));
    if (follow === true && closed) say("The log is closed: no more records will come.");
  }
}

/** The records from a place on, and then each new one, until the log is closed. It waits through an outage of any length. */
export async function* followLines(
  connection: Connection,
  path: string,
  from: Position,
): AsyncGenerator<LinesPage> {
  // The first read is linearizable, so it sees all earlier appends. Later pages need not ask the leader.
  let page = await linesPage(connection, path, { from });
  const patient = new Connection({ ...connection.options, retryForMs: Number.POSITIVE_INFINITY });
  patient.saw(connection.index);
  while (!page.closed) {
    yield page;
    page = await linesPage(patient, path, { from: page.next, waitMs, consistency: "local" });
  }
  yield page;
}
