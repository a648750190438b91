/** The commands of `timberline handlers` that show and repair states (decision 49). */

import { isUtf8 } from "node:buffer";
import { readFile } from "node:fs/promises";
import { buffer } from "node:stream/consumers";
import { checkedJson } from "../../../client/arguments.ts";
import type { ListedState } from "../../../client/states.ts";
import { stateCaption, statePreview, unmigratedText } from "../../../wording/handlers.ts";
import { sanitizeText } from "../../../wording/text.ts";
import { argument, command, logArgument, option, yesOption } from "../command.ts";
import { connect } from "../connect.ts";
import { CliError, exitCodes, usageError } from "../failure.ts";
import { assertFile } from "../files/inputs.ts";
import { jsonDiff } from "../json-diff.ts";
import { askToConfirm, printOutput, say } from "../output.ts";
import { indentedJson, type ListFormat, printList } from "./handler-text.ts";

const name = argument("<name>", "the name of the handler");

export const state = command({
  about: "Show a handler's state in one log, and the position that it reflects.",
  example: "ledger accounts/anna",
  takes: { name, log: logArgument },
  async run({ name, log }) {
    const read = await connect().timberline.handler(name).state(log);
    await printOutput(read, () => `${stateCaption(read)}\n${indentedJson(read.state)}`);
  },
});

export const states = command({
  about: "List a handler's states. With --json, print each in full, with its revision.",
  example: "ledger",
  takes: { name, log: option("--log <LOG>", "limit the command to this log") },
  run: ({ name, log }) => printList(connect().timberline.handler(name).states({ log }), stateListing),
});

const stateListing: ListFormat<ListedState> = {
  items: "states",
  columns: ["log", "position", "version", "state"],
  row: ({ log, position, version, state, unmigrated }) => [
    log,
    position,
    String(version ?? ""),
    unmigrated ? `${statePreview(unmigrated.state)}\n${unmigratedText(unmigrated)}` : statePreview(state),
  ],
  json: (listed) => JSON.stringify(listed),
};

export const replaceState = command({
  about: "Replace a handler's state in one log. It shows the difference first.",
  notes:
    "Nothing is set if the state changes while you look at the difference.\n" +
    "If you computed the value from a state that you listed earlier, pass its --revision.",
  example: `ledger accounts/anna '{"balance":25}'`,
  takes: {
    name,
    log: logArgument,
    value: argument("[value]", "the whole new state as a JSON object, or `-` to read standard input"),
    file: option("--file <FILE>", "read the new state from this file"),
    revision: option("--revision <REVISION>", "set the state only if it still has this revision"),
    force: option("--force", "allow a changed type or an unknown field, which --yes does not"),
    yes: yesOption,
  },
  async run({ name, log, value, file, revision: expected, force, yes }) {
    const wanted = parseState(await inputOf(value, file));
    const handler = connect().timberline.handler(name);
    // The list has exactly one state, or throws. Unlike a read, it also gives one that can't be migrated.
    for await (const { state, unmigrated, revision } of handler.states({ log })) {
      if ((expected ?? revision) !== revision)
        throw new CliError(
          `The state of ${log} does not have this revision. List it again.`,
          exitCodes.refused,
        );
      say(unmigrated && unmigratedText(unmigrated));
      say(jsonDiff(unmigrated?.state ?? state, wanted).join("\n") || "The new state has the same values.");
      await askToConfirm(
        `This replaces the state of ${name} in ${log} (revision ${sanitizeText(revision)}).`,
        yes,
      );
      const set = await handler.setState(log, wanted, { revision, force });
      await printOutput({ log, ...set }, () => `Set the state of ${name} in ${log}.`);
    }
  },
});

async function inputOf(value: string | undefined, file: string | undefined): Promise<string> {
  if (value !== undefined && file === undefined)
    return value === "-" ? textOf(await buffer(process.stdin)) : value;
  if (value !== undefined || file === undefined) throw usageError("Pass either a value or --file.");
  await assertFile(file);
  return textOf(await readFile(file));
}

function textOf(bytes: Uint8Array): string {
  if (!isUtf8(bytes)) throw usageError("The state is not UTF-8.");
  return new TextDecoder().decode(bytes);
}

function parseState(text: string): object {
  if (!text.trimStart().startsWith("{"))
    throw usageError(`The state must be a JSON object, such as '{"balance":25}'.`);
  try {
    return checkedJson("state", JSON.parse(text));
  } catch (error) {
    throw usageError(`The state is not JSON: ${sanitizeText((error as Error).message)}`);
  }
}
