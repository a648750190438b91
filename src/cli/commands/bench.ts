import { type Command, InvalidArgumentError, Option } from "commander";
import { randomId } from "../../client/appending.ts";
import type { Region } from "../../client/cluster-status.ts";
import type { Log } from "../../client/log.ts";
import { exactSpan } from "../../wording/text.ts";
import { connect } from "../connect.ts";
import { exitCodes, Failure } from "../failure.ts";
import { type Measured, measure } from "../measure.ts";
import { duration, type GlobalOptions, name, whole } from "../options.ts";
import { addYes, answer, onInterrupt, regions, say } from "../output.ts";
import type { RehearseOptions } from "../rehearse/run.ts";

/** The time to live of the log, s. So the log is deleted even if this program crashes. */
const ttlS = 600;

interface BenchOptions {
  readonly time: number;
  readonly writers: number;
  readonly size: number;
}

interface Result {
  readonly appends: Measured;
  readonly reads: Measured;
}

/** `timberline bench`: a first idea of how fast a cluster is from here. */
export function benchCommand(program: Command): void {
  program
    .command("bench")
    .description("Measure appends and reads from here, in a log of its own that is deleted at the end.")
    .addOption(
      new Option("--time <TIME>", "how long to append, and then to read")
        .argParser(duration)
        .default(5_000, "5s"),
    )
    .option("--writers <N>", "how many requests at the same time", whole(1, 256), 16)
    .option("--size <BYTES>", "the size of a record", whole(1, 1_000_000), 100)
    .action(async (options: BenchOptions, command: Command) => {
      const log = connect(command).timberline.log(`timberline-bench-${randomId()}`);
      await log.create({ ttlS });
      const result = await bench(log, options);
      await answer(command, { ...options, ...result }, () => resultText(result, options));
    });
}

/** Measures appends and reads. Always deletes the log. */
async function bench(log: Log, { time: forMs, writers, size }: BenchOptions): Promise<Result> {
  const stop = new AbortController();
  const release = onInterrupt(() => stop.abort());
  say(`Appending and reading, ${exactSpan(forMs)} each.`);
  const load = { writers, forMs, signal: stop.signal };
  const data = "x".repeat(size);
  try {
    const appends = await measure(load, () => log.append({ data }));
    const reads = await measure(load, () => log.page({ from: { last: 1 } }));
    if (stop.signal.aborted) throw new Failure("Interrupted. The log is deleted.", exitCodes.interrupted);
    return { appends, reads };
  } finally {
    await log.delete();
    release();
  }
}

function resultText({ appends, reads }: Result, { writers, size }: BenchOptions): string {
  const latency = ({ medianMs, slowMs }: Measured): string =>
    `Half took at most ${medianMs} ms, and 99 of 100 at most ${slowMs} ms.`;
  return [
    `Appends: ${appends.perSecond} a second, of ${size} bytes each, ${writers} at a time. ${latency(appends)}`,
    `Reads of the newest record: ${reads.perSecond} a second. ${latency(reads)}`,
    "Batches carry far more: `timberline append LOG FILE` shows how fast.",
  ].join("\n");
}

const usualRegions = "wnam,enam,weur";

/** The default number of writers. More could use up the free plan's daily limit, and so stop the account's other objects. */
const usualWriters = 128;

/** `timberline rehearse`: a trial deployment, before anything depends on a real one. */
export function rehearseCommand(program: Command): void {
  addYes(program.command("rehearse"))
    .description(
      "Deploy a trial cluster to your Cloudflare account, measure and check it, and remove it. It says the price first.",
    )
    .option("--local", "run the trial cluster on this machine, without an account")
    .addOption(
      new Option("--regions <A,B,C>", "where its 3, 5 or 7 nodes live")
        .argParser(regionList)
        .default(regionList(usualRegions), usualRegions),
    )
    .addOption(
      new Option("--time <TIME>", "how long writers and tails run").argParser(time).default(600_000, "10m"),
    )
    .option("--writers <N>", "the most appends at the same time", whole(8, 4_096), usualWriters)
    .option("--suite <PATTERN>", "run only the tests of the public suite whose names match", pattern)
    .option("-o, --output <FILE>", "a new file for the report (default: rehearsal-TIME.md)", name)
    .action(async (options: RehearseOptions, command: Command) => {
      const { url, context, cluster } = command.optsWithGlobals<GlobalOptions>();
      if ((url ?? context ?? cluster) !== undefined)
        command.error(
          "error: a rehearsal makes its own cluster. `timberline bench` measures one that exists.",
        );
      // Loaded on demand, so that other commands start faster.
      const { runRehearsal } = await import("../rehearse/run.ts");
      await runRehearsal(options, command);
    });
}

function regionList(text: string): readonly Region[] {
  const list = text.split(",").flatMap((one) => regions(one));
  if ([3, 5, 7].includes(list.length)) return list;
  throw new InvalidArgumentError("It is 3, 5 or 7 regions, by commas.");
}

/** Reads the time of a rehearsal. It is limited, because all records stay in memory until they are compared. */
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
