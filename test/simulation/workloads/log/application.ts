import { Connection } from "../../../../src/client/connection.ts";
import type { Log } from "../../../../src/client/log.ts";
import { Timberline } from "../../../../src/client/timberline.ts";
import type { Cluster } from "../../cluster/cluster.ts";
import type { Edge } from "../../cluster/edge.ts";
import type { Oracle } from "../../cluster/oracle.ts";
import type { ClusterWorld } from "../../cluster/world.ts";
import { Checker } from "./checker.ts";

/** What the applications of a run share. */
export interface Scene {
  readonly world: ClusterWorld;
  readonly oracle: Oracle;
  readonly checker: Checker;
  /** The names of the logs. The first one is never closed or deleted. */
  readonly names: string[];
  /** A number that no other call of the run gets. */
  readonly unique: () => number;
  /** The records that a worker of a consumer has finished, each as its log and position. */
  readonly consumed: Set<string>;
}

export function sceneOf(world: ClusterWorld, { oracle }: Cluster): Scene {
  const { random } = world;
  const names = Array.from({ length: random.between(1, 3) }, (_, at) => `log-${at}-${random.below(100)}`);
  let last = 0;
  const unique = (): number => ++last;
  return { world, oracle, names, unique, checker: new Checker(world, oracle), consumed: new Set() };
}

/** One turn of an application. */
export interface Turn extends Scene {
  readonly client: Timberline;
  readonly connection: Connection;
  readonly log: Log;
  /** Where the log begins and ends just now, to aim at. */
  readonly earliest: number;
  readonly tail: number;
}

export type Habit = (turn: Turn) => Promise<unknown>;

/** Lets an application repeat a habit until the faults are over. Half of them share their sessions. */
export async function runApplication(
  scene: Scene,
  edge: Edge,
  shared: Timberline,
  habit: Habit,
): Promise<void> {
  const { world, oracle, names } = scene;
  const { random } = world;
  const options = { ...edge.clientOptions, retryForMs: random.pick([0, 2_000, 60_000, 60_000]) };
  const client = random.chance(0.5)
    ? shared
    : new Timberline(random.chance(0.15) ? { ...options, WebSocket: null } : options);
  const connection = new Connection(options);
  await world.loop(random.pick([300, 1_000, 3_000]), async () => {
    const log = client.log(random.pick(names));
    const version = oracle.find(log.name);
    const ends = { earliest: version?.state.earliest ?? 0, tail: version?.records.length ?? 0 };
    await habit({ ...scene, ...ends, client, connection, log });
  });
}
