/**
 * Runs one seed of `npm run sim -- --cluster`. This simulation includes the client library and the Worker, so
 * it also covers their retries and their handling of errors.
 */

import { Timberline } from "../../../src/client/timberline.ts";
import { require } from "../checks/finding.ts";
import { Histories } from "../clients/history.ts";
import { endFaults, FinalPhase } from "../splits/final-phase.ts";
import { Nemesis } from "../splits/nemesis.ts";
import { Operator } from "../splits/operator.ts";
import { bootstrap, judged } from "../splits/simulate.ts";
import { SplitWorld } from "../splits/world.ts";
import type { Run } from "../summary.ts";
import { startQuietPeriods } from "../world/quiet-periods.ts";
import { runApplication, type Scene, sceneOf, type Workload } from "./application.ts";
import { bytesOf } from "./checker.ts";
import { Edge } from "./edge.ts";
import { simulateGlobals } from "./globals.ts";
import { drainMs, Pipeline } from "./handlers/pipeline.ts";
import { drawChain } from "./handlers/stage.ts";
import { drawScenario } from "./load/scenario.ts";
import { simulateLoad } from "./load/simulate.ts";
import { ClusterNetwork } from "./network.ts";
import { drawClusterPlan, hasHandlers, hasOpenLoad, regions, streamOf } from "./plan.ts";
import { isPageOf, readers } from "./readers.ts";
import { checkVerdicts, drillOf } from "./verdicts/drill.ts";
import { writers } from "./writers.ts";

/** How long the end of a run may take. */
const endMsMax = 1_800_000;
/** A busy loop lets no time pass, so the events have a limit too. */
const endEventsMax = 20_000;

/**
 * Runs the whole path for about `events` events: the real client, Worker, routing, nodes and storage, on a
 * simulated clock, network and disk. Then it ends the faults, and judges what the applications saw.
 */
export async function simulateCluster(seed: number, events: number, readable = false): Promise<Run> {
  if (hasOpenLoad(seed)) return simulateLoad(seed, drawScenario(seed), readable);
  const world = new SplitWorld(streamOf(seed), readable, drawClusterPlan(seed));
  const network = new ClusterNetwork(world);
  const edges = Array.from({ length: 2 }, () => new Edge(world, network, world.random.pick(regions)));
  const pipeline = hasHandlers(seed)
    ? new Pipeline(world, network, drawChain(world, network.oracle, "*"))
    : null;
  const run = async (): Promise<void> => {
    await play(world, network, edges, pipeline, events);
    await runToEnd(
      world,
      checkVerdicts({ world, network }, world.random.pick(edges), drillOf("cluster", seed)),
    );
  };
  const restoreGlobals = simulateGlobals(world);
  return judged(seed, world, network, run).finally(restoreGlobals);
}

async function play(
  world: SplitWorld,
  network: ClusterNetwork,
  edges: readonly Edge[],
  pipeline: Pipeline | null,
  events: number,
) {
  const { random, scheduler } = world;
  bootstrap(world, network);
  const scene = sceneOf(world, network);
  const workloads = [...drawWorkloads(world), ...(pipeline?.drawWorkloads() ?? [])];
  const newClient = () => new Timberline(random.pick(edges).clientOptions);
  const shared = newClient();
  const applications = Promise.all(
    workloads.map((workload) => runApplication(scene, random.pick(edges), shared, workload)),
  );
  world.spawn(applications);
  const operator = startFaults(world, network, edges);
  await world.runUntil(() => scheduler.events >= events);

  const appendLate = () =>
    newClient()
      .log(`log-late-${random.below(100)}`)
      .append([{ bytes: bytesOf(scene.unique()) }]);
  const end = async (): Promise<void> => {
    endFaults(world, network);
    await applications;
    await (pipeline?.settle(newClient()) ?? world.sleep(drainMs));
    await new FinalPhase({ world, network, histories: new Histories() }, operator).run();
    await readBack(scene, newClient());
    await pipeline?.abandon(newClient(), appendLate);
    scene.checker.finish();
  };
  await runToEnd(world, end());
}

export function startFaults(world: SplitWorld, network: ClusterNetwork, edges: readonly Edge[]): Operator {
  const operator = new Operator(world, network);
  operator.start();
  startQuietPeriods(world);
  new Nemesis(world, network, operator).start();
  world.repeat(world.plan.nemesis.supersedeEveryMs, () => {
    world.coverage.count("fault: a Worker restarts");
    world.random.pick(edges).restart();
  });
  return operator;
}

/** Runs events until `end` resolves. Throws its error, or a `Finding` if it takes too long. */
export async function runToEnd(world: SplitWorld, end: Promise<void>): Promise<void> {
  const deadline = world.scheduler.now + endMsMax;
  const lastEvent = world.scheduler.events + endEventsMax;
  let isOver = false;
  world.spawn(
    end.then(() => {
      isOver = true;
    }),
  );
  await world.runUntil(() => isOver || world.scheduler.now > deadline || world.scheduler.events > lastEvent);
  require(isOver, "the run ends", () => "a call of the client never returns, or the nodes never rest");
}

/** Two live readers stay on a session, while producers come and go. */
const sharedSession: Workload = async (turn) => {
  const read = () => readers.liveReaders(turn, {});
  const write = () => writers.sessions(turn);
  if (turn.tail === 0) await write();
  await Promise.all([read(), read(), write().then(write)]);
};

/** A random subset of the workloads, some twice. Plain appends are always on: they create the logs. */
function drawWorkloads({ random }: SplitWorld) {
  return Object.entries({ ...writers, ...readers, sharedSession })
    .filter(([name]) => name === "appends" || random.chance(0.4))
    .flatMap(([, workload]) => (random.chance(0.4) ? [workload, workload] : [workload]));
}

/** Reads the final logs through the client, byte for byte. */
async function readBack({ names, oracle, checker }: Scene, client: Timberline): Promise<void> {
  for (const name of names) {
    const final = oracle.find(name);
    if (final === null || final.deleted) continue;
    for (let from: number = final.state.earliest; from < final.records.length; ) {
      const read = () => client.log(name).page({ from });
      const page = await checker.read(name, read, (one, version) => isPageOf(one, version, from));
      require(page !== null, "all logs are read", () => `${name} can't be read from ${from}`);
      from = page.next;
    }
  }
}
