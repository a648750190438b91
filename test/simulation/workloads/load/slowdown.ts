/** Plays a slowdown that no change of leader can cure, beside one plain object that suffers the same. */

import { arrivals, ordersLog, producers } from "../../../../scripts/bench/reference/workload.ts";
import { type Symptoms, slowdowns } from "../../world/sickness.ts";
import { percentileMs } from "./goals.ts";
import { beforeMs, leaderIn, reads, settleMs, watch } from "./incident.ts";
import { PlainObject } from "./plain-object.ts";
import { scenarios } from "./scenario.ts";
import { type LoadScene, setDistances, withLoad } from "./simulate.ts";
import type { Sample } from "./traffic.ts";

export interface Slowdown {
  readonly symptoms: Symptoms;
  /** Whether only one follower has them. The leader then dies, so that the majority needs that follower. */
  readonly losesLeader?: true;
  /** Whether there is only one request in 30 s, and each finds new isolates and evicted objects. */
  readonly isQuiet?: true;
  readonly perSecond: number;
  readonly faultMs: number;
  readonly plan: "free" | "paid";
  /** No request of the client may fail in any case. */
  readonly goals: readonly (keyof typeof goals)[];
}

const goals = {
  "99th percentile": ({ cluster, plain }) => cluster.p99 <= 4 * plain.p99 + 1_000,
  "no retry": ({ failedRequests }) => failedRequests === 0,
  "same leader": ({ leaderChanges }) => leaderChanges === 0,
  "one election": ({ leaderChanges }) => leaderChanges <= 1,
  "served in 20 s": ({ resumedMs }) => resumedMs <= 20_000,
} satisfies Record<string, (figures: Figures) => boolean>;

interface Figures {
  /** Of the appends from 30 s into the fault. */
  readonly cluster: Times;
  readonly plain: Times;
  /** The calls of the client that failed although it retried for a minute. */
  readonly failed: number;
  /** What a client without retries would have lost. */
  readonly failedRequests: number;
  readonly leaderChanges: number;
  /** When the first append that was sent in the fault was acknowledged. */
  readonly resumedMs: number;
}

type Times = ReturnType<typeof timesOf>;

const usual = { perSecond: 4, faultMs: 120_000, plan: "paid", goals: ["no retry", "same leader"] } as const;
const quiet = { ...usual, isQuiet: true, faultMs: 600_000 } as const;
/** At this rate, enough requests wait at the leader to look like an overload. */
const busy = { ...usual, perSecond: 30, faultMs: 40_000, goals: ["same leader", "99th percentile"] } as const;
const failover = { ...usual, losesLeader: true, goals: ["served in 20 s"] } as const;

const slowWrites = (writeMs: number): Slowdown => ({
  ...usual,
  symptoms: { writeMs },
  goals: [...usual.goals, "99th percentile"],
});

export const slowdownCases: Readonly<Record<string, Slowdown>> = {
  "writes 300 ms": slowWrites(300),
  "writes 500 ms": slowWrites(500),
  "writes 1 s": slowWrites(1_000),
  "writes 1 s, quiet": { ...quiet, symptoms: slowdowns.writes },
  "writes 3 s, quiet": { ...quiet, symptoms: { writeMs: 3_000 }, goals: [] },
  "writes 1 s, busy": { ...busy, symptoms: slowdowns.writes },
  "links 2 s": { ...usual, symptoms: slowdowns.links },
  "links 2 s, quiet": { ...quiet, symptoms: slowdowns.links },
  "links 2 s, busy": { ...busy, symptoms: slowdowns.links },
  // In their first seconds, heavy tails can look like a leader that alone is slow.
  "heavy tails": { ...usual, symptoms: slowdowns["heavy tails"], goals: ["one election", "99th percentile"] },
  "failover, links 2.5 s": { ...failover, symptoms: { linkMs: 2_500 } },
  "failover, writes 2.5 s": { ...failover, symptoms: { writeMs: 2_500 } },
};

