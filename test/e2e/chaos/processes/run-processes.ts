import { describeError } from "../../../../src/tools/cli/failure.ts";
import { fetchUntilOk } from "../../../../src/tools/local/requests.ts";
import { statusOf } from "../../../support/cluster/requests.ts";
import type { History } from "../history.ts";
import { judge } from "../oracle/judge.ts";
import { judgeReplicas } from "../oracle/judge-replicas.ts";
import { play, workByPlan } from "../play.ts";
import { outcomeInTime, type Run, runOf } from "../run-seed.ts";
import { drawPlan } from "../world/draw-plan.ts";
import { readReplicas } from "../world/replicas.ts";
import { Scene, WAIT_TIMEOUT_MS } from "../world/scene.ts";
import { until } from "../world/until.ts";
import { NODES, ProcessCluster, processWorker } from "./process-cluster.ts";

/** Each seed has all of them, in its own order. */
const faults = [
  ["SIGKILL", "the leader"],
  ["SIGSTOP", "the leader"],
  ["SIGKILL", "a follower"],
  ["SIGSTOP", "a follower"],
  ["SIGKILL", "all nodes"],
] as const;

/** Runs each seed on a new cluster, and prints the failover times. Throws if MinIO is not installed. */
export async function* runProcesses(
  seeds: Iterable<number>,
  batches: number,
  { entryPoint = processWorker } = {},
): AsyncGenerator<Run> {
  for (const seed of seeds) {
    const cluster = new ProcessCluster(entryPoint);
    const scene = new Scene({ ...drawPlan(seed, batches), faults: [] }, cluster);
    try {
      const outcome = await outcomeInTime(scene, () => outcomeOf(scene, cluster, batches));
      yield { ...runOf(scene, batches, outcome), hasProcesses: true };
    } finally {
      await cluster.stop();
      cluster.remove();
    }
  }
}

async function outcomeOf(scene: Scene, cluster: ProcessCluster, batches: number) {
  let history: History | null = null;
  const findings: string[] = [];
  try {
    await cluster.start();
    history = scene.historyWith(
      await play(scene, () => workByPlan(scene, () => strikeAll(scene, cluster, batches))),
    );
    findings.push(...judge(history));
    findings.push(...(await findingsAtRest(cluster)));
  } catch (error) {
    await scene.end().catch(() => undefined);
    findings.push(`the run broke: ${describeError(error)}`);
  }
  return { history, findings };
}

async function strikeAll(scene: Scene, cluster: ProcessCluster, batches: number): Promise<void> {
  const random = scene.randomOf("processes");
  const left = [...faults];
  const share = Math.floor(batches / (faults.length + 1));
  scene.heldAt = share;
  while (left.length > 0) {
    const fault = random.pick(left);
    left.splice(left.indexOf(fault), 1);
    await scene.bank?.untilServing();
    const leader = await leaderOf(cluster);
    const follower = random.pick(NODES.filter((node) => node !== leader));
    const victims = { "the leader": [leader], "a follower": [follower], "all nodes": NODES }[fault[1]];
    // The writers get a share of their batches for each fault, so that it strikes in the middle of appends.
    const { settled } = scene;
    scene.heldAt += share;
    await until(() => scene.settled > settled, 1_000);
    await strike(scene, cluster, fault, victims);
  }
  scene.heldAt = Number.POSITIVE_INFINITY;
}

/** A single victim stays down until the others have committed a write without it. */
async function strike(
  scene: Scene,
  cluster: ProcessCluster,
  [signal, whom]: (typeof faults)[number],
  victims: readonly number[],
): Promise<void> {
  const name = `${signal} to ${whom}`;
  const servers = victims.map((node) => cluster.serverOf(node));
  const beganMs = scene.now();
  const count = scene.struckMs.push(beganMs);
  scene.say(() => `${name}: ${victims}`);
  const hits = await Promise.all(
    servers.map((server) => (signal === "SIGKILL" ? server.kill() : server.signal(signal))),
  );
  if (hits.includes(false)) throw new Error(`a process had ended before ${name}`);
  const expectSilence = async (): Promise<void> => {
    for (const node of victims)
      if ((await cluster.instanceOf(node, 300)) !== null)
        throw new Error(`node ${node} answers after ${name}`);
  };
  if (whom === "all nodes") await expectSilence().then(() => cluster.revive());
  await fetchUntilOk(new URL(`/v1/logs/probe${count}`, cluster.url), { method: "PUT" });
  console.log(
    `seed ${scene.plan.seed}: a write succeeded ${Math.round(scene.now() - beganMs)} ms after ${name}`,
  );
  if (whom !== "all nodes") await expectSilence();
  scene.coverage.count(name);
  for (const server of servers) server.signal("SIGCONT");
  await cluster.revive();
}

/** Throws if the members have changed. No fault here damages a node, and a new one would have no process. */
async function leaderOf({ url }: ProcessCluster): Promise<number> {
  const {
    leader,
    configuration: { voters },
  } = await statusOf(url);
  if (String(voters) !== String(NODES)) throw new Error(`a node was replaced: the voters are ${voters}`);
  if (!NODES.includes(Number(leader))) throw new Error("no node leads");
  return Number(leader);
}

async function findingsAtRest(cluster: ProcessCluster): Promise<readonly string[]> {
  await cluster.revive();
  if (!(await until(async () => (await statusOf(cluster.url)).asleep, WAIT_TIMEOUT_MS, 200)))
    return ["the cluster does not come to rest"];
  await leaderOf(cluster);
  await cluster.stop();
  const disks = NODES.map((node) => readReplicas(cluster.directoryOf(node)));
  const held = disks.map((replicas) => replicas.map(({ node }) => node).join("+"));
  if (String(held) !== String(NODES)) return [`the disks of the processes hold the nodes ${held}`];
  return judgeReplicas(disks.flat());
}
