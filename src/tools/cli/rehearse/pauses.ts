/** Rehearsal steps that measure how long requests stall during a node's outage and during a split. */
import { pause } from "../../../client/pause.ts";
import { rounded } from "../../../wording/text.ts";
import { type Outage, timed } from "../../rehearsal/protocol.ts";
import { fallsAsleep, leaderOf, POLL_MS, probe, trialStatus } from "./timings.ts";
import { againstGoal, type Finding, measured, notRun, type Trial } from "./trial.ts";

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

/** Simulates each outage in turn, while a probe in the affected region sends requests. */
export async function pauses(trial: Trial): Promise<readonly Finding[]> {
  const forMs = Math.min(OUTAGE_MS, trial.time);
  const findings: Finding[] = [];
  for (const { what, hitsLeader, fault, isAwake, goalMs } of outages) {
    if (!isAwake && !(await fallsAsleep(trial))) throw new Error("The cluster does not fall asleep.");
    const leader = await leaderOf(trial);
    const { members } = await trialStatus(trial);
    const { id: node, region } = members.find(({ id }) => !hitsLeader && id !== leader.id) ?? leader;
    const outage: Outage = { node, fault, forMs, isAwake };
    const tookMs = await probe(trial, { region, op: outage });
    const took = tookMs < forMs ? `${rounded(tookMs)} ms` : `the whole outage of ${rounded(forMs)} ms`;
    const finding = measured(`pause: ${what}`, `${took}, from ${region}`);
    // A request that waited for the end of a short outage has not shown that the cluster gets around one.
    findings.push(againstGoal(finding, tookMs < forMs ? tookMs : Infinity, goalMs));
    await pause(Math.max(0, forMs - tookMs), trial.signal);
  }
  return [
    ...findings,
    notRun(
      "pause: a whole region",
      "no account can cause that. Nor are these measured: " +
        "open sockets and long polls, plain appends, consumers, backups, sixteen shards, a new isolate",
    ),
  ];
}

const SPLIT_GOAL_MS = 1_500;

/** Splits the shard while this machine appends to a log in each half of the slots. */
export async function splitPause(trial: Trial): Promise<readonly Finding[]> {
  const { client, signal } = trial;
  const append = (log: string) => timed(() => client.log(log).append({ data: "x" }, { signal }));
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
    `a log that moves ${rounded(movedMs)} ms, another ${rounded(keptMs)} ms; before it ` +
    `${rounded(usualMs)} ms`;
  return [againstGoal(measured("pause: a split", result), Math.max(movedMs, keptMs), SPLIT_GOAL_MS)];
}
