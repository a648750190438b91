import { InvalidArgumentError } from "commander";
import { logPath } from "../../../client/connection.ts";
import { readLines } from "../../../client/reading.ts";
import { type RestorePoint, theEnd } from "../../../core/backup/restore-point.ts";
import { argument, command, instant, log, name, option } from "../command.ts";
import { connect } from "../connect.ts";
import { CliError } from "../failure.ts";
import { importFormats } from "../files/records.ts";
import { output, writePages } from "./read.ts";

// The code of backups and imports is loaded on demand, because few commands need it.

export const backup = command({
  about: "Back up a cluster: its logs, consumers and producers. Appends go on meanwhile.",
  example: "monday.backup",
  takes: {
    file: argument("<file>", "a new file. After an interruption, the same command continues it"),
    since: option("--since <FILE>", "only what came after the backup in this file; `restore` needs both"),
    salvage: option(
      "--salvage",
      "after a majority is lost: take what the surviving nodes hold, without a leader",
    ),
  },
  run: async ({ file, ...options }) => (await import("../backup/back-up.ts")).backUp(file, options),
});

export const restore = command({
  about: "Bring back what a backup has, into an empty cluster. Run it again if it is interrupted.",
  example: "monday.backup",
  takes: {
    files: argument("<files...>", "a file that `backup` has written, then its --since files in order"),
    verify: option("--verify", "only check the files, and say what they have"),
    log: option("--log <LOG>", "only this log; the cluster may have others", name),
    as: option("--as <NAME>", "with --log: its new name", name),
    until: option(
      "--until <WHEN>",
      "nothing later: a time such as 2026-01-31T08:00Z, or index:12345",
      moment,
    ),
    keepAll: option("--keep-all", "without retention and time to live, which may delete old records at once"),
  },
  run: async ({ files, ...options }) => (await import("../backup/restore.ts")).restoreBackup(files, options),
});

function moment(text: string): RestorePoint {
  const [, index] = /^index:(\d+)$/.exec(text) ?? [];
  if (index !== undefined) return { ...theEnd, index: Number(index) };
  if (!text.startsWith("index:")) return { ...theEnd, time: instant(text) };
  throw new InvalidArgumentError("After index: comes a whole number, as in index:12345.");
}

export const exportLog = command({
  about: "Write a log's records as lines of JSON, with their positions, times, headers and producers.",
  example: "orders -o orders.ndjson",
  takes: { log, output },
  async run({ log, output }) {
    const { connection, timberline } = connect();
    const { restored } = await timberline.log(log).describe();
    await writePages(readLines(connection, logPath(log, "export"), {}), { format: "json", output });
    if (restored?.whole === false)
      throw new CliError(
        `The export lacks records: ${log} is not whole yet. Run its restore or import again.`,
      );
  },
});

export const importLog = command({
  about: "Make a log of what `export` has written. Run it again if it is interrupted.",
  example: "orders-copy orders.ndjson",
  takes: {
    name: argument("<log>", "a new log"),
    file: argument("<file>", "records, one a line"),
    format: option(
      "--format <FORMAT>",
      "lines of `export`, or messages of Kafka with their key, value and time",
      importFormats,
      "records",
    ),
    contentType: option("--content-type <TYPE>", "the media type of all records"),
  },
  run: async ({ file, contentType = null, ...target }) =>
    (await import("../backup/import-log.ts")).importFile(file, { ...target, contentType }),
});
