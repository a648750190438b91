/** What the faults of a drill work with. */

import type { Timberline } from "../../../../src/client/timberline.ts";
import { hasSlot, slotOf } from "../../../../src/log/slot.ts";
import type { Cluster } from "../cluster.ts";
import type { Deployments } from "../deployments.ts";
import type { Ledger } from "../ledger.ts";
import type { Machine } from "../machine.ts";
import type { ClusterWorld } from "../world.ts";
import type { Truth } from "./oracle.ts";

/** A cluster that has passed all other checks of its run. */
export interface RunEnd {
  readonly world: ClusterWorld;
  readonly cluster: Cluster;
  readonly deployments: Deployments;
}

/** One shard of that cluster. */
export interface DrillSite extends RunEnd {
  /** It does not retry. */
  readonly client: Timberline;
  readonly ledger: Ledger;
  /** The shard's id. */
  readonly shard: string;
  readonly voters: readonly Machine[];
  /** One of the voters, which may be the leader. */
  readonly victim: Machine;
  readonly log: string;
  readonly record: () => { readonly bytes: Uint8Array };
  /** Appends a new record to `log`. It never rejects. */
  readonly append: () => Promise<unknown>;
}

/** A fault that has begun. */
export interface LongFault extends Truth {
  /** The traffic meanwhile, if it is not `DrillSite.append` about once a second. */
  readonly request?: () => Promise<unknown>;
  readonly requestEveryMs?: number;
  end(): unknown;
}

/** Begins a fault. Returns null if it can't happen in this cluster. */
export type BeginFault = (site: DrillSite) => Promise<LongFault | null> | LongFault | null;

/** The name of a log in this shard. */
export function logIn(ledger: Ledger, prefix: string): string {
  for (let nth = 0; ; nth += 1) if (hasSlot(ledger.slots(), slotOf(prefix + nth))) return prefix + nth;
}

/** Restarts all nodes, in new isolates. */
export function redeploy({ cluster }: RunEnd): void {
  for (const machine of cluster.machines) machine.redeploy();
}

/** Stops machines. Returns a function that brings them back. */
export function stopMachines(machines: readonly Machine[]): () => void {
  for (const machine of machines) machine.crash(1e9);
  return () => healMachines(machines);
}

export function healMachines(machines: readonly Machine[]): void {
  for (const machine of machines) machine.heal();
}
