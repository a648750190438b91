import { toBase64 } from "../../../client/codec.ts";
import type { DeadLetter, DeadLetterOptions } from "../../../client/handler.ts";
import type { HandlerError, HandlerState, HandlerSummary } from "../../../client/handler-state.ts";
import { jsonTextOf } from "../../../client/json-text.ts";
import { errorSummary, letterRange, replaySize } from "../../../wording/handlers.ts";
import { count, formatTime, relativeTime, span, visible, visibleLines } from "../../../wording/text.ts";
import { argument, command, commandSet, globalOptions, instant, option, whole, yes } from "../command.ts";
import { connect } from "../connect.ts";
import { misuse } from "../failure.ts";
import { askToConfirm, pairs, printOutput, table, writeOutput } from "../output.ts";

const name = argument("<name>", "the name of the handler");
const log = option("--log <LOG>", "limit the command to this log");

/** The options that select dead letters. */
const selection = {
  log,
  seq: option("--seq <N>", "select only the dead letter for this record (requires --log)", whole()),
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
      const state = await connect().timberline.handler(name).get();
      await printOutput(state, () => stateText(state));
    },
  }),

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
      yes,
    },
    async run({ name, log, from, emit, yes }) {
      if (typeof from === "number" && log === undefined) throw misuse("A sequence number needs --log.");
      const handler = connect().timberline.handler(name);
      const where = log ?? "all its logs";
      if (!yes) {
        const size = await handler.replay({ log, from, dryRun: true });
        const maySkip = size.records === 0 && log !== undefined && (from ?? "earliest") !== "earliest";
        const outputs = emit ? "They emit their outputs again." : "They emit nothing.";
        const effect = maySkip ? "Unhandled records before that position are skipped." : outputs;
        await askToConfirm(`${name} will repeat ${replaySize(size)} of ${where}. ${effect}`, yes);
      }
      const size = await handler.replay({ log, from, emit });
      await printOutput(
        { name, ...size },
        () => `Moved ${name}: it repeats ${replaySize(size)} of ${where}.`,
      );
    },
  }),

  "dead-letters": command({
    about:
      "List the records that a handler gave up on. With --json, include their contents and stack traces.",
    example: "invoicing",
    takes: { name, log },
    async run({ name, log }) {
      const letters: DeadLetter[] = [];
      for await (const letter of connect().timberline.handler(name).deadLetters({ log }))
        letters.push(letter);
      if (globalOptions.json)
        for (const letter of letters) await writeOutput(`${visible(letterJson(letter))}\n`);
      else await writeOutput(`${lettersText(letters)}\n`);
    },
  }),

  retry: command({
    about: "Retry dead letters. Each one is closed if the handler succeeds.",
    example: "invoicing --log orders --seq 7",
    takes: { name, ...selection },
    async run({ name, ...given }) {
      const options = selected(given);
      const retried = await connect().timberline.handler(name).retryDeadLetters(options);
      const text = `${name} will retry ${count(retried.count, "dead letter")}. Any that fail stay open.`;
      await printOutput({ name, ...retried }, () => text);
    },
  }),

  dismiss: command({
    about: "Close dead letters without handling their records.",
    example: "invoicing --log orders --seq 7",
    takes: { name, ...selection, yes },
    async run({ name, yes, ...given }) {
      const { log, seq } = selected(given);
      const which = seq === undefined ? "all dead letters" : `the dead letter for record ${seq}`;
      await askToConfirm(
        `This closes ${which} of ${name} in ${log ?? "all its logs"}, without a retry.`,
        yes,
      );
      const closed = await connect().timberline.handler(name).dismissDeadLetters({ log, seq });
      await printOutput({ name, ...closed }, () => `Dismissed ${count(closed.count, "dead letter")}.`);
    },
  }),

  rm: command({
    about: "Delete the positions and dead letters of a handler that is no longer in the code.",
    example: "old-invoicing",
    takes: { name, yes },
    async run({ name, yes }) {
      const handler = connect().timberline.handler(name);
      const { deadLetters } = await handler.get();
      await askToConfirm(
        `This deletes the positions of ${name}, and ${count(deadLetters, "dead letter")}.`,
        yes,
      );
      await handler.delete();
      await printOutput({ name, deleted: true }, () => `Deleted the state of ${name}.`);
    },
  }),
});

