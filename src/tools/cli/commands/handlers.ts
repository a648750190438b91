import type { DeadLetterOptions, Handler } from "../../../client/handler.ts";
import { replaySize, SKIP_WARNING } from "../../../wording/handlers.ts";
import { formatCount, formatExactDuration } from "../../../wording/text.ts";
import {
  argument,
  command,
  commandSet,
  option,
  parseDurationArgument,
  parseTimeArgument,
  wholeNumberParser,
  yesOption,
} from "../command.ts";
import { connect } from "../connect.ts";
import { usageError } from "../failure.ts";
import { askToConfirm, printOutput } from "../output.ts";
import { replaceState, state, states } from "./handler-states.ts";
import {
  indentedJson,
  letterListing,
  listText,
  printList,
  statusText,
  timerListing,
} from "./handler-text.ts";

const name = argument("<name>", "the name of the handler");
const log = option("--log <LOG>", "limit the command to this log");

/** The options that select dead letters. */
const selection = {
  log,
  seq: option(
    "--seq <N>",
    "select only the dead letter for this record (requires --log)",
    wholeNumberParser(),
  ),
  all: option("--all", "select the dead letters of all logs"),
};

// `printOutput` escapes line breaks in the value that it passes to its callback. The callbacks below use the
// original value instead, because they need the lines of a stack trace.
export const handlers = commandSet("Show and control the functions that your Worker runs for new records.", {
  ls: command({
    about: "List the handlers, with their lag, dead letters and last error.",
    async run() {
      const all = await connect().timberline.handlers();
      await printOutput(all, () => listText(all));
    },
  }),

  get: command({
    about: "Show a handler, the logs in which it is furthest behind, and the stack of its last error.",
    example: "invoicing",
    takes: { name },
    async run({ name }) {
      const status = await connect().timberline.handler(name).get();
      await printOutput(status, () => statusText(status));
    },
  }),

  call: command({
    about: "Append a JSON value to a log, and print what the handler returns for it.",
    example: `ledger accounts/anna '{"amount":-80}' --id payment-7`,
    takes: {
      name,
      log: argument("<log>", "the name of the log"),
      value: argument("<value>", "the record's JSON value"),
      id: option("--id <ID>", "an idempotency key: a repeat gets the first result (default: random)"),
      caller: option("--caller <ID>", "the user that the handler gets as `caller`; needs the admin token"),
      timeout: option(
        "--timeout <DURATION>",
        "how long to wait for the result (default: 1m)",
        parseDurationArgument,
      ),
    },
    async run({ name, log, value, id, caller, timeout }) {
      const result = await connect()
        .timberline.handler(name)
        .call(log, { jsonText: checkedJson(value) }, { id, caller, timeout });
      await printOutput({ result }, () =>
        result === undefined ? `${name} returned nothing.` : indentedJson(result),
      );
    },
  }),

  state,
  states,
  "set-state": replaceState,

  pause: command({
    about: "Pause a handler. It receives no records until you resume it.",
    example: "invoicing",
    takes: { name },
    async run({ name }) {
      await connect().timberline.handler(name).pause();
      await printOutput({ name, paused: true }, () => `Paused ${name}.`);
    },
  }),

  resume: command({
    about: "Resume a paused handler, and retry its failing and stopped logs.",
    example: "invoicing",
    takes: { name },
    async run({ name }) {
      await connect().timberline.handler(name).resume();
      await printOutput({ name, paused: false }, () => `Resumed ${name}.`);
    },
  }),

  replay: command({
    about: "Run a handler again on past records. With --log, you can also skip ahead.",
    notes:
      "A handler with state can only skip a failing record, or start in an imported log.\n" +
      "Pass --log, and the next record that it should get as --from.",
    example: "invoicing --log orders/eu --from 1000",
    takes: {
      name,
      log,
      from: option(
        "--from <POSITION>",
        "where to start: earliest (default), time:2026-01-31T08:00Z, or a sequence number (requires --log)",
        start,
      ),
      emit: option("--emit", "emit the outputs of the replayed records again"),
      yes: yesOption,
    },
    async run({ name, log, from, emit, yes }) {
      if (typeof from === "number" && log === undefined) throw usageError("A sequence number needs --log.");
      const handler = connect().timberline.handler(name);
      if (log !== undefined && typeof from === "number" && (await handler.get()).hasState)
        return skip(handler, log, from, yes);
      const where = log ?? "all its logs";
      if (!yes) {
        const size = await handler.replay({ log, from, dryRun: true });
        const maySkip = size.records === 0 && log !== undefined && (from ?? "earliest") !== "earliest";
        const outputs = emit ? "They emit their outputs again." : "They emit nothing.";
        const effect = maySkip ? "Unhandled records before that position are skipped." : outputs;
        await askToConfirm(`${name} will repeat ${replaySize(size)} of ${where}. ${effect}`, yes);
      }
      const size = await handler.replay({ log, from, emit });
      await printOutput({ name, ...size }, () => `${name} now repeats ${replaySize(size)} of ${where}.`);
    },
  }),

  "dead-letters": command({
    about: "List failed records and refused outputs. With --json, include their contents and stack traces.",
    example: "invoicing",
    takes: { name, log },
    run: ({ name, log }) => printList(connect().timberline.handler(name).deadLetters({ log }), letterListing),
  }),

  retry: command({
    about: "Retry dead letters. Each one is closed if its record is handled, or its output is appended.",
    example: "invoicing --log orders --seq 7",
    takes: { name, ...selection },
    async run({ name, ...given }) {
      const options = selected(given);
      const retried = await connect().timberline.handler(name).retryDeadLetters(options);
      const letters = formatCount(retried.count, "dead letter");
      const text = `${name} will retry ${letters}. Any that fail stay open.`;
      await printOutput({ name, ...retried }, () => text);
    },
  }),

  dismiss: command({
    about: "Close dead letters without handling their records or appending their outputs.",
    example: "invoicing --log orders --seq 7",
    takes: { name, ...selection, yes: yesOption },
    async run({ name, yes, ...given }) {
      const { log, seq } = selected(given);
      const which = seq === undefined ? "all dead letters" : `the dead letter for record ${seq}`;
      await askToConfirm(
        `This closes ${which} of ${name} in ${log ?? "all its logs"}, without a retry.`,
        yes,
      );
      const closed = await connect().timberline.handler(name).dismissDeadLetters({ log, seq });
      await printOutput({ name, ...closed }, () => `Dismissed ${formatCount(closed.count, "dead letter")}.`);
    },
  }),

  timers: command({
    about: "List a handler's waiting timers. With --json, include their records.",
    example: "checkout --log orders/17",
    takes: { name, log },
    run: ({ name, log }) => printList(connect().timberline.handler(name).timers({ log }), timerListing),
  }),

  "fire-timers": command({
    about: "Fire waiting timers now.",
    example: "checkout --log orders/17 --within 1d",
    takes: {
      name,
      log,
      all: option("--all", "select the timers of all logs"),
      within: option(
        "--within <DURATION>",
        "select only the timers that are due within this time",
        parseDurationArgument,
      ),
      yes: yesOption,
    },
    async run({ name, within, yes, ...given }) {
      const { log } = selected(given);
      const which =
        within === undefined ? "all timers" : `the timers of the next ${formatExactDuration(within)}`;
      await askToConfirm(`This fires ${which} that ${name} has set in ${log ?? "any log"}.`, yes);
      const fired = await connect().timberline.handler(name).fireTimers({ log, within });
      await printOutput({ name, ...fired }, () => `Fired ${formatCount(fired.count, "timer")}.`);
    },
  }),

  rm: command({
    about: "Delete the positions, state, timers and dead letters of a handler that is no longer in the code.",
    example: "old-invoicing",
    takes: {
      name,
      uncovered: option(
        "--uncovered",
        "for a handler in the code: only in the logs that it no longer handles",
      ),
      yes: yesOption,
    },
    async run({ name, uncovered, yes }) {
      const handler = connect().timberline.handler(name);
      if (uncovered) return deleteUncovered(handler, yes);
      const { timers, deadLetters } = await handler.get();
      await askToConfirm(
        `This deletes the positions and state of ${name}, ${formatCount(timers, "timer")}, ` +
          `and ${formatCount(deadLetters, "dead letter")}.`,
        yes,
      );
      await handler.delete();
      await printOutput({ name, deleted: true }, () => `Deleted the data of ${name}.`);
    },
  }),
});

