import { type Load, workOf } from "../src/tools/cli/cost.ts";
import { countWork } from "./cost/count.ts";
import { compare, monthOf, tellMonth } from "./cost/month.ts";
import { integerOption, parseCommandLine, runProgram, UsageError } from "./options.ts";

/** How far the model may be from what the nodes count. */
const TOLERANCE = 0.2;

const text = { type: "string" } as const;

const USAGE = `Usage: npm run cost -- [options]

Prices a month of a steady load, by a model of what the nodes do and Cloudflare's prices (docs/explanation/cost.md).

  --appends-per-s N      Appends of one record, at equal distances (default 1)
  --record-bytes N       The size of a record (default 100)
  --readers N            Clients that follow the log over WebSockets (default 0)
  --regions A,B,…        Where the nodes are (default wnam,enam,weur)
  --round-trip-ms N      Between two of them (default 70)
  --near-follower        The writers are nearer to a follower than to the leader. --check ignores this
  --check SECONDS        Puts the load on a local cluster for so long, and compares the model with what its nodes count.
                         Exits with 1 if the prices differ by more than ${TOLERANCE * 100} %
  --help                 Show this`;

await runProgram(USAGE, async () => {
  const { values } = parseCommandLine({
    options: {
      "appends-per-s": { ...text, default: "1" },
      "record-bytes": { ...text, default: "100" },
      readers: { ...text, default: "0" },
      regions: { ...text, default: "wnam,enam,weur" },
      "round-trip-ms": { ...text, default: "70" },
      "near-follower": { type: "boolean" },
      check: text,
    },
  });
  const regions = values.regions.split(",");
  const bytes = integerOption("record-bytes", values["record-bytes"], 1, 1_000_000);
  const load = {
    appendsPerS: rate(values["appends-per-s"]),
    readers: integerOption("readers", values.readers, 0, 1_000),
    nodes: regions.length,
    roundTripMs: integerOption("round-trip-ms", values["round-trip-ms"], 0, 1_000),
  };
  if (values.check === undefined) {
    console.log(
      tellMonth(monthOf(workOf({ ...load, isNearFollower: values["near-follower"] })), { ...load, bytes }),
    );
  } else {
    await check(load, bytes, integerOption("check", values.check, 1, 3_600));
  }
});

/** All nodes of a local cluster are in one place. */
async function check(load: Load, recordBytes: number, seconds: number): Promise<void> {
  const model = workOf({ ...load, roundTripMs: 1 });
  const { text, off } = compare(model, await countWork(load, recordBytes, seconds));
  console.log(text);
  const told = `The model is ${(off * 100).toFixed(1)} % off`;
  if (Math.abs(off) > TOLERANCE) throw new Error(told);
  console.log(told);
}

function rate(text: string): number {
  const value = Number(text);
  if (value > 0 && value <= 1_000) return value;
  throw new UsageError(`--appends-per-s takes a number up to 1000, not "${text}"`);
}
