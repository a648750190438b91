import { type Command, InvalidArgumentError, Option } from "commander";
import { type Moment, theEnd } from "../../backup/moment.ts";
import { logPath } from "../../client/connection.ts";
import { readLines } from "../../client/reading.ts";
import type { ImportOptions } from "../backup/import-log.ts";
import type { RestoreOptions } from "../backup/restore.ts";
import { connect } from "../connect.ts";
import { Failure } from "../failure.ts";
import { importFormats } from "../files/records.ts";
import { shown, showProgress, writeOut } from "../files/write-out.ts";
import { instant, name } from "../options.ts";

/** `timberline backup`: all that a cluster has, in a file. */
export function backupCommand(program: Command): void {
  program
    .command("backup")
    .description(
      "Back up a cluster: its logs, consumers and producers at one moment. Appends go on meanwhile.",
    )
    .argument(
      "<file>",
      "a new file. If the command is interrupted, the same command goes on where it stopped",
    )
    .option("--since <FILE>", "only what came after the backup in this file, which `restore` then needs too")
    .action(async (file: string, { since }: { readonly since?: string }, command: Command) => {
      // Loaded on demand, because few commands need this code.
      const { backUp } = await import("../backup/back-up.ts");
      await backUp(file, since, command);
    });
}

/** `timberline restore`: a backup into an empty cluster, or one log of it. */
export function restoreCommand(program: Command): void {
  program
    .command("restore")
    .description("Bring back what a backup has, into an empty cluster. Run it again if it is interrupted.")
    .argument("<files...>", "a file that `backup` has written, and then its --since files in their order")
    .option("--verify", "only check the files, and say what they have")
    .option("--log <LOG>", "only this log; the cluster may have others", name)
    .option("--as <NAME>", "with --log: its new name", name)
    .option("--until <WHEN>", "nothing later: a time such as 2026-01-31T08:00Z, or index:12345", moment)
    .option("--keep-all", "without retention and time to live, which may delete old records at once")
    .option("--subscriptions", "also the subscriptions, which wake workers and call webhooks from then on")
    .action(async (files: readonly string[], options: RestoreOptions, command: Command) => {
      // Loaded on demand, because few commands need this code.
      const { restore } = await import("../backup/restore.ts");
      await restore(files, options, command);
    });
}

function moment(text: string): Moment {
  const [, index] = /^index:(\d+)$/.exec(text) ?? [];
  if (index !== undefined) return { ...theEnd, index: Number(index) };
  if (!text.startsWith("index:")) return { ...theEnd, time: instant(text) };
  throw new InvalidArgumentError("After index: comes a whole number, as in index:12345.");
}

/** `timberline export`: a log in a form that `import` takes. */
export function exportCommand(program: Command): void {
  program
    .command("export")
    .description("Write a log's records as lines of JSON, with their places, times, headers and producers.")
    .argument("<log>", "the log")
    .option("-o, --output <FILE>", "write to a file")
    .action(exportLog);
}

async function exportLog(
  log: string,
  { output }: { readonly output?: string },
  command: Command,
): Promise<void> {
  const { connection, timberline } = connect(command);
  const { restored } = await timberline.log(log).describe();
  const path = logPath(log, "export");
  const isOnTerminal = output === undefined && process.stdout.isTTY;
  const progress = isOnTerminal ? null : showProgress("Exporting");
  async function* chunks(): AsyncGenerator<Buffer> {
    for await (const { records, next, tail } of readLines(connection, path, {})) {
      yield shown(records, "json", isOnTerminal);
      progress?.update(next, tail);
    }
  }
  try {
    await writeOut(chunks(), output);
  } finally {
    progress?.stop();
  }
  if (restored?.whole === false)
    throw new Failure(`The export lacks records: ${log} is not whole yet. Run its restore or import again.`);
}

/** `timberline import`: a file into a new log. */
export function importCommand(program: Command): void {
  program
    .command("import")
    .description("Make a log of what `export` has written. Run it again if it is interrupted.")
    .argument("<log>", "a new log")
    .argument("<file>", "records, one a line")
    .addOption(
      new Option(
        "--format <FORMAT>",
        "lines of `export`, or messages of Kafka with their key, value and time",
      )
        .choices(importFormats)
        .default("records"),
    )
    .option("--content-type <TYPE>", "the media type of all records")
    .action(async (log: string, file: string, options: ImportOptions, command: Command) => {
      // Loaded on demand, because few commands need this code.
      const { importLog } = await import("../backup/import-log.ts");
      await importLog(log, file, options, command);
    });
}
