/**
 * Rehearsal steps that measure latency, wake-up, failover and throughput. A probe is a Durable Object that
 * acts as a client in a region, so that timings don't include the trip from this machine.
 */
import type { ClusterMember } from "../../../client/cluster-status.ts";
import { pause } from "../../../client/pause.ts";
import { formatCount, formatDuration, formatRounded } from "../../../wording/text.ts";
import { askOnce } from "../../local/requests.ts";
import { BURST_APPENDS } from "../../rehearsal/burst.ts";
import {
  measureMs,
  PROBED_LOG,
  type ProbeRequest,
  performOperation,
  type TimedOperation,
  trialPaths,
} from "../../rehearsal/protocol.ts";
import { type LoadMeasurement, measure } from "../measure.ts";
import { collectRecords, firstDifference, type WrittenRecord } from "./steady-load.ts";
import {
  checkedFinding,
  type Finding,
  judgeAgainstGoal,
  measuredFinding,
  type RehearsalPlan,
  type Trial,
} from "./trial.ts";

/** Each latency is the median of this many requests. */
const SAMPLES = 9;
export const POLL_MS = 250;
/**
 * An object hibernates about 10 seconds after its last event, so the first sleep is twice that. After the
 * second, it has also left its machine, and its next start takes longer.
 */
const sleepsMs = { "wake from sleep": 20_000, "wake from a long sleep": 300_000 };
/** How long an idle cluster may take to fall asleep. One that stays awake is billed continuously. */
const SLEEP_TIMEOUT_MS = 60_000;
const RESETS_MAX = 5;
const FAILOVER_GOAL_MS = 700;
/**
 * The appends of each writer at each level of load. A count is used, not a duration, so that the price is
 * known in advance.
 */
const APPENDS_OF_WRITER = 10;
/** The leader counts as saturated if doubling the writers raises the rate by less than this factor. */
const GROWTH_MIN = 1.2;

const operationNames: Readonly<Record<TimedOperation, string>> = {
  append: "append",
  first: "first append",
  linearizable: "read",
  local: "local read",
};

/** Measures the round trips from a probe in each region to each node. */
export async function measureRoundTrips(trial: Trial): Promise<readonly Finding[]> {
  const { members } = await trialStatus(trial);
  const findings: Finding[] = [];
  for (const region of new Set(trial.regions)) {
    const parts: string[] = [];
    for (const to of members)
      parts.push(`${to.region} ${await medianOf(() => probe(trial, { region, op: to.id }))}`);
    findings.push(measuredFinding(`round trip from ${region}`, parts.join(", ")));
  }
  return findings;
}

/** Measures appends and reads, from this machine and from each region. */
export async function measureLatencies(trial: Trial): Promise<readonly Finding[]> {
  const findings: Finding[] = [];
  for (const region of [null, ...new Set(trial.regions)]) {
    const parts: string[] = [];
    for (const [op, name] of Object.entries(operationNames) as [TimedOperation, string][]) {
      const sample = () =>
        region === null
          ? measureMs(() => performOperation(trial.client, PROBED_LOG, op, trial.signal))
          : probe(trial, { region, op });
      parts.push(`${name} ${await medianOf(sample)}`);
    }
    const leader = await leaderOf(trial);
    if (region !== null) {
      const burstMs = await probe(trial, { region, op: "burst" });
      parts.push(`slowest of ${BURST_APPENDS} in a session ${formatRounded(burstMs)} ms`);
      parts.push(`shortest path ${formatRounded(await shortestPathMs(trial, region, leader))} ms`);
    }
    findings.push(
      measuredFinding(`latency from ${region ?? "here"}`, `${parts.join(", ")}; leader in ${leader.region}`),
    );
  }
  return findings;
}

/**
 * The lower bound for an append from `region`: a round trip to the leader, plus the leader's round trip to
 * its nearest majority. With three nodes, the leader and the local follower already form a majority.
 */
async function shortestPathMs(trial: Trial, region: string, leader: ClusterMember): Promise<number> {
  const tripMs = (from: string) => medianMs(() => probe(trial, { region: from, op: leader.id }));
  const leaderMs = await tripMs(region);
  if (trial.regions.length === 3 && region !== leader.region) return leaderMs;
  const answersMs = (await Promise.all(trial.regions.map(tripMs))).sort((a, b) => a - b);
  return leaderMs + (answersMs[Math.floor(answersMs.length / 2)] ?? 0);
}

/** Waits until the cluster is asleep. Returns false on a timeout. */
export async function waitUntilAsleep(trial: Trial): Promise<boolean> {
  const deadline = performance.now() + SLEEP_TIMEOUT_MS;
  while (!(await trialStatus(trial)).asleep) {
    if (performance.now() > deadline) return false;
    await pause(POLL_MS, trial.signal);
  }
  return true;
}

/**
 * Waits until the cluster is asleep, and measures a wake. A probe wakes the cluster, so that the time does
 * not include a new connection from this machine.
 */
