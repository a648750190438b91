/** Rehearsal steps that measure how long requests stall during a node's outage and during a split. */
import type { Log } from "../../../client/log.ts";
import { pause } from "../../../client/pause.ts";
import type { Producer } from "../../../client/producer.ts";
import { formatCount, formatRounded } from "../../../wording/text.ts";
import { measureMs, type Outage } from "../../rehearsal/protocol.ts";
import { explainError } from "../failure.ts";
import { collectRecords, firstDifference, type WrittenRecord } from "./steady-load.ts";
import { leaderOf, POLL_MS, probe, trialStatus, waitUntilAsleep } from "./timings.ts";
import {
  checkedFinding,
  type Finding,
  judgeAgainstGoal,
  measuredFinding,
  notRunFinding,
  type Trial,
} from "./trial.ts";

/**
 * How long a simulated outage lasts. The node only keeps it in memory, so it has to end before the object is
 * evicted, which happens after 10 idle seconds.
 */
const OUTAGE_MS = 5_000;

/** The outages to simulate. `goalMs` is the longest pause that each should cause. */
const outages = [
  { what: "calls to the leader fail", hitsLeader: true, fault: "fail", isAwake: true, goalMs: 1_000 },
  { what: "the leader hangs", hitsLeader: true, fault: "hang", isAwake: true, goalMs: 2_000 },
  { what: "the leader hangs, asleep", hitsLeader: true, fault: "hang", isAwake: false, goalMs: 2_000 },
  { what: "a follower fails", hitsLeader: false, fault: "fail", isAwake: true, goalMs: 1_000 },
  { what: "a follower hangs", hitsLeader: false, fault: "hang", isAwake: true, goalMs: 1_000 },
] as const;

/** The producer sends a record this often, from `MARGIN_MS` before an outage until as long after it. */
const RECORD_EVERY_MS = 50;
const MARGIN_MS = 500;

export const OUTAGE_APPENDS = (outages.length * (OUTAGE_MS + 2 * MARGIN_MS)) / RECORD_EVERY_MS;

/**
 * Simulates each outage in turn, while a producer on this machine keeps appending, and a probe in the
 * affected region times requests.
 */
export async function measureOutagePauses(trial: Trial): Promise<readonly Finding[]> {
  const forMs = Math.min(OUTAGE_MS, trial.time);
  const findings: Finding[] = [];
  for (const { what, hitsLeader, fault, isAwake, goalMs } of outages) {
    if (!isAwake && !(await waitUntilAsleep(trial))) throw new Error("The cluster does not fall asleep.");
    const leader = await leaderOf(trial);
    const { members } = await trialStatus(trial);
    const { id: node, region } = members.find(({ id }) => !hitsLeader && id !== leader.id) ?? leader;
    const { tookMs, load } = await underLoad(trial, region, { node, fault, forMs, isAwake });
    const took =
      tookMs < forMs ? `${formatRounded(tookMs)} ms` : `the whole outage of ${formatRounded(forMs)} ms`;
    const finding = checkedFinding(
      `pause: ${what}`,
      load.isExact,
      `${took}, from ${region}; ${load.summary}`,
    );
    // A request that waited for the end of a short outage has not shown that the cluster gets around one.
    findings.push(judgeAgainstGoal(finding, tookMs < forMs ? tookMs : Infinity, goalMs));
  }
  return [
    ...findings,
    notRunFinding(
      "pause: a whole region",
      "no account can cause that. Nor are these measured: " +
        "open sockets and long polls, plain appends, consumers, backups, sixteen shards, a new isolate",
    ),
  ];
}

/** A sleeping cluster gets its load only after the probe's requests, which must be the ones to wake it. */
async function underLoad(trial: Trial, region: string, outage: Outage) {
  const load = new ProducerLoad(trial);
  if (outage.isAwake) await load.during(pause(MARGIN_MS, trial.signal));
  const probed = probe(trial, { region, op: outage });
  const tookMs = await (outage.isAwake ? load.during(probed) : probed);
  await load.during(pause(Math.max(0, outage.forMs - tookMs) + MARGIN_MS, trial.signal));
  return { tookMs, load: await load.check() };
}

/** A producer that appends to a new log at a steady rate, whether or not it gets answers. */
class ProducerLoad {
  readonly #signal: AbortSignal;
  readonly #log: Log;
  readonly #producer: Producer;
  readonly #acknowledged: WrittenRecord[] = [];
  #sent = 0;
  #longestMs = 0;

  constructor({ client, signal }: Trial) {
    this.#signal = signal;
    this.#log = client.log(`outage-${crypto.randomUUID()}`);
    this.#producer = this.#log.producer({ signal });
  }

  during<T>(work: Promise<T>): Promise<T> {
    // `check` learns of a failed append when it closes the producer.
    const timer = setInterval(() => this.#append().catch(() => {}), RECORD_EVERY_MS);
    return work.finally(() => clearInterval(timer));
  }

  async #append(): Promise<void> {
    const data = String(this.#sent++);
    const sentAt = performance.now();
    const { seq } = await this.#producer.append({ data });
    this.#acknowledged.push({ seq, data });
    this.#longestMs = Math.max(this.#longestMs, performance.now() - sentAt);
  }

  /** Every record must be acknowledged, and stored once. */
  async check() {
    const compare = async () =>
      firstDifference(this.#acknowledged, await collectRecords(this.#log.read({ signal: this.#signal })));
    const fault = await this.#producer.close().then(compare, explainError);
    this.#signal.throwIfAborted();
    const outcome = fault ?? `each stored once, within ${formatRounded(this.#longestMs)} ms`;
    return {
      isExact: fault === null,
      summary: `a producer's ${formatCount(this.#sent, "record")}: ${outcome}`,
    };
  }
}

const SPLIT_GOAL_MS = 1_500;

/** Splits the shard while this machine appends to a log in each half of the slots. */
export async function measureSplitPause(trial: Trial): Promise<readonly Finding[]> {
  const { client, signal } = trial;
  const append = (log: string) => measureMs(() => client.log(log).append({ data: "x" }, { signal }));
  await Promise.all([append("moved"), append("kept")]);
  const usualMs = await append("kept");
  let isSplit = false;
  const longest = async (log: string): Promise<number> => {
    let longestMs = 0;
    for (; !isSplit; await pause(POLL_MS / 5, signal)) longestMs = Math.max(longestMs, await append(log));
    return longestMs;
  };
  const split = async (): Promise<void> => {
    await client.cluster().split({ signal });
    while (!isSplit) {
      await pause(POLL_MS, signal);
      isSplit = (await trialStatus(trial)).shards?.every((one) => one.leader !== null && !one.split) ?? false;
    }
  };
  const [movedMs, keptMs] = await Promise.all([longest("moved"), longest("kept"), split()]);
  const result =
    `a log that moves ${formatRounded(movedMs)} ms, another ${formatRounded(keptMs)} ms; before it ` +
    `${formatRounded(usualMs)} ms`;
  return [
    judgeAgainstGoal(measuredFinding("pause: a split", result), Math.max(movedMs, keptMs), SPLIT_GOAL_MS),
  ];
}
