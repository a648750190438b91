/**
 * One long run of the production Worker while its shards split. It checks that no record is lost, and
 * measures how much the splits delay clients.
 */

import { setTimeout } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { quantile } from "../../../scripts/bench/statistics.ts";
import { integerOption, parseCommandLine, runProgram } from "../../../scripts/options.ts";
import { hasSlot, middleSlot, type Slots, slotOf } from "../../../src/log/slot.ts";
import { fetchUntilOk } from "../../../src/tools/local/requests.ts";
import { shardsNow, widestOf } from "../../support/cluster/shards.ts";
import type { Append } from "./history.ts";
import { write } from "./play.ts";
import { keep } from "./report.ts";
import { outcomeOf } from "./run-seed.ts";
import { ChaosCluster } from "./world/chaos-cluster.ts";
import { liveReaderForms } from "./world/draw-plan.ts";
import { strike } from "./world/faults.ts";
import type { FaultKind, LogPlan, Plan, SplitPlan, WriterForm } from "./world/plan.ts";
import { Scene } from "./world/scene.ts";
import { plainWriter, splitByHand, underLoad, untilSplit } from "./world/splits.ts";

const USAGE = `Usage: npx node test/e2e/chaos/check-splits.ts [options]

Lets 40 clients of all kinds use a local cluster of the production Worker, while it splits four times by hand and twice
by load. Nodes crash between the splits. The oracle of \`npm run chaos\` accounts for each record. Prints how long moved
logs were unavailable, and how long appends took before, during and after the splits. Exits with 1 if a check fails.

  --seconds N   How long the clients work, at least (default 300)
  --logs N      How many logs they use (default 500)
  --help        Shows this help`;

/** The splits in their order, each with the crash that follows it in the new shard. */
const steps: readonly (readonly [SplitPlan["by"], FaultKind | null])[] = [
  ["load", "crash leader"],
  ["hand", "crash all"],
  ["hand", "crash follower"],
  ["load", "crash two"],
  ["hand", "crash leader"],
  ["hand", null],
];

/**
 * The times of a deployed cluster, because the heartbeats of seven shards would keep one thread busy. Only
 * splits come sooner.
 */
const ownVars = {
  TIMBERLINE_ELECTION_TIMEOUT_MS: "2000",
  TIMBERLINE_HEARTBEAT_MS: "500",
  TIMBERLINE_SLEEP_AFTER_MS: "1000",
  TIMBERLINE_WRITERS_WINDOW_MS: "10000",
  TIMBERLINE_PLAN: "paid-auto-split",
  TIMBERLINE_SPLIT_AFTER_MS: "4200",
  TIMBERLINE_SPLIT_WRITES_PER_SECOND: "18",
};

/** Live readers, readers and consumers use this many of the logs. */
const watchedCount = 12;
/** Of the 20 writers, this many write to the watched logs. */
const watchedWriters = 5;
const writerForms: readonly WriterForm[] = ["session", "http", "stream", "session", "http"];
/**
 * The longest pause of a client. Together the clients stay below the load threshold, until `underLoad`
 * adds to them.
 */
const thinkMsMax = 4_000;
/** A split counts from at least this long before the status shows it, until this long after that. */
const aroundMs = 1_000;

/** A split as the clients met it. Times are ms since the beginning of the run. */
interface Split {
  readonly by: SplitPlan["by"];
  readonly shard: string;
  readonly moved: Slots;
  readonly fromMs: number;
  readonly untilMs: number;
}

await runProgram(USAGE, async () => {
  const { values } = parseCommandLine({
    options: { seconds: { type: "string", default: "300" }, logs: { type: "string", default: "500" } },
  });
  const lengthMs = integerOption("seconds", values.seconds, 10, 3_600) * 1_000;
  const plan = planOf(integerOption("logs", values.logs, 50, 10_000));
  const entryPoint = fileURLToPath(new URL("../../../src/worker.ts", import.meta.url));
  const cluster = new ChaosCluster({ entryPoint, splits: true, ownVars });
  try {
    await cluster.start();
    const scene = new Scene(plan, cluster);
    const splits: Split[] = [];
    const { history, findings } = await outcomeOf(scene, () => work(scene, lengthMs, splits));
    for (const { writer, log, sentMs, acknowledgedMs, attempts } of scene.appends)
      if (sentMs !== null && (acknowledgedMs ?? sentMs) - sentMs > aroundMs)
        scene.trace.say(
          sentMs,
          () => `${writer} waited for ${log} until ${acknowledgedMs}: ${JSON.stringify(attempts)}`,
        );
    const records = [...(history?.logs.values() ?? [])].flat().length;
    console.log(
      timesOf(
        scene.appends.filter(({ writer }) => writer !== "last"),
        splits,
      ).join("\n"),
    );
    console.log(
      [...findings, `${records} records in ${plan.logs.length} logs, ${findings.length} findings`].join("\n"),
    );
    console.log(
      `the trace, with the slow appends at its end: ${keep("splits.txt", `${scene.trace.lines?.join("\n")}\n`)}`,
    );
    process.exitCode = findings.length > 0 ? 1 : 0;
  } finally {
    await cluster.stop();
    cluster.remove();
  }
});

