import { firstSlotOf } from "../core/log/slot.ts";
import { ProblemError } from "../protocol/http/problem.ts";
import type { Env } from "../protocol/platform/env.ts";
import { jurisdictionOf } from "../protocol/platform/placement.ts";
import { isLocal } from "../protocol/platform/vars.ts";
import { eraseNode, jurisdictionAt } from "../protocol/transport/calls.ts";
import type { NodeAddress } from "../protocol/transport/requests.ts";

type Vars = Pick<Env, "TIMBERLINE_JURISDICTION" | "TIMBERLINE_LOCAL">;

/** The bindings that lead to the nodes. */
export type NodesEnv = Vars & Pick<Env, "TIMBERLINE_NODES">;

/** The nodes, in the jurisdiction. Throws the problem `misconfigured`. */
export const nodesOf = (env: NodesEnv): DurableObjectNamespace => inJurisdiction(env, env.TIMBERLINE_NODES);

/** As `nodesOf`, for any objects. */
export function inJurisdiction(env: Vars, objects: DurableObjectNamespace): DurableObjectNamespace {
  const jurisdiction = jurisdictionOf(env);
  try {
    return jurisdiction === null ? objects : objects.jurisdiction(jurisdiction);
  } catch (error) {
    // Plain workerd has no jurisdictions, and a project must run there with the variables of its deployment.
    if (isLocal(env)) return objects;
    const how = 'On your own machine, put the line TIMBERLINE_JURISDICTION="" into .dev.vars.';
    throw new ProblemError("misconfigured", `This runtime has no jurisdictions. ${how}`, { cause: error });
  }
}

/**
 * The nodes of the first shard outside of all jurisdictions that keep the pin. Each has it, in case another
 * loses its storage.
 */
const pinHolders = [1, 2, 3];

/**
 * Checks why a node is empty. In another jurisdiction the same name leads to another object, so a Worker with
 * a wrong variable would take the cluster for a new one: see decision 28. Throws the problem `misconfigured`
 * then, and `TransportError`.
 */
export async function assertSameJurisdiction(env: NodesEnv, empty: NodeAddress): Promise<void> {
  if (firstSlotOf(empty.shard) === 0 && pinHolders.includes(empty.id)) await ask(env, empty, false);
}

/**
 * Fixes the jurisdiction, if this node is the first of its cluster. Without a jurisdiction, the node's own
 * identity does that. Throws as `assertSameJurisdiction`.
 */
export async function pinJurisdiction(env: NodesEnv, node: NodeAddress): Promise<void> {
  if (firstSlotOf(node.shard) !== 0 || node.id !== 1 || inForce(env) === "") return;
  // The bootstrap record of a cluster without a jurisdiction shows that it exists, even if its first nodes
  // are empty.
  await ask(env, { ...node, id: 0 }, false);
  // All are asked before one is pinned: an empty object may be a lost member of a cluster that runs.
  for (const pins of [false, true]) for (const id of pinHolders) await ask(env, { ...node, id }, pins);
}

/** Erases the pins of a purged cluster. Throws `TransportError`. */
export async function eraseJurisdictionRecords(env: NodesEnv, cluster: string): Promise<void> {
  if (inForce(env) !== "")
    await Promise.all(
      pinHolders.map((id) => eraseNode(env.TIMBERLINE_NODES, { shard: cluster, id, region: "" })),
    );
}

/** The jurisdiction that the objects really are in; empty: none. */
const inForce = (env: NodesEnv): string =>
  nodesOf(env) === env.TIMBERLINE_NODES ? "" : (env.TIMBERLINE_JURISDICTION ?? "");

async function ask(env: NodesEnv, holder: NodeAddress, pins: boolean): Promise<void> {
  const own = inForce(env);
  const found = await jurisdictionAt(env.TIMBERLINE_NODES, holder, pins ? own : null);
  if (found === null || found === own) return;
  const detail =
    found === ""
      ? `The cluster ${holder.shard} was made without a jurisdiction. Remove TIMBERLINE_JURISDICTION = "${own}"`
      : `The cluster ${holder.shard} was made in the jurisdiction ${found}. Set TIMBERLINE_JURISDICTION = "${found}" again`;
  throw new ProblemError(
    "misconfigured",
    `${detail}, and it serves as before. To move it, restore a backup in a new Worker.`,
  );
}
