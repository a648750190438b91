import { InvalidArgumentError } from "commander";
import { randomId } from "../../../client/appending.ts";
import type { Region } from "../../../client/cluster-status.ts";
import { formatExactDuration } from "../../../wording/text.ts";
import {
  command,
  globalOptions,
  option,
  parseDurationArgument,
  parseOutputPath,
  parseRegion,
  wholeNumberParser,
  yesOption,
} from "../command.ts";
import { connect } from "../connect.ts";
import { CliError, exitCodes, usageError } from "../failure.ts";
import { type LoadMeasurement, measure } from "../measure.ts";
import { onInterrupt, printOutput, say } from "../output.ts";

/** The benchmark's log has a time to live, so that it is deleted even if this program crashes. */
const TTL_S = 600;

export const bench = command({
  about: "Benchmark appends and reads from this machine, using a temporary log.",
  example: "--context prod",
  takes: {
    time: option("--time <TIME>", "how long each of the two phases runs", parseDurationArgument, "5s"),
    writers: option("--writers <N>", "the number of concurrent requests", wholeNumberParser(1, 256), "16"),
    size: option("--size <BYTES>", "the size of a record", wholeNumberParser(1, 1_000_000), "100"),
  },
  async run({ time, writers, size }) {
    const log = connect().timberline.log(`timberline-bench-${randomId()}`);
    await log.create({ ttlS: TTL_S });
    const stop = new AbortController();
    const release = onInterrupt(() => stop.abort());
    say(`Appending and reading, ${formatExactDuration(time)} each.`);
    const shouldContinue = (passedMs: number): boolean => passedMs < time && !stop.signal.aborted;
    const data = "x".repeat(size);
    const both = async () => ({
      appends: await measure(writers, shouldContinue, () => log.append({ data })),
      reads: await measure(writers, shouldContinue, () => log.page({ from: { last: 1 } })),
    });
    const { appends, reads } = await both().finally(() => log.delete());
    release();
    if (stop.signal.aborted) throw new CliError("Interrupted. The log is deleted.", exitCodes.interrupted);
    const lines = [
      `Appends: ${appends.perSecond} per second, ${size} bytes each, ${writers} at a time. ` +
        `${latency(appends)}`,
      `Reads of the newest record: ${reads.perSecond} per second. ${latency(reads)}`,
      "Batching is much faster. Try `timberline append LOG FILE` to measure it.",
    ];
    await printOutput({ time, writers, size, appends, reads }, () => lines.join("\n"));
  },
});

const latency = ({ medianMs, p99Ms }: LoadMeasurement): string =>
  `Latency: median ${medianMs} ms, p99 ${p99Ms} ms.`;

export const rehearse = command({
  about:
    "Deploy a trial cluster to your Cloudflare account, test it and remove it. " +
    "Shows the cost before it starts.",
  example: "--regions weur,eeur,enam",
  takes: {
    yes: yesOption,
    local: option("--local", "run the trial cluster on this machine, without an account"),
    regions: option("--regions <A,B,C>", "the regions of its 3, 5 or 7 nodes", regionList, "enam,wnam,weur"),
    time: option("--time <TIME>", "how long writers and live readers run", time, "10m"),
    // The default is low, because exceeding the free plan's daily limit stops all of the account's objects.
    writers: option(
      "--writers <N>",
      "the maximum number of concurrent appends",
      wholeNumberParser(8, 4_096),
      "128",
    ),
    suite: option("--suite <PATTERN>", "run only the Durable Streams conformance tests that match", pattern),
    output: option(
      "-o, --output <FILE>",
      "a new file for the report (default: rehearsal-TIME.md)",
      parseOutputPath,
    ),
  },
  async run(options) {
    const { url, context } = globalOptions;
    if ((url ?? context) !== undefined)
      throw usageError(
        "A rehearsal creates its own cluster. Use `timberline bench` to measure an existing one.",
      );
    // Loaded on demand, so that other commands start faster.
    const { runRehearsal } = await import("../rehearse/run.ts");
    await runRehearsal(options);
  },
});

function regionList(text: string): readonly Region[] {
  const list = text.split(",").map(parseRegion);
  if ([3, 5, 7].includes(list.length)) return list;
  throw new InvalidArgumentError("Expected a comma-separated list of 3, 5 or 7 regions.");
}

/** Parses a rehearsal's duration. It is capped because all records stay in memory until they are compared. */
function time(text: string): number {
  const ms = parseDurationArgument(text);
  if (ms <= parseDurationArgument("12h")) return ms;
  throw new InvalidArgumentError("Expected at most 12h.");
}

function pattern(text: string): string {
  try {
    return new RegExp(text).source;
  } catch {
    throw new InvalidArgumentError("Expected a regular expression.");
  }
}
