import { isUtf8 } from "node:buffer";
import { readFile } from "node:fs/promises";
import { logPath } from "../../../client/connection.ts";
import type { SnapshotSaved } from "../../../client/log.ts";
import {
  argument,
  command,
  commandSet,
  logArgument,
  option,
  wholeNumberParser,
  yesOption,
} from "../command.ts";
import { connect } from "../connect.ts";
import { CliError } from "../failure.ts";
import { assertFile } from "../files/inputs.ts";
import { askToConfirm, printOutput } from "../output.ts";

const contentTypes = { json: "application/json", text: "text/plain", bytes: "application/octet-stream" };

export const snapshot = commandSet("Save or delete the snapshot of a log. `read --from snapshot` shows it.", {
  save: command({
    about: "Save your application's state as of a sequence number.",
    example: "cart 1000 cart.json --trim",
    takes: {
      log: logArgument,
      before: argument("<seq>", "the first record that the state does not include", wholeNumberParser()),
      file: argument("<file>", "a file with the state, up to 1 MiB"),
      format: option(
        "--format <FORMAT>",
        "the format in which readers receive the state",
        ["json", "text", "bytes"],
        "json",
      ),
      trim: option("--trim", "also drop the records that the snapshot covers"),
      yes: yesOption,
    },
    async run({ log, before, file, format, trim, yes }) {
      await assertFile(file);
      const bytes = await readFile(file);
      if (format !== "bytes" && !isUtf8(bytes))
        throw new CliError(`${file} is not UTF-8: use --format bytes.`);
      if (trim) await askToConfirm(`This drops all records of ${log} before ${before}, for good.`, yes);
      // Send the file unparsed, because parsing JSON would round large numbers.
      const saved = await connect().connection.json<SnapshotSaved>({
        method: "PUT",
        path: logPath(log, "snapshot"),
        query: { before, trim },
        isRepeatable: true,
        headers: { "Content-Type": contentTypes[format] },
        body: bytes,
      });
      if (!saved.stored)
        throw new CliError(
          `${log} already has a snapshot before ${saved.before}, and keeps it. ` +
            (trim ? `The records before ${before} are trimmed. ` : "") +
            "`timberline read --from snapshot` shows it.",
        );
      await printOutput(saved, () => `Saved the state of ${log} before ${before}.`);
    },
  }),

  rm: command({
    about: "Delete the snapshot of a log.",
    example: "cart",
    takes: { log: logArgument, yes: yesOption },
    async run({ log, yes }) {
      await askToConfirm(
        `This deletes the snapshot of ${log}, for good. Trimmed records don't come back.`,
        yes,
      );
      await connect().timberline.log(log).deleteSnapshot();
      await printOutput({ name: log, deleted: true }, () => `${log} has no snapshot now.`);
    },
  }),
});
