import { FORGOTTEN_LOG } from "../../src/core/log/limits.ts";
import { defaultForgetting } from "../../src/protocol/platform/node-options.ts";
import type { NodeName, ScriptedCluster } from "../simulation/scripted/cluster.ts";
import { storedEntries, withName } from "./storage/stored.ts";

/** Long enough for each tombstone to be due. */
export const A_WEEK_MS = defaultForgetting.afterMs + 1;

/** Lets time pass, and then wakes each shard often enough for a pass over its manifest. */
export function age(cluster: ScriptedCluster, ms = A_WEEK_MS): void {
  cluster.jumpClocks(ms);
  for (let wakes = 0; wakes < 4; wakes += 1) {
    for (const shard of new Set(cluster.machines.map((machine) => machine.shard)))
      cluster.ask(`${shard}/${cluster.leader(shard)}`, { kind: "read-index" });
    cluster.pass(5_000);
  }
}

/** The names and keys that have a tombstone at a node, without those of the manifest itself. */
export function tombstonesAt(cluster: ScriptedCluster, node: NodeName): unknown[] {
  const entries = storedEntries(cluster.machine(node).database);
  const ofManifest = entries.filter(withName(FORGOTTEN_LOG)).map(({ log }) => log);
  return entries
    .filter(({ kind, removes, log }) => (kind === "delete" || removes === 1) && !ofManifest.includes(log))
    .map(({ name, key }) => name ?? key);
}
