import { InvalidArgumentError } from "commander";
import { randomId } from "../../../client/appending.ts";
import type { Region } from "../../../client/cluster-status.ts";
import { exactSpan } from "../../../client/wording/text.ts";
import { command, duration, globalOptions, name, option, region, whole, yes } from "../command.ts";
import { connect } from "../connect.ts";
import { CliError, exitCodes, misuse } from "../failure.ts";
import { type Measured, measure } from "../measure.ts";
import { onInterrupt, printOutput, say } from "../output.ts";

/** The time to live of the log, s. So the log is deleted even if this program crashes. */
const TTL_S = 600;

export const bench = command({
  about: "Measure appends and reads from here, in a log of its own that is deleted at the end.",
  example: "--context prod",
  takes: {
    time: option("--time <TIME>", "how long to append, and then to read", duration, "5s"),
    writers: option("--writers <N>", "how many requests at the same time", whole(1, 256), "16"),
    size: option("--size <BYTES>", "the size of a record", whole(1, 1_000_000), "100"),
  },
  async run({ time, writers, size }) {
    const log = connect().timberline.log(`timberline-bench-${randomId()}`);
    await log.create({ ttlS: TTL_S });
    const stop = new AbortController();
    const release = onInterrupt(() => stop.abort());
    say(`Appending and reading, ${exactSpan(time)} each.`);
    const goesOn = (passedMs: number): boolean => passedMs < time && !stop.signal.aborted;
    const data = "x".repeat(size);
    const both = async () => ({
      appends: await measure(writers, goesOn, () => log.append({ data })),
      reads: await measure(writers, goesOn, () => log.page({ from: { last: 1 } })),
    });
    const { appends, reads } = await both().finally(() => log.delete());
    release();
    if (stop.signal.aborted) throw new CliError("Interrupted. The log is deleted.", exitCodes.interrupted);
    const lines = [
      `Appends: ${appends.perSecond} a second, of ${size} bytes each, ${writers} at a time. ${latency(appends)}`,
      `Reads of the newest record: ${reads.perSecond} a second. ${latency(reads)}`,
      "Batches carry far more: `timberline append LOG FILE` shows how fast.",
    ];
    await printOutput({ time, writers, size, appends, reads }, () => lines.join("\n"));
  },
});

const latency = ({ medianMs, slowMs }: Measured): string =>
  `Half took at most ${medianMs} ms, and 99 of 100 at most ${slowMs} ms.`;

export const rehearse = command({
  about:
    "Deploy a trial cluster to your Cloudflare account, measure and check it, and remove it. It says the price first.",
  example: "--regions weur,eeur,enam",
  takes: {
    yes,
    local: option("--local", "run the trial cluster on this machine, without an account"),
    regions: option("--regions <A,B,C>", "where its 3, 5 or 7 nodes live", regionList, "wnam,enam,weur"),
    time: option("--time <TIME>", "how long writers and live readers run", time, "10m"),
    // More writers could use up the free plan's daily limit, and so stop the account's other objects.
    writers: option("--writers <N>", "the most appends at the same time", whole(8, 4_096), "128"),
    suite: option("--suite <PATTERN>", "run only the tests of the public suite whose names match", pattern),
    output: option("-o, --output <FILE>", "a new file for the report (default: rehearsal-TIME.md)", name),
  },
  async run(options) {
    const { url, context } = globalOptions;
    if ((url ?? context) !== undefined)
      throw misuse("A rehearsal makes its own cluster. `timberline bench` measures one that exists.");
    // Loaded on demand, so that other commands start faster.
    const { runRehearsal } = await import("../rehearse/run.ts");
    await runRehearsal(options);
  },
});

function regionList(text: string): readonly Region[] {
  const list = text.split(",").map(region);
  if ([3, 5, 7].includes(list.length)) return list;
  throw new InvalidArgumentError("It is 3, 5 or 7 regions, by commas.");
}

/**
 * Reads the time of a rehearsal. It is limited, because all records stay in memory until they are compared.
 */
function time(text: string): number {
  const ms = duration(text);
  if (ms <= duration("12h")) return ms;
  throw new InvalidArgumentError("It is 12h at most.");
}

function pattern(text: string): string {
  try {
    return new RegExp(text).source;
  } catch {
    throw new InvalidArgumentError("It is a regular expression.");
  }
}