/** The 18 clients that don't write: 12 live readers, 2 readers, 3 workers of a consumer, and the keeper. */
function planOf(count: number): Plan {
  const logOf = (at: number): LogPlan => ({
    name: `log${at}`,
    kind: at % 2 === 0 ? "text" : "json",
    closes: at % 3 === 0,
  });
  const logs = Array.from({ length: count }, (_, at) => logOf(at));
  const following = {
    joinsAt: 0,
    isLocal: false,
    from: "earliest",
    credit: 65_536,
    leavesAfterMax: null,
  } as const;
  return {
    seed: 1,
    logs,
    writers: [],
    liveReaders: [...liveReaderForms, ...liveReaderForms].map((form, at) => ({
      ...following,
      name: `reader${at} (${form})`,
      form,
      log: logOf(at),
      near: (at % 3) + 1,
    })),
    readers: [0, 1].map((at) => ({ name: `reader${at}`, log: logOf(at), thinkMsMax })),
    consumers: [{ name: "consumer", log: logOf(2), leaseMs: thinkMsMax, workers: 3, diligence: 0.9 }],
    faults: [],
    isRough: false,
    keeperThinkMsMax: thinkMsMax,
  };
}

/** Runs the writers, the splits and the crashes. Adds each split to `splits`. */
async function work(scene: Scene, lengthMs: number, splits: Split[]): Promise<void> {
  let isOver = false;
  const writers = Array.from({ length: 20 }, (_, at) => wander(scene, at, () => isOver));
  const beganMs = scene.now();
  const sliceMs = lengthMs / (steps.length + 1);
  const reach = (slices: number) => setTimeout(Math.max(0, beganMs + slices * sliceMs - scene.now()));
  try {
    for (const [at, [by, kind]] of steps.entries()) {
      await reach(at + 1);
      const split = await splitWidest(scene, by);
      splits.push(split);
      if (kind === null) continue;
      await reach(at + 1.5);
      const shard =
        (await shardsNow(scene.cluster.url)).find(({ from }) => from === split.moved.from)?.id ?? "0";
      await strike(scene, { kind, place: at, shard });
      // The next split must not count the wait for a new leader.
      await fetchUntilOk(new URL("/v1/logs?limit=1", scene.cluster.url));
    }
    await setTimeout(sliceMs);
  } finally {
    isOver = true;
    await Promise.all(writers);
  }
}

/** A writer that goes round its share of the logs, and appends a few batches to each. */
async function wander(scene: Scene, at: number, isOver: () => boolean): Promise<void> {
  const { logs } = scene.plan;
  const others = logs
    .slice(watchedCount)
    .filter((_, nth) => nth % (20 - watchedWriters) === at - watchedWriters);
  const own = at < watchedWriters ? [...logs.slice(2 * at, watchedCount), ...logs.slice(0, 2 * at)] : others;
  const form = writerForms[at % writerForms.length] ?? "http";
  const plan = { ...plainWriter, form, batches: 4, recordsMax: 3, isProducer: at % 4 !== 0, thinkMsMax };
  for (let round = 0; !isOver(); round += 1)
    for (const log of own) if (!isOver()) await write(scene, { ...plan, name: `writer${at}-${round}`, log });
}

/**
 * Splits a shard under more load. That load also meets the moment in which the moved logs are away. Throws if
 * no split happens.
 */
async function splitWidest(scene: Scene, by: SplitPlan["by"]): Promise<Split> {
  const shard = widestOf(await shardsNow(scene.cluster.url));
  return underLoad(scene, shard, async () => {
    const askedMs = by === "hand" ? scene.now() : Number.POSITIVE_INFINITY;
    if (by === "hand") await splitByHand(scene, shard);
    if (!(await untilSplit(scene, shard))) throw new Error(`the shard ${shard.id} was not split by ${by}`);
    const fromMs = Math.min(askedMs, scene.now() - aroundMs);
    await setTimeout(aroundMs);
    return {
      by,
      shard: shard.id,
      moved: { from: middleSlot(shard), until: shard.until },
      fromMs,
      untilMs: scene.now(),
    };
  });
}

/**
 * The lines about the times of acknowledged appends, with all their attempts. A log is away while an append
 * to it waits.
 */
function timesOf(appends: readonly Append[], splits: readonly Split[]): readonly string[] {
  const timed = appends.flatMap(({ log, sentMs, acknowledgedMs }) =>
    sentMs === null || acknowledgedMs === null ? [] : [{ log, sentMs, ms: acknowledgedMs - sentMs }],
  );
  const isIn = (sentMs: number, { fromMs, untilMs }: Split): boolean => fromMs <= sentMs && sentMs < untilMs;
  const longestMs = (split: Split, isMoved: boolean): number => {
    const some = timed.filter(
      ({ log, sentMs }) => isIn(sentMs, split) && hasSlot(split.moved, slotOf(log)) === isMoved,
    );
    return Math.round(Math.max(0, ...some.map(({ ms }) => ms)));
  };
  const phases = Map.groupBy(
    timed.toSorted((a, b) => a.sentMs - b.sentMs),
    ({ sentMs }) => {
      if (splits.some((split) => isIn(sentMs, split))) return "during splits";
      if (splits.every(({ fromMs }) => sentMs < fromMs)) return "before";
      return splits.every(({ untilMs }) => sentMs >= untilMs) ? "after" : "between, with crashes";
    },
  );
  return [
    ...splits.map(
      (split) =>
        `shard ${split.shard}, split by ${split.by}: appends waited up to ${longestMs(split, true)} ms for moved logs, ${longestMs(split, false)} ms for others`,
    ),
    `the longest that a log was away: ${Math.max(0, ...splits.map((split) => longestMs(split, true)))} ms`,
    ...[...phases].map(([phase, some]) => {
      const sorted = some.map(({ ms }) => ms).toSorted((a, b) => a - b);
      const [p50, p99] = [0.5, 0.99].map((share) => Math.round(quantile(sorted, share)));
      return `${some.length} appends ${phase}: p50 ${p50} ms, p99 ${p99} ms`;
    }),
  ];
}
