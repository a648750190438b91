/**
 * Runs one chaos seed from start to finish. After the clients are done, it checks their history, waits for
 * each shard to heal and fall asleep, and compares the databases of its members.
 */

import { setTimeout } from "node:timers/promises";
import { describeError } from "../../../src/tools/cli/failure.ts";
import { statusOf } from "../../support/cluster/requests.ts";
import { shardQuery, shardsNow } from "../../support/cluster/shards.ts";
import type { History } from "./history.ts";
import { judge } from "./oracle/judge.ts";
import { judgeReplicas } from "./oracle/judge-replicas.ts";
import { recoveries } from "./oracle/recoveries.ts";
import { play } from "./play.ts";
import type { ChaosCluster } from "./world/chaos-cluster.ts";
import { drawPlan, withArchive, withBank, withHangs, withOverlaps, withShards } from "./world/draw-plan.ts";
import { withSplits } from "./world/draw-splits.ts";
import { flawsLeft } from "./world/healing.ts";
import { deleteLogs } from "./world/logs.ts";
import { readPullers, readReplicas } from "./world/replicas.ts";
import { Scene, WAIT_TIMEOUT_MS, workTimeoutMs } from "./world/scene.ts";
import { until } from "./world/until.ts";

/** The result of one seed. */
export interface Run {
  readonly seed: number;
  readonly batches: number;
  /** Whether the cluster had an archive. */
  readonly archives: boolean;
  /** Whether the cluster refused requests without a token. */
  readonly isClosed: boolean;
  /** How many shards the cluster began with. */
  readonly shards: number;
  /** Whether they split. */
  readonly splits: boolean;
  readonly hasBank: boolean;
  /** Whether each node had its own process. */
  readonly hasProcesses?: boolean;
  /** The commit whose build the cluster began with. */
  readonly upgradeFrom?: string;
  /** The findings, or empty if nothing was wrong. */
  readonly findings: readonly string[];
  /** Null if the seed did not come to its end. */
  readonly history: History | null;
  /** What happened, as readable lines. */
  readonly lines: readonly string[];
  readonly coverage: ReadonlyMap<string, number>;
  /** How long after each fault the cluster served again. */
  readonly recoveriesMs: readonly number[];
}

type Outcome = Pick<Run, "history" | "findings">;

/** Runs a seed on a cluster, and judges it. It is a finding too if the seed does not come to its end. */
export async function runSeed(seed: number, batches: number, cluster: ChaosCluster): Promise<Run> {
  const usual = withOverlaps(drawPlan(seed, batches), batches);
  const drawn = cluster.hasBank ? withBank(usual, batches) : usual;
  const plan = cluster.isDistant ? withHangs(drawn, batches) : drawn;
  const whole = cluster.archives ? withArchive(plan, batches) : plan;
  const spread = cluster.shards > 1 ? withShards(whole, cluster.shards) : whole;
  const scene = new Scene(cluster.splits ? withSplits(spread, batches, cluster) : spread, cluster);
  return runOf(scene, batches, await outcomeInTime(scene));
}

/** The result of a scene that is over. */
export function runOf(scene: Scene, batches: number, { history, findings }: Outcome): Run {
  const { cluster, plan } = scene;
  for (const finding of findings) scene.say(() => `FINDING ${finding}`);
  const recoveriesMs = recoveries(scene.struckMs, scene.reads);
  return {
    seed: plan.seed,
    batches,
    archives: cluster.archives,
    isClosed: cluster.isClosed,
    shards: cluster.shards,
    splits: cluster.splits,
    hasBank: cluster.hasBank,
    findings,
    history,
    lines: scene.trace.lines ?? [],
    coverage: scene.coverage.counts,
    recoveriesMs,
  };
}

/** A seed that hangs is a finding. It has the end of the trace, because a failed test shows no file. */
export async function outcomeInTime(scene: Scene, run = outcomeOf): Promise<Outcome> {
  const isDone = new AbortController();
  const seedMsMax = workTimeoutMs(scene.plan) + 2 * WAIT_TIMEOUT_MS;
  const hung = setTimeout(seedMsMax, null, { signal: isDone.signal }).then((): Outcome => {
    const last = scene.trace.lines?.slice(-30) ?? [];
    const stage = scene.over.aborted ? "after its clients were told to end" : "while its clients work";
    return { history: null, findings: [[`the seed hangs, ${stage}:`, ...last].join("\n")] };
  });
  try {
    return await Promise.race([run(scene), hung]);
  } finally {
    isDone.abort();
  }
}

/** Plays a scene, and judges its clients and its replicas. `work` is that of `play`. */
export async function outcomeOf(scene: Scene, work?: (scene: Scene) => Promise<void>): Promise<Outcome> {
  let history: History | null = null;
  const findings: string[] = [];
  try {
    await scene.cluster.platform.beginDay();
    history = scene.historyWith(await play(scene, work));
    scene.coverage.count(`deepest call ${(await scene.cluster.platform.usage()).depth}`);
    findings.push(...judge(history));
    findings.push(...(await findingsInShards(scene)));
    if (scene.cluster.splits) findings.push(...(await pullersLeft(scene.cluster)));
    else await deleteLogs(scene);
  } catch (error) {
    await scene.end().catch(() => undefined);
    if (history === null) findings.push(...scene.faults);
    findings.push(`the run broke: ${describeError(error)}`);
  }
  return { history, findings };
}

/**
 * Checks each shard at rest. A split that was still in progress adds a shard before its old shard falls
 * asleep.
 */
async function findingsInShards(scene: Scene): Promise<readonly string[]> {
  const findings = new Map<string, readonly string[]>();
  for (;;) {
    const shards = await shardsNow(scene.cluster.url);
    const next = shards.find(({ id }) => !findings.has(id));
    if (next === undefined) break;
    const where = shards.length > 1 ? `shard ${next.id}: ` : "";
    findings.set(
      next.id,
      (await findingsAtRest(scene, next.id)).map((finding) => where + finding),
    );
  }
  if (scene.cluster.splits) scene.coverage.count(`ended with ${findings.size} shards`);
  return [...findings.values()].flat();
}

/**
 * In the end, each node of a new shard is initialized or is abandoned. Any other would keep its alarm, and be
 * billed, forever.
 */
async function pullersLeft({ directory }: ChaosCluster): Promise<readonly string[]> {
  await until(() => readPullers(directory).length === 0, WAIT_TIMEOUT_MS, 500);
  return readPullers(directory).map((node) => `the node ${node} still pulls`);
}

/** Once nothing is left to do, a shard has healed, falls asleep, and all its members have the same map. */
async function findingsAtRest(scene: Scene, shard: string): Promise<readonly string[]> {
  const { url, directory } = scene.cluster;
  const flaws = await flawsLeft(scene, shard);
  if (flaws.length > 0) return flaws;
  if (!(await until(async () => (await statusOf(url, shardQuery(shard))).asleep, WAIT_TIMEOUT_MS)))
    return ["the cluster does not come to rest"];
  const { voters } = (await statusOf(url, shardQuery(shard))).configuration;
  return judgeReplicas(readReplicas(directory, shard, voters));
}
