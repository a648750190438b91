import { logPath } from "../../../client/connection.ts";
import { readLines } from "../../../client/read-pages.ts";
import {
  argument,
  command,
  logArgument,
  option,
  parseNonEmpty,
  parseOutputPath,
  yesOption,
} from "../command.ts";
import { connect } from "../connect.ts";
import { CliError } from "../failure.ts";
import { withExportHeader } from "../files/export-header.ts";
import { importFormats } from "../files/records.ts";
import { outputOption, writePages } from "./read.ts";

// The code of backups and imports is loaded on demand, because few commands need it.

export const backup = command({
  about: "Back up a cluster's logs, consumers and producers while it keeps accepting appends.",
  example: "monday.backup",
  takes: {
    file: argument(
      "<file>",
      "the file to create; run the same command again to resume an interrupted backup",
      parseOutputPath,
    ),
    salvage: option("--salvage", "recover what the surviving nodes hold after a majority is lost"),
  },
  run: async ({ file, salvage }) => (await import("../backup/back-up.ts")).backUp(file, salvage),
});

export const restore = command({
  about: "Restore a backup into an empty cluster. If it is interrupted, run it again to resume.",
  example: "monday.backup",
  takes: {
    file: argument("<file>", "the backup to restore"),
    verify: option("--verify", "check the file and summarize it, without restoring anything"),
    log: option("--log <LOG>", "restore only this log; the cluster doesn't have to be empty", parseNonEmpty),
    as: option("--as <NAME>", "restore the log under a new name (requires --log)", parseNonEmpty),
    keepAll: option(
      "--keep-all",
      "leave out retention and expiry settings, which could delete old records immediately",
    ),
    yes: yesOption,
  },
  run: async ({ file, ...options }) => (await import("../backup/restore.ts")).restoreBackup(file, options),
});

export const exportLog = command({
  about: "Export a log's records as JSON lines, with their positions, times, headers and producers.",
  example: "orders -o orders.ndjson",
  takes: { log: logArgument, output: outputOption },
  async run({ log, output }) {
    const { connection, timberline } = connect();
    const { restored } = await timberline.log(log).describe();
    const pages = readLines(connection, logPath(log, "export"), {});
    await writePages(withExportHeader(pages), { format: "json", output });
    if (restored?.whole === false)
      throw new CliError(
        `The export is missing records, because ${log} is incomplete. Run its restore or import again.`,
      );
  },
});

export const importLog = command({
  about: "Create a log from an exported file. If it is interrupted, run it again to resume.",
  example: "orders-copy orders.ndjson",
  takes: {
    name: argument("<log>", "the name of the new log"),
    file: argument("<file>", "a file with one record per line"),
    format: option(
      "--format <FORMAT>",
      "the output of `export`, or Kafka messages with their key, value and time",
      importFormats,
      "records",
    ),
    contentType: option("--content-type <TYPE>", "the media type of all records"),
  },
  run: async ({ file, contentType = null, ...target }) =>
    (await import("../backup/import-log.ts")).importFile(file, { ...target, contentType }),
});
