import type { HandlerError, HandlerState } from "../../../client/handler.ts";
import { time, visible } from "../../../client/wording/text.ts";
import { argument, command, commandSet, instant, option, whole, yes } from "../command.ts";
import { connect } from "../connect.ts";
import { Failure, misuse } from "../failure.ts";
import { answer, confirm, pairs, table } from "../output.ts";

const name = argument("<name>", "the name of the handler");

export const handlers = commandSet("Show and control the functions that your Worker runs for new records.", {
  ls: command({
    about: "List the handlers, with their lag and last error.",
    run: async () => answer(await connect().timberline.handlers(), listText),
  }),

  get: command({
    about: "Show a handler, and the logs in which it is furthest behind.",
    example: "invoicing",
    takes: { name },
    async run({ name }) {
      const found = (await connect().timberline.handlers()).find((one) => one.name === name);
      if (found === undefined) throw new Failure(`The Worker declares no handler ${name}.`);
      await answer(found, stateText);
    },
  }),

  pause: command({
    about: "Let a handler take no more records until it is resumed.",
    example: "invoicing",
    takes: { name },
    async run({ name }) {
      await connect().timberline.handler(name).pause();
      await answer({ name, paused: true }, () => `Paused ${name}.`);
    },
  }),

  resume: command({
    about: "End a pause, and try failing and stopped logs again.",
    example: "invoicing",
    takes: { name },
    async run({ name }) {
      await connect().timberline.handler(name).resume();
      await answer({ name, paused: false }, () => `Resumed ${name}.`);
    },
  }),

  replay: command({
    about: "Give records to a handler again. In one log, it can also skip records.",
    example: "invoicing --log orders/eu --from 1000",
    takes: {
      name,
      log: option("--log <LOG>", "only this log"),
      from: option(
        "--from <POSITION>",
        "earliest (default), time:2026-01-31T08:00Z, or with --log a sequence number",
        start,
      ),
      yes,
    },
    async run({ name, log, from, yes }) {
      if (typeof from === "number" && log === undefined) throw misuse("A sequence number needs --log.");
      const what = `${name} in ${log ?? "all its logs"}`;
      await confirm(`This moves ${what}. It runs for each record from there on, also a second time.`, yes);
      await connect().timberline.handler(name).replay({ log, from });
      await answer({ name, moved: true }, () => `Moved ${what}.`);
    },
  }),
});

function start(text: string): "earliest" | Date | number {
  if (text === "earliest") return text;
  return text.startsWith("time:") ? new Date(instant(text.slice("time:".length))) : whole()(text);
}

const errorText = (error: HandlerError | null): string =>
  error === null ? "" : visible(`${time(error.at)}, record ${error.seq} of ${error.log}: ${error.message}`);

const lagOf = ({ lag, logsComplete }: HandlerState): string => `${lag}${logsComplete ? "" : " or more"}`;

const patternOf = ({ pattern, logs, logsComplete }: HandlerState): string =>
  logs.length === 0 && logsComplete ? `${pattern} (no log matches yet)` : pattern;

function listText(all: readonly HandlerState[]): string {
  if (all.length === 0) return "The Worker declares no handlers.";
  const rows = all.map((one) => [
    one.name,
    patternOf(one),
    one.status,
    lagOf(one),
    one.deadLetters,
    errorText(one.lastError),
  ]);
  return table(["handler", "logs", "state", "lag", "dead letters", "last error"], rows);
}

function stateText(state: HandlerState): string {
  const { name, status, deadLetters, deadLetterLog, logs } = state;
  const facts = {
    handler: name,
    logs: patternOf(state),
    state: status,
    lag: lagOf(state),
    "dead letters": `${deadLetters} in ${deadLetterLog}`,
  };
  const rows = logs.map((log) => [log.name, log.status, log.position, log.lag, errorText(log.lastError)]);
  return `${pairs(facts)}\n\n${table(["log", "state", "position", "lag", "last error"], rows)}`;
}
