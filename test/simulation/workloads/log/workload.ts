/** Applications that use every method of the client's `Log`, through the Worker. */

import { Timberline } from "../../../../src/client/timberline.ts";
import { require } from "../../checks/finding.ts";
import { Edge } from "../../cluster/edge.ts";
import type { ClusterPlan } from "../../cluster/plan.ts";
import { streamOf } from "../../world/random.ts";
import { Pipeline } from "../handlers/pipeline.ts";
import { withSmallLimits } from "../handlers/plan.ts";
import { drawChain } from "../handlers/stage.ts";
import type { Setting, Workload } from "../workloads.ts";
import { type Habit, runApplication, type Scene, sceneOf } from "./application.ts";
import { bytesOf } from "./checker.ts";
import { isPageOf, readers } from "./readers.ts";
import { writers } from "./writers.ts";

/** Handlers set alarms and wake shards, which could hide a fault. So every other seed has none. */
export const hasChain = ({ seed, workloads, restores }: ClusterPlan): boolean =>
  seed % 2 === 0 && !workloads.includes("handlers") && !restores;

export const planForLog = (plan: ClusterPlan): ClusterPlan => (hasChain(plan) ? withSmallLimits(plan) : plan);

/** Two live readers stay on a session, while producers come and go. */
const sharedSession: Habit = async (turn) => {
  const read = () => readers.liveReaders(turn, {});
  const write = () => writers.sessions(turn);
  if (turn.tail === 0) await write();
  await Promise.all([read(), read(), write().then(write)]);
};

const allHabits = { ...writers, ...readers, sharedSession };

export type HabitName = keyof typeof allHabits;

/** A random subset, some twice. Plain appends are always on: they create the logs. */
export function drawHabits({ seed }: ClusterPlan): readonly HabitName[] {
  const random = streamOf(seed, "habits");
  return (Object.keys(allHabits) as HabitName[])
    .filter((name) => name === "appends" || random.chance(0.4))
    .flatMap((name) => (random.chance(0.4) ? [name, name] : [name]));
}

export class LogWorkload implements Workload {
  readonly #scene: Scene;
  readonly #edges: readonly Edge[];
  readonly #client: Timberline;
  readonly #pipeline: Pipeline | null;

  constructor({ cluster, deployments, operator }: Setting) {
    const { world, oracle } = cluster;
    this.#scene = sceneOf(world, cluster);
    this.#edges = [operator.edge, new Edge(cluster)];
    this.#client = new Timberline(operator.edge.clientOptions);
    this.#pipeline = hasChain(world.plan) ? new Pipeline(deployments, drawChain(world, oracle, "*")) : null;
  }

  run(): Promise<unknown> {
    const scene = this.#scene;
    const { random } = scene.world;
    const habits = drawHabits(scene.world.plan).map((name) => allHabits[name]);
    const start = (habit: Habit) => runApplication(scene, random.pick(this.#edges), this.#client, habit);
    return Promise.all([...habits, ...(this.#pipeline?.drawOperators() ?? [])].map(start));
  }

  async settle(): Promise<void> {
    await this.#pipeline?.settle(this.#client);
  }

  async check(): Promise<void> {
    const { world, names, unique, checker } = this.#scene;
    const late = this.#client.log(`log-late-${world.random.below(100)}`);
    for (const name of names) await this.#readBack(name);
    await this.#pipeline?.abandon(this.#client, () => late.append([{ bytes: bytesOf(unique()) }]));
    checker.finish();
  }

  /** Reads a final log through the client, byte for byte. */
  async #readBack(name: string): Promise<void> {
    const { oracle, checker } = this.#scene;
    const final = oracle.find(name);
    if (final === null || final.deleted) return;
    for (let from: number = final.state.earliest; from < final.records.length; ) {
      const read = () => this.#client.log(name).page({ from });
      const page = await checker.read(name, read, (one, version) => isPageOf(one, version, from));
      require(page !== null, "all logs are read", () => `${name} can't be read from ${from}`);
      from = page.next;
    }
  }
}
