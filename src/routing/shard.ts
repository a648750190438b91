import { clusterNameOf, SLOTS, shardNameAt } from "../core/log/slot.ts";
import type { SplitPoint } from "../core/log/splits.ts";
import type { Identity } from "../core/raft/configuration.ts";
import { clusterNameFrom } from "../protocol/http/cluster-name.ts";
import type { Env } from "../protocol/platform/env.ts";
import { configuredShards, regionsOf } from "../protocol/platform/placement.ts";
import { neighbourOf } from "../protocol/platform/regions.ts";
import type { NodeAddress } from "../protocol/transport/requests.ts";

/**
 * A Raft group and the addresses of its nodes. The first shard has the name of its cluster, and stands for
 * the whole cluster. At the bootstrap, node k of each shard lives in the k-th region.
 */
export interface Shard {
  readonly name: string;
  /**
   * How many shards the cluster had at its bootstrap. This may be only what is configured:
   * `MembershipCache.exact` has the true number.
   */
  readonly shards: number;
  /** Set for a shard that a split has made. Its nodes bootstrap from the old shard, never empty. */
  readonly isSplitOff?: true;
  /** The regions of its bootstrap. */
  readonly regions: readonly string[];
  /** The members of its bootstrap, or newer ones from the membership cache. */
  readonly members: readonly NodeAddress[];
}

/** Names the nodes of a shard at its bootstrap. */
export function shardOf(name: string, regions: readonly string[], shards = 1): Shard {
  const members = regions.map((region, at) => ({ shard: name, id: at + 1, region }));
  return { name, shards, regions, members };
}

/** The shards of a cluster at its bootstrap, in the order of their slots. `shards` is their number. */
export function shardsOf({ name, regions, shards: wanted }: Shard, shards = wanted): readonly Shard[] {
  const nameAt = (at: number): string => shardNameAt(clusterNameOf(name), (at * SLOTS) / shards);
  return Array.from({ length: shards }, (_, at) => shardOf(nameAt(at), regions, shards));
}

/** The shard that a split has made in a cluster. */
export function splitOff({ name, shards }: Shard, { at, regions }: SplitPoint): Shard {
  return { ...shardOf(shardNameAt(clusterNameOf(name), at), regions, shards), isSplitOff: true };
}

/**
 * The address of a shard's bootstrap record (decision 3). All first nodes may be in one region, and lose
 * their storage with it.
 */
export function recordAddressOf({ name, regions: [first = ""] }: Shard): NodeAddress {
  return { shard: name, id: 0, region: neighbourOf(first) };
}

/** The number of shards, as a node's identity has it. */
export const inIdentity = (shards: number): Pick<Identity, "shards"> => (shards === 1 ? {} : { shards });

/**
 * The regions of the cluster, if code sets them. They apply to the whole Worker: its objects need them too,
 * and run the same code when they start.
 */
let regionsInCode: readonly string[] | null = null;

/** Sets the regions of the cluster. They override the variable `TIMBERLINE_REGIONS`. */
export function setOwnRegions(regions: readonly string[]): void {
  regionsInCode = regions;
}

/** The regions of the cluster. Throws the problem `misconfigured`. */
export const ownRegions = (env: Env): readonly string[] => regionsOf(env, regionsInCode);

let last: { readonly variables: string; readonly shard: Shard } | null = null;

/**
 * This Worker's first shard at its bootstrap, made once, because almost every request needs it. Throws the
 * problem `misconfigured`.
 */
export function firstShard(env: Env): Shard {
  const name = clusterNameFrom(env);
  const variables = `${name}|${regionsInCode ?? env.TIMBERLINE_REGIONS}|${env.TIMBERLINE_SHARDS}|${env.TIMBERLINE_JURISDICTION}`;
  if (last?.variables !== variables)
    last = { variables, shard: shardOf(name, ownRegions(env), configuredShards(env)) };
  return last.shard;
}
