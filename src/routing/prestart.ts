// Starts the objects that a request will need side by side (decision 72).
//
// Cloudflare evicts idle objects, and a start can take 700 ms. Suppose that a call reaches a quiet shard. The
// leader would start, then a follower, and then the runner, each only when the one before it needs it. So an
// isolate that has not used the shard lately sends the others an RPC that does nothing. Nobody waits for it,
// and a node that gets it stays asleep and writes no row.

import { isDistant } from "../isolate/time.ts";
import { EVICTION_MS, PRESTARTS_MAX } from "../protocol/platform/eviction.ts";
import type { NodeAddress } from "../protocol/transport/requests.ts";
import type { NodeRpcs } from "./node-rpcs.ts";

/**
 * Starts the objects of a quiet shard in parallel. Call it before each request that needs a majority. `first`
 * returns the node that the request itself starts. If it calls a `handler`, the leader's runner is started
 * too.
 */
export function prestart(rpcs: NodeRpcs, first: () => NodeAddress | undefined, handler?: string): void {
  const { state, scope, shard } = rpcs;
  const now = state.world.now();
  const usedAt = state.usedAt.get(shard.name) ?? Number.NEGATIVE_INFINITY;
  state.usedAt.set(shard.name, now);
  // The objects of a local cluster share one thread, so they can't start side by side.
  if (Math.abs(now - usedAt) < EVICTION_MS || !isDistant(scope.env)) return;
  const asked = first();
  if (asked === undefined) return;
  // The first member wins a shard's first election, and a quiet shard has too few writes to move its leader.
  const leader = state.hints.leader(rpcs.present) ?? rpcs.present.members[0] ?? asked;
  if (handler !== undefined) scope.nodes.prestart(leader, handler);
  const others = rpcs.nearestFirst().filter(({ id }) => id !== asked.id);
  others.sort((a, b) => Number(b === leader) - Number(a === leader));
  const count = handler === undefined ? PRESTARTS_MAX : PRESTARTS_MAX - 1;
  for (const node of others.slice(0, count)) scope.nodes.prestart(node);
}