async function deleteUncovered(handler: Handler, yes: true | undefined): Promise<void> {
  const { name, pattern } = await handler.get();
  if (pattern === null) throw usageError(`${name} is no longer in the code, so leave out --uncovered.`);
  const where = `of ${name} in all logs outside ${pattern}`;
  await askToConfirm(`This deletes the positions, state, timers and dead letters ${where}.`, yes);
  await handler.delete({ uncovered: true });
  await printOutput({ name, deleted: true }, () => `Deleted the data ${where}.`);
}

/** The only replay that a handler with state allows. The dry run refuses any other before we ask. */
async function skip(handler: Handler, log: string, from: number, yes: true | undefined): Promise<void> {
  const { name } = handler;
  await handler.replay({ log, from, dryRun: true });
  let effect = `skip to record ${from} of ${log}. ${SKIP_WARNING}`;
  for await (const { position } of handler.states({ log }))
    if (position === from)
      effect = `apply ${log} from record ${from} on, with outputs and timers. Old calls may have failed.`;
  await askToConfirm(`${name} will ${effect}`, yes);
  const size = await handler.replay({ log, from });
  await printOutput({ name, ...size }, () => `${name} continues at record ${from} of ${log}.`);
}

function checkedJson(text: string): string {
  try {
    JSON.parse(text);
    return text;
  } catch {
    throw usageError(`The value must be JSON, such as '{"amount":5}' or '"text"'.`);
  }
}

function selected({
  log,
  seq,
  all,
}: DeadLetterOptions & { readonly all?: true | undefined }): DeadLetterOptions {
  if (seq !== undefined && log === undefined) throw usageError("--seq needs --log.");
  if ((log === undefined) === (all === undefined)) throw usageError("Pass either --log or --all.");
  return { log, seq };
}

function start(text: string): "earliest" | Date | number {
  if (text === "earliest") return text;
  return text.startsWith("time:")
    ? new Date(parseTimeArgument(text.slice("time:".length)))
    : wholeNumberParser()(text);
}
