import { formatCount, formatList } from "../../../wording/text.ts";
import { argument, command, option, parseNonEmpty, yesOption } from "../command.ts";
import { connect } from "../connect.ts";
import { CliError, usageError } from "../failure.ts";
import { askToConfirm, printOutput } from "../output.ts";

export const erase = command({
  about: "Erase a customer: delete logs, and remove the copies that handlers keep.",
  notes: "This can't be undone, but backups are kept. If the command is interrupted, run it again.",
  example: "--prefix customers/17/",
  takes: {
    log: argument("[log]", "the name of one log", parseNonEmpty),
    prefix: option("--prefix <PREFIX>", "erase all logs whose names begin with this", parseNonEmpty),
    yes: yesOption,
  },
  async run({ log, prefix, yes }) {
    if ((log === undefined) === (prefix === undefined)) throw usageError("Pass either a log or --prefix.");
    const what = log ?? `all logs under ${prefix}`;
    await askToConfirm(`This erases ${what} for good, including state, dead letters and timers.`, yes);
    const { timberline } = connect();
    const erased = await timberline.erase({ log, prefix });
    const { logs, keptOutputs, forks, escaped } = erased;
    const below = log !== undefined && logs === 0 && (await timberline.logs({ prefix: `${log}/` }).next());
    const kept =
      keptOutputs === 0 ? "" : ` Kept ${formatCount(keptOutputs, "waiting output")} for other logs.`;
    await printOutput(erased, () => `${deletionText(logs, log)}${kept}`);
    const left = [
      below !== false && !below.done && `Logs stay under ${log}/. To erase them, use \`--prefix ${log}/\`.`,
      forks.length > 0 &&
        `Records stay in the ${formatList("fork", forks)}. Erase each fork, and run this again.`,
      escaped.length > 0 &&
        `Logs stay under the ${formatList("spelling", escaped)}, because a family escapes its ids with ` +
          "`encodeId`. If they belong to this customer, erase them too.",
    ].filter((line) => line !== false);
    if (left.length > 0) throw new CliError(left.join("\n"));
  },
});

/** A repeated erasure finds no log, so that is no error. But a wrong name must not read like a success. */
function deletionText(logs: number, log: string | undefined): string {
  if (logs > 0) return `Deleted ${formatCount(logs, "log")}, and removed the handlers' copies.`;
  const advice = log === undefined ? "Check the prefix" : "Check the name";
  return (
    `Found no log to delete. ${advice}. The handlers' copies are gone, but only under exactly this ` +
    "spelling. A family of logs escapes its ids with `encodeId`."
  );
}
