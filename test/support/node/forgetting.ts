import { schema } from "../../../src/log/state-machine/schema.ts";
import { defaultForgetting } from "../../../src/protocol/platform/node-options.ts";
import type { NodeName, ScriptedCluster } from "../../simulation/scripted/cluster.ts";
import { storedView } from "./database/stored.ts";

/** Long enough for each tombstone to be due. */
export const A_WEEK_MS = defaultForgetting.afterMs + 1;

/** Lets time pass, and then wakes each shard often enough for a pass of the cleanup. */
export function age(cluster: ScriptedCluster, ms = A_WEEK_MS): void {
  cluster.jumpClocks(ms);
  for (let wakes = 0; wakes < 4; wakes += 1) {
    for (const shard of new Set(cluster.machines.map((machine) => machine.shard)))
      cluster.ask(`${shard}/${cluster.leader(shard)}`, { kind: "read-index" });
    cluster.pass(5_000);
  }
}

/** The names and keys that have a tombstone at a node. */
export function tombstonesAt(cluster: ScriptedCluster, node: NodeName): string[] {
  const view = storedView(cluster.machine(node).database);
  return view
    .heads([...schema.names().ids(view.map)])
    .flatMap(({ incarnation: { id, name, deleted } }) =>
      deleted ? name : [...schema.removals(id).ids(view.map)],
    );
}