/** Returns the figures, and the goals that they miss. Throws if a check of safety fails. */
export async function simulateSlowdown(seed: number, slowdown: Slowdown) {
  const scenario = { ...scenarios.outage, isolates: producers.length, retryForMs: 60_000 };
  const vars = { TIMBERLINE_PLAN: slowdown.plan };
  const observed: Figures[] = [];
  const { finding } = await withLoad({ seed, scenario, readable: false, vars }, async (scene) => {
    observed.push(await observe(scene, slowdown));
  });
  const [figures] = observed;
  if (finding !== null || figures === undefined) throw new Error(JSON.stringify({ finding, slowdown }));
  const missed: string[] = slowdown.goals.filter((goal) => !goals[goal](figures));
  if (figures.cluster.count === 0) missed.push("the load ran");
  if (figures.failed > 0) missed.push("no failure");
  return { figures, missed };
}

async function observe(scene: LoadScene, slowdown: Slowdown): Promise<Figures> {
  const { world, cluster, traffic } = scene;
  const { symptoms, perSecond, faultMs } = slowdown;
  const plain = new PlainObject(cluster, "enam");
  setDistances(cluster, 1);
  await traffic.send(perSecond, beforeMs, reads);
  if (slowdown.losesLeader) await loseLeader(scene, slowdown);
  else cluster.slowDown(symptoms);
  plain.symptoms = symptoms;

  const faultAt = world.scheduler.now;
  const [{ leaderChanges }, plainAppends] = await Promise.all([
    watch(scene, faultMs),
    slowdown.losesLeader ? [] : appendTo(plain, slowdown),
    slowdown.isQuiet ? sendRarely(scene, faultMs) : traffic.send(perSecond, faultMs, reads),
  ]);
  // The fault outlasts all retries, or its end would rescue the last minute's requests.
  await traffic.drain();
  cluster.network.heal();
  cluster.slowDown(null);

  const during = (samples: readonly Sample[]) => samples.filter(({ sentAt }) => sentAt >= faultAt);
  const failuresIn = (samples: readonly Sample[]) => during(samples).filter((one) => one.outcome !== "done");
  const acknowledged = during(traffic.samples).filter((one) => one.isAppend && one.outcome === "done");
  return {
    cluster: timesOf(traffic.clientCalls, faultAt + settleMs),
    plain: timesOf(plainAppends, faultAt + settleMs),
    failed: failuresIn(traffic.clientCalls).length,
    failedRequests: failuresIn(traffic.samples).length,
    leaderChanges,
    resumedMs: Math.round(Math.min(...acknowledged.map(({ endedAt }) => endedAt)) - faultAt),
  };
}

async function loseLeader(scene: LoadScene, { symptoms, perSecond }: Slowdown): Promise<void> {
  const { world, cluster, traffic } = scene;
  world.random.pick(cluster.machines.filter((one) => one !== leaderIn(scene))).symptoms = symptoms;
  await traffic.send(perSecond, settleMs, reads);
  cluster.loseRegion(leaderIn(scene)?.region ?? "", world.random.pick(["fail", "hang"]));
}

const QUIET_PAUSE_MS = 30_000;

async function sendRarely({ world, cluster, traffic }: LoadScene, durationMs: number): Promise<void> {
  for (let isolate = 0; isolate * QUIET_PAUSE_MS < durationMs; isolate += 1) {
    cluster.edges[isolate]?.restart();
    if (world.random.chance(reads)) traffic.read(isolate, ordersLog(0));
    else traffic.append(isolate, ordersLog(0));
    await world.sleep(QUIET_PAUSE_MS);
  }
}

function appendTo(plain: PlainObject, slowdown: Slowdown): Promise<readonly Sample[]> {
  const { world } = plain;
  const random = world.randomFor("the plain object's load");
  const perSecond = slowdown.isQuiet ? 1_000 / QUIET_PAUSE_MS : (1 - reads) * slowdown.perSecond;
  const schedule = arrivals(() => random.float(), { perSecond, durationMs: slowdown.faultMs });
  return Promise.all(
    Array.from(schedule, async ({ atMs, producer }, order): Promise<Sample> => {
      await world.sleep(slowdown.isQuiet ? order * QUIET_PAUSE_MS : atMs);
      const sentAt = world.scheduler.now;
      await plain.append(producer.region);
      return { isAppend: true, sentAt, endedAt: world.scheduler.now, outcome: "done" };
    }),
  );
}

function timesOf(samples: readonly Sample[], since: number) {
  const appends = samples.filter(({ isAppend, sentAt }) => isAppend && sentAt >= since);
  return { count: appends.length, p50: percentileMs(appends, 0.5), p99: percentileMs(appends, 0.99) };
}