function selected({
  log,
  seq,
  all,
}: DeadLetterOptions & { readonly all?: true | undefined }): DeadLetterOptions {
  if (seq !== undefined && log === undefined) throw misuse("--seq needs --log.");
  if ((log === undefined) === (all === undefined)) throw misuse("Pass either --log or --all.");
  return { log, seq };
}

function start(text: string): "earliest" | Date | number {
  if (text === "earliest") return text;
  return text.startsWith("time:") ? new Date(instant(text.slice("time:".length))) : whole()(text);
}

const errorText = (error: HandlerError | null): string =>
  error === null ? "" : `record ${error.seq} of ${error.log}: ${errorSummary(error.message)}`;

const lagOf = ({ lag, complete }: HandlerSummary): string => `${lag}${complete ? "" : " or more"}`;

const ageText = (ms: number): string => (ms === 0 ? "" : span(ms));

/** The columns in which `handlers ls` and `status` show a handler. */
export const handlerColumns = ["handler", "logs", "state", "lag", "lag age", "dead letters"];

export function handlerRow(handler: HandlerSummary): readonly (string | number)[] {
  const { name, pattern, status, lagAgeMs, deadLetters } = handler;
  return [name, pattern ?? "", status, lagOf(handler), ageText(lagAgeMs), deadLetters];
}

function listText(all: readonly HandlerState[]): string {
  if (all.length === 0) return "The Worker declares no handlers.";
  const rows = all.map((one) => [...handlerRow(one), errorText(one.lastError)]);
  return table([...handlerColumns, "last error"], rows);
}

function stateText(state: HandlerState): string {
  const { name, pattern, status, lagAgeMs, deadLetters, failingLogs, stoppedLogs, logs, lastError } = state;
  const facts = pairs({
    handler: name,
    logs: pattern,
    state: status,
    lag: lagOf(state),
    "lag age": ageText(lagAgeMs),
    "failing logs": failingLogs,
    "stopped logs": stoppedLogs,
    "dead letters": String(deadLetters),
  });
  const rows = logs.map((log) => [
    log.name,
    log.status,
    log.position,
    log.lag,
    ageText(log.lagAgeMs),
    errorSummary(log.lastError?.message ?? ""),
  ]);
  const work = rows.length > 0 && table(["log", "state", "position", "lag", "lag age", "last error"], rows);
  return [facts, work, lastError && stackText(lastError)].filter(Boolean).join("\n\n");
}

function stackText({ log, seq, at, retryAt, message }: HandlerError): string {
  const next = retryAt === null ? "The log waits for `resume`" : `The retry is due ${relativeTime(retryAt)}`;
  return (
    `${log} is blocked at record ${seq}, after a failure at ${formatTime(at)}. ${next}.\n` +
    `${visibleLines(message)}`
  );
}

function lettersText(letters: readonly DeadLetter[]): string {
  if (letters.length === 0) return "There are no dead letters.";
  const rows = letters.map((letter) => [
    letter.log,
    letterRange(letter),
    relativeTime(letter.failedAt),
    letter.attempts,
    errorSummary(letter.error),
  ]);
  return table(["log", "record", "failed", "attempts", "error"], rows);
}

/**
 * A dead letter as one line of JSON, with its record in the format of the HTTP API. A JSON value is spliced
 * in as its original text, because parsing it would round large numbers.
 */
function letterJson({ record, ...letter }: DeadLetter): string {
  if (record === null) return JSON.stringify({ ...letter, record });
  const { seq, timestamp, headers, data, bytes } = record;
  const copy = { seq, timestamp, headers, data, base64: bytes && toBase64(bytes) };
  const line = JSON.stringify({ ...letter, record: copy });
  const json = jsonTextOf(record)?.replace(/[\t\r\n]/g, " ");
  return json === undefined ? line : `${line.slice(0, -"}}".length)},"json":${json}}}`;
}
