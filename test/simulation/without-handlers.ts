/** Runs the workload of splits under its faults, on a build that has only the log. Prints a summary. */

import { isolateLocal } from "../../src/isolate/isolate-local.ts";
import type { NodeEnv } from "../../src/node/node-object.ts";
import { createApi } from "../../src/routing/context.ts";
import { isolateWorld } from "../../src/routing/isolate.ts";
import { createApp } from "../../src/worker/api/app.ts";
import { noLayer, noLayerApi, unexpected } from "../support/node/no-layer.ts";
import { type Build, Cluster } from "./cluster/cluster.ts";
import { drainMs, FinalPhase } from "./cluster/final-phase.ts";
import { startFaults } from "./cluster/nemesis.ts";
import { Operator } from "./cluster/operator.ts";
import { drawClusterPlan } from "./cluster/plan.ts";
import { runScene } from "./cluster/run.ts";
import type { ClusterWorld } from "./cluster/world.ts";
import "./platform/cloudflare-workers.ts";
import { simulations } from "./replay-command.ts";
import { Summary } from "./summary.ts";
import { planForSplits, SplitWorkload } from "./workloads/splits/workload.ts";

const { NodeObject } = await import("../../src/node/node-object.ts");
const noMisreadRows = () => [];

const build: Build = {
  NodeClass: class extends NodeObject {
    constructor(state: DurableObjectState, env: NodeEnv) {
      super(state, env, () => noLayer, noMisreadRows);
    }
  },
  app: isolateLocal(() => createApp(createApi(isolateWorld), noLayerApi)),
  createRunner: unexpected,
  load: () => ({}),
};

async function play(world: ClusterWorld): Promise<void> {
  const cluster = new Cluster(world, build);
  const operator = new Operator(cluster);
  const workload = new SplitWorkload({ cluster, operator });
  await cluster.bootstrap();
  startFaults(cluster, operator);
  const clients = workload.run();
  world.spawn(clients);
  while (world.events < simulations.splits) await world.sleep(200);
  cluster.endFaults();
  await clients;
  await world.sleep(drainMs);
  await workload.settle();
  await new FinalPhase(cluster).run();
  workload.check();
}

const summary = new Summary();
for (const seed of [1, 2]) {
  const run = await runScene(planForSplits({ ...drawClusterPlan(seed, ["splits"]), pace: 1 }), play);
  if (run.finding !== null) console.log(`seed ${seed}: ${run.finding}`);
  summary.add(run);
}
console.log(`${summary.table()}\n${summary.line()}`);