export async function measureWake(trial: Trial, what: keyof typeof sleepsMs): Promise<readonly Finding[]> {
  const { region } = await leaderOf(trial);
  if (!(await waitUntilAsleep(trial)))
    return [checkedFinding(what, false, `still awake after ${formatDuration(SLEEP_TIMEOUT_MS)}`)];
  const sleptMs = Math.min(sleepsMs[what], trial.time);
  await pause(sleptMs, trial.signal);
  const tookMs = await probe(trial, { region, op: "append" });
  return [
    checkedFinding(
      what,
      true,
      `append from ${region} ${formatRounded(tookMs)} ms, after ${formatDuration(sleptMs)} asleep`,
    ),
  ];
}

/** Resets the leader's object while a writer appends. No record may be lost. */
export async function measureFailover(trial: Trial): Promise<readonly Finding[]> {
  const what = "new leader after a reset";
  const { signal } = trial;
  const log = trial.client.log("failover");
  const acknowledged: WrittenRecord[] = [];
  const append = async (): Promise<void> => {
    const data = String(acknowledged.length);
    acknowledged.push({ seq: (await log.append({ data }, { signal })).start, data });
  };
  // A leader that is reset while asleep keeps its term, so there is no election to measure. The appends
  // should keep it awake, but on a very slow connection it may take several tries.
  for (let resets = 0; resets < RESETS_MAX; resets += 1) {
    const old = await leaderOf(trial);
    await append();
    await append();
    const tookMs = await measureMs(async () => {
      await Promise.all([askTrial(trial, trialPaths.reset, old.id), append()]);
      await append();
    });
    const next = await leaderOf(trial);
    if (next.term === old.term) continue;
    const fault = firstDifference(acknowledged, await collectRecords(log.read({ signal })));
    const summary = `${formatRounded(tookMs)} ms until the next append, ${old.region} to ${next.region}`;
    const finding = checkedFinding(
      what,
      fault === null,
      `${summary}; ${fault ?? "no record lost or doubled"}`,
    );
    return [judgeAgainstGoal(finding, tookMs, FAILOVER_GOAL_MS)];
  }
  return [checkedFinding(what, false, `no election after ${formatCount(RESETS_MAX, "reset")}`)];
}

/** The numbers of writers: each is twice the one before. */
const levelsUpTo = (writers: number): readonly number[] =>
  writers < 8 ? [writers] : [...levelsUpTo(Math.floor(writers / 2)), writers];

export const throughputAppends = ({ writers }: RehearsalPlan): number =>
  levelsUpTo(writers).reduce((sum, level) => sum + level * APPENDS_OF_WRITER, 0);

/** Measures single appends, with more and more writers. */
export async function measureThroughput({
  client,
  writers: most,
  signal,
}: Trial): Promise<readonly Finding[]> {
  const log = client.log("throughput");
  await log.create({}, { signal });
  const levels: Level[] = [];
  for (const writers of levelsUpTo(most)) {
    let left = writers * APPENDS_OF_WRITER;
    const shouldContinue = (): boolean => left-- > 0;
    const result = await measure(writers, shouldContinue, () =>
      performOperation(client, log.name, "append", signal),
    );
    levels.push({ ...result, writers });
  }
  return [measuredFinding("appends a second", throughputText(levels))];
}

interface Level extends Pick<LoadMeasurement, "perSecond" | "medianMs"> {
  readonly writers: number;
}

/** Describes the level with the highest rate, and says whether more writers could raise the rate. */
export function throughputText(levels: readonly Level[]): string {
  const best = levels.reduce((a, b) => (b.perSecond > a.perSecond ? b : a));
  const isFull = levels.slice(0, -1).some(({ perSecond }) => perSecond * GROWTH_MIN > best.perSecond);
  const end = isFull ? "the leader or this machine is saturated" : "not saturated yet: raise --writers";
  const rate = formatRounded(best.perSecond);
  return `${rate} by ${best.writers} writers, ${formatRounded(best.medianMs)} ms each; ${end}`;
}

export const trialStatus = ({ client, signal }: Trial) => client.cluster().status({ signal });

export async function leaderOf(trial: Trial): Promise<ClusterMember> {
  for (;;) {
    const { leader, members } = await trialStatus(trial);
    const member = members.find(({ id }) => id === leader);
    if (member !== undefined) return member;
    await pause(POLL_MS, trial.signal);
  }
}

export const probe = async (trial: Trial, what: ProbeRequest): Promise<number> =>
  Number(await askTrial(trial, trialPaths.probe, what));

/** Posts to the trial Worker without retrying, because a repeated reset would hit the restarted node too. */
export function askTrial({ url, token, signal }: Trial, path: string, json: unknown): Promise<unknown> {
  return askOnce(new URL(url + path), token, { method: "POST", body: JSON.stringify(json), signal });
}

export async function medianMs(sample: () => Promise<number>): Promise<number> {
  const timesMs: number[] = [];
  while (timesMs.length < SAMPLES) timesMs.push(await sample());
  return timesMs.sort((a, b) => a - b)[(SAMPLES - 1) / 2] ?? Number.NaN;
}

export const medianOf = async (sample: () => Promise<number>): Promise<string> =>
  `${formatRounded(await medianMs(sample))} ms`;
