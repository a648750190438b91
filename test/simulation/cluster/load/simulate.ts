/** Runs the whole path under open load. See "How load is simulated" in docs/development/internals.md. */

import { ordersLog, producers, regions } from "../../../../scripts/bench/reference/workload.ts";
import { type NodeVars, optionsFrom } from "../../../../src/protocol/platform/node-options.ts";
import { defaultMemoryLimits } from "../../../../src/store/memory.ts";
import { require } from "../../checks/finding.ts";
import { Histories } from "../../clients/history.ts";
import { endFaults, FinalPhase } from "../../splits/final-phase.ts";
import type { Machine } from "../../splits/machine.ts";
import { Operator } from "../../splits/operator.ts";
import type { SplitPlan } from "../../splits/plan.ts";
import { bootstrap, judged } from "../../splits/simulate.ts";
import { SplitWorld } from "../../splits/world.ts";
import type { Run } from "../../summary.ts";
import { sceneOf } from "../application.ts";
import { Edge } from "../edge.ts";
import { simulateGlobals } from "../globals.ts";
import { usualWayMs } from "../network.ts";
import { drawClusterPlan } from "../plan.ts";
import { checkGoals, type Figures, figuresOf, goals, type Observations, timelineOf } from "./goals.ts";
import { LoadNetwork } from "./network.ts";
import type { Scenario } from "./scenario.ts";
import { Traffic } from "./traffic.ts";

/** How long the load runs before the fault, and after it. */
const beforeMs = 3_000;
const afterMs = goals.recoveryMsMax + 3_000;
/** The fraction of the usual load that reads. */
const reads = 0.15;
const runMsMax = 1_800_000;

export interface LoadRun extends Run {
  /** Null if a finding ended the run before the load did. */
  readonly figures: Figures | null;
  readonly timeline: readonly string[];
}

/** Plays a scenario, and checks both safety and the goals. */
export async function simulateLoad(seed: number, scenario: Scenario, readable = false): Promise<LoadRun> {
  let figures: Figures | null = null;
  let timeline: readonly string[] = [];
  const run = await withLoad({ seed, scenario, readable }, async (scene) => {
    const observed = await observe(scene, scenario);
    figures = figuresOf(scenario, observed);
    timeline = timelineOf(observed);
    checkGoals(scenario, figures);
  });
  return { ...run, figures, timeline };
}

/** A cluster with a leader that all isolates know. */
export interface LoadScene {
  readonly world: SplitWorld;
  readonly network: LoadNetwork;
  readonly traffic: Traffic;
}

interface LoadSetup {
  readonly seed: number;
  readonly scenario: Scenario;
  readonly readable: boolean;
  readonly vars?: NodeVars;
}

/** Sets up a cluster and its clients, lets `drive` use them, and then checks safety. */
export async function withLoad(
  { seed, scenario, readable, vars }: LoadSetup,
  drive: (scene: LoadScene) => Promise<void>,
): Promise<Run> {
  const world = new SplitWorld(seed, readable, planOf(seed, vars));
  const network = new LoadNetwork(world, scenario.capacity);
  const edges = producers.slice(0, scenario.isolates).map(({ region }) => new Edge(world, network, region));
  let isOver = false;
  const play = async (): Promise<void> => {
    bootstrap(world, network);
    // Random faults would blur the figures, so the scenario's fault is the only one.
    endFaults(world, network);
    const scene = sceneOf(world, network);
    const traffic = new Traffic(scene, scenario, edges);
    await warmUp(world, network, traffic, scenario);
    await drive({ world, network, traffic });
    await new FinalPhase({ world, network, histories: new Histories() }, new Operator(world, network)).run();
    scene.checker.finish();
    isOver = true;
  };
  const restoreGlobals = simulateGlobals(world);
  return judged(seed, world, network, async () => {
    world.spawn(play());
    await world.runUntil(() => isOver || world.scheduler.now > runMsMax);
    require(isOver, "the run ends", () => "a call of the client never returns");
  }).finally(restoreGlobals);
}

/** The cluster of the reference application: three distant nodes, the paid plan, and default options. */
function planOf(seed: number, vars: NodeVars = {}): SplitPlan {
  const plan = drawClusterPlan(seed);
  const options = optionsFrom({ TIMBERLINE_PLAN: "paid", ...vars });
  return {
    ...plan,
    nodes: regions.length,
    regions,
    shards: 1,
    options,
    memory: defaultMemoryLimits,
    decay: null,
  };
}

async function observe({ world, network, traffic }: LoadScene, scenario: Scenario): Promise<Observations> {
  await traffic.send(scenario.perSecond, beforeMs, reads);
  if (scenario.isLone) await traffic.drain();
  const [faultAt, callsBefore, termBefore] = [world.scheduler.now, network.workerCalls, termOf(network)];
  await runFault(world, network, traffic, scenario);
  const [healedAt, calls] = [world.scheduler.now, network.workerCalls - callsBefore];
  await traffic.send(scenario.perSecond, afterMs, reads);
  await traffic.drain();
  return { samples: traffic.samples, faultAt, healedAt, calls, elections: termOf(network) - termBefore };
}

/** Lets each isolate find the first leader, so that this doesn't count towards the usual latency. */
async function warmUp(world: SplitWorld, network: LoadNetwork, traffic: Traffic, { isolates }: Scenario) {
  while (!network.machines.some(isLeader)) await world.sleep(world.timeoutMs);
  for (let isolate = 0; isolate < isolates; isolate++) {
    traffic.append(isolate, ordersLog(0));
    await world.sleep(100);
  }
  await traffic.drain();
  traffic.samples.length = 0;
}

async function runFault(world: SplitWorld, network: LoadNetwork, traffic: Traffic, scenario: Scenario) {
  const { fault, faultMs, mode, capacity, perSecond, isLone } = scenario;
  const leaders = network.machines.filter(isLeader);
  const followers = network.machines.filter((one) => !isLeader(one));
  const wayMs = (to: Machine): number => usualWayMs(leaders[0] ?? null, to);
  const lost = {
    leader: leaders,
    followers,
    detour: followers.toSorted((a, b) => wayMs(a) - wayMs(b)).slice(0, 1),
    "leader and follower": [...leaders, world.random.pick(followers)],
  };
  world.coverage.count(
    `load: ${fault === "burst" || fault === "detour" ? `a ${fault}` : `an outage of ${fault}`}`,
  );
  world.say(() => `the fault begins: ${JSON.stringify(scenario)}`);
  if (fault === "burst") world.spawn(traffic.send(3 * capacity - perSecond, faultMs, 0));
  else network.beginOutage(lost[fault], mode);
  if (fault === "detour") network.detour = 3;
  if (isLone) traffic.append(0, ordersLog(0), "id");
  await (isLone ? world.sleep(faultMs) : traffic.send(perSecond, faultMs, reads));
  network.endOutage();
  world.say(() => "the fault ends");
}

const isLeader = ({ status }: Machine): boolean => status?.role === "leader";

const termOf = ({ machines }: LoadNetwork): number =>
  Math.max(...machines.map(({ status }) => status?.currentTerm ?? 0));
