/**
 * `timberline append`. Files are sent in reproducible batches, so that an interrupted run can be resumed
 * without duplicates. Input from a pipe or a terminal is normally sent as it arrives.
 */
import { timeSortedId } from "../../../client/appending.ts";
import { OutcomeUnknownError } from "../../../client/errors.ts";
import { isBadRecordsError } from "../../../client/failure.ts";
import { argument, command, logArgument, option, parseNonEmpty, wholeNumberParser } from "../command.ts";
import { connect } from "../connect.ts";
import { CliError, exitCodes } from "../failure.ts";
import {
  type AppendTarget,
  type AppendTotals,
  appendBatches,
  type BatchPolicy,
  emptyTotal,
  gatherBatches,
} from "../files/append-batches.ts";
import { countRecords, type Input, InvalidInputError, openInputs, readAllInputs } from "../files/inputs.ts";
import { type InputFormat, inputFormats } from "../files/records.ts";
import {
  onInterrupt,
  type ProgressReporter,
  printOutput,
  runResumable,
  say,
  shellQuote,
  withProgress,
} from "../output.ts";

export const append = command({
  about: "Append records from files or standard input. The first append creates the log.",
  example: "orders orders.txt",
  takes: {
    log: logArgument,
    paths: argument("[files...]", "the files to append; omit them or use `-` to read standard input"),
    format: option(
      "--format <FORMAT>",
      "how to read the input: a record per line, a JSON value per line, the output of `read --json`, " +
        "or a record per file",
      inputFormats,
      "lines",
    ),
    id: option(
      "--id <ID>",
      "an ID that makes it safe to run the command again with the same input, without storing duplicates",
      parseNonEmpty,
    ),
    expectedSeq: option(
      "--expected-seq <SEQ>",
      "append only if this is the log's next sequence number",
      wholeNumberParser(),
    ),
    fencingToken: option("--fencing-token <TOKEN>", "append only if this is the log's fencing token"),
    close: option("--close", "close the log after the last record (can't be undone)"),
  },
  async run({ log, paths, format, id, ...terms }) {
    const inputs = await openInputs(paths);
    const { connection, timberline } = connect();
    const onCreated = (): void => say(`Created the log ${log}.`);
    const isMixed = format === "records";
    const target = { connection, log, id: id ?? timeSortedId(), ...terms, onCreated, isMixed };
    // Only a batch can carry a condition, so to close on a condition, the last batch must wait for the end of
    // the input.
    const closesOnCondition = terms.close === true && (terms.expectedSeq ?? terms.fencingToken) !== undefined;
    const isLive = id === undefined && inputs.some(({ isFile }) => !isFile);
    const startedAt = performance.now();
    let total = isLive
      ? await appendLive(inputs, format, target, closesOnCondition ? "when-full" : "at-once")
      : await appendFiles(inputs, format, target);
    // No batch has closed the log if the input was live, or empty, or stored by an earlier run.
    if (terms.close === true && !total.closed) {
      if (closesOnCondition)
        throw new CliError(
          `${log} stays open: there was no new record, so the condition can't be checked. ` +
            "`timberline logs close` closes it without one.",
        );
      try {
        total = { ...total, closed: (await timberline.log(log).close()).closed };
      } catch (error) {
        if (total.records > 0) say(`Appended ${rangeOf(total)}. Only closing the log failed:`);
        throw error;
      }
    }
    const seconds = (performance.now() - startedAt) / 1_000;
    await printOutput(total, () => summary(total, seconds) + (total.closed ? " The log is closed." : ""));
  },
});

/**
 * Appends in full batches. Each run builds the same batches, so a later run can continue an interrupted one.
 */
async function appendFiles(
  inputs: readonly Input[],
  format: InputFormat,
  target: AppendTarget,
): Promise<AppendTotals> {
  const again = `\n  ${commandAgain(target.id)}`;
  let expected: number | null = null;
  let total = emptyTotal;
  const send = async (progress: ProgressReporter): Promise<AppendTotals> => {
    for await (const next of appendBatches(
      gatherBatches(readAllInputs(inputs, format), "repeatable"),
      target,
    )) {
      // Print the command up front, because a crash would leave no chance to do so.
      if (total === emptyTotal && next.records !== expected)
        say(`If this is interrupted, resume with:${again}`);
      total = next;
      progress(total.records, expected ?? total.records);
    }
    return total;
  };
  try {
    if (inputs.every(({ isFile }) => isFile)) expected = await countRecords(inputs, format);
    return await runResumable(
      () => withProgress("Appending", send),
      `No batch was partly stored. To resume:${again}`,
    );
  } catch (error) {
    const unfinished = `This did not finish. To resume:${again}`;
    if (total !== emptyTotal) say(`Appended ${rangeOf(total)}. ${unfinished}`);
    else if (error instanceof OutcomeUnknownError) say(unfinished);
    else if (isInvalid(error)) say("Appended nothing.");
    throw error;
  }
}

/** Appends an input that can't be read again. If a line is invalid, all lines before it are stored. */
async function appendLive(
  inputs: readonly Input[],
  format: InputFormat,
  target: AppendTarget,
  policy: BatchPolicy,
): Promise<AppendTotals> {
  if (process.stdin.isTTY) say("Type one record per line. Press Ctrl-D to finish.");
  const stop = new AbortController();
  const release = onInterrupt(() => stop.abort());
  let total = emptyTotal;
  try {
    const batches = gatherBatches(readAllInputs(inputs, format, stop.signal), policy);
    for await (total of appendBatches(batches, target, true));
    return total;
  } catch (error) {
    const appended = total === emptyTotal ? "Appended nothing" : `Appended ${rangeOf(total)}`;
    // An interrupt only stops the input, and batches are sent one at a time, so the total is exact. Any other
    // error may come from the last batch.
    if (error === stop.signal.reason) throw new CliError(`Interrupted. ${appended}.`, exitCodes.interrupted);
    const rest = isInvalid(error)
      ? "Everything before this error is stored, and nothing after it"
      : "The rest failed";
    if (total !== emptyTotal) say(`${appended}. ${rest}:`);
    else if (isInvalid(error)) say(`${appended}.`);
    throw error;
  } finally {
    release();
  }
}

const isInvalid = (error: unknown): boolean => error instanceof InvalidInputError || isBadRecordsError(error);

/** The command that resumes this run. It keeps `npx`, because `timberline` may not be on the PATH. */
function commandAgain(id: string): string {
  const given = process.argv.slice(2);
  // After `--` there are only files.
  const end = given.indexOf("--");
  const options = given.splice(0, end === -1 ? given.length : end);
  if (!options.some((option) => option.startsWith("--id"))) options.push("--id", id);
  const npx = process.env.npm_lifecycle_event === "npx" ? "npx " : "";
  return `${npx}timberline ${[...options, ...given].map(shellQuote).join(" ")}`;
}

function summary(total: AppendTotals, seconds: number): string {
  if (total.records === 0) return "Appended nothing: the input is empty.";
  const earlier = total.duplicates === 0 ? "" : `, ${total.duplicates} of them already stored`;
  return `Appended ${rangeOf(total)}${earlier}, in ${seconds.toFixed(1)} s.`;
}

function rangeOf({ records, start, end }: AppendTotals): string {
  if (start === null) return `${records} records`;
  return records === 1 ? `1 record at ${start}` : `${records} records at ${start} to ${(end ?? 0) - 1}`;
}
