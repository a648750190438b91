import { type Command, Option } from "commander";
import { randomId } from "../../client/appending.ts";
import type { Log } from "../../client/log.ts";
import { exactSpan } from "../../wording/text.ts";
import { connect } from "../connect.ts";
import { exitCodes } from "../exit-codes.ts";
import { Failure } from "../failure.ts";
import { type Measured, measure } from "../measure.ts";
import { answer, say } from "../output.ts";
import { duration, whole } from "../values.ts";

/** A log that a crash leaves behind is deleted after so long, s. */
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

/** Deletes the log in any case. */
async function bench(log: Log, { time: forMs, writers, size }: BenchOptions): Promise<Result> {
  const stop = new AbortController();
  const onInterrupt = (): void => stop.abort();
  process.once("SIGINT", onInterrupt).once("SIGTERM", onInterrupt);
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
    process.off("SIGINT", onInterrupt).off("SIGTERM", onInterrupt);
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
