import { clusterNameOf, groupCounts, groupNameAt, SLOTS } from "../core/log/slot.ts";
import type { Cut } from "../core/log/splits.ts";
import type { Identity } from "../core/raft/configuration.ts";
import { Problem } from "../protocol/http/problem.ts";
import { clusterNameFrom } from "../protocol/http/scope.ts";
import type { Env } from "../protocol/platform/env.ts";
import type { NodeAddress } from "../protocol/transport/requests.ts";
import { assertWithin } from "./jurisdiction.ts";
import { isRegion, neighbourOf } from "./regions.ts";

/** The most nodes of a cluster. At its bootstrap their number is odd. */
export const NODES_MAX = 7;

/**
 * A Raft group and the addresses of its nodes. The first group has the name of its cluster, and stands for the whole cluster. At
 * the bootstrap, node k of each group lives in the k-th region.
 */
export interface Cluster {
  readonly name: string;
  /** How many groups the cluster had at its bootstrap. This may be only a wish: `Roster.exact` has the true number. */
  readonly groups: number;
  /** Set for a group that a split has made. It has no bootstrap. */
  readonly isSplitOff?: true;
  /** The regions of its bootstrap. */
  readonly regions: readonly string[];
  /** The members of its bootstrap, or newer ones from the roster. */
  readonly members: readonly NodeAddress[];
}

/** Names the nodes of a cluster at its bootstrap. */
export function clusterOf(name: string, regions: readonly string[], groups = 1): Cluster {
  const members = regions.map((region, at) => ({ cluster: name, id: at + 1, region }));
  return { name, groups, regions, members };
}

/** The groups of a cluster at its bootstrap, in the order of their slots. `groups` is their number. */
export function groupsOf({ name, regions, groups: wish }: Cluster, groups = wish): readonly Cluster[] {
  const nameAt = (at: number): string => groupNameAt(clusterNameOf(name), (at * SLOTS) / groups);
  return Array.from({ length: groups }, (_, at) => clusterOf(nameAt(at), regions, groups));
}

/** The group that a split has made in a cluster. */
export function splitOff({ name, groups }: Cluster, { at, regions }: Cut): Cluster {
  return { ...clusterOf(groupNameAt(clusterNameOf(name), at), regions, groups), isSplitOff: true };
}

/** The address of a group's witness (decision 3). All first nodes may be in one region, and lose their storage with it. */
export function witnessOf({ name, regions: [first = ""] }: Cluster): NodeAddress {
  return { cluster: name, id: 0, region: neighbourOf(first) };
}

/** The number of groups, as a node's identity has it. */
export const inIdentity = (groups: number): Pick<Identity, "groups"> => (groups === 1 ? {} : { groups });

/** Whether a cluster can have this many nodes. */
export function isClusterSize(size: number): boolean {
  return size % 2 === 1 && size <= NODES_MAX;
}

/** The regions of the cluster, if the variable `REGIONS` is not set. */
const regionsByDefault = "wnam,enam,weur";

/**
 * The regions of the cluster, if code sets them. They apply to the whole Worker: its objects need them too, and run the same code when
 * they start.
 */
let regionsInCode: readonly string[] | null = null;

/** Sets the regions of the cluster. They override the variable `REGIONS`. */
export function setOwnRegions(regions: readonly string[]): void {
  regionsInCode = regions;
}

/** The regions of the cluster. Throws the problem `misconfigured`. */
export function ownRegions(env: Env): readonly string[] {
  const regions =
    regionsInCode ?? (env.REGIONS ?? regionsByDefault).split(",").map((region) => region.trim());
  const unknown = regions.find((region) => !isRegion(region));
  if (unknown !== undefined)
    throw new Problem("misconfigured", `REGIONS names "${unknown}", which is not a location hint.`);
  if (!isClusterSize(regions.length)) {
    throw new Problem(
      "misconfigured",
      `REGIONS names ${regions.length} regions; it must name an odd number, at most ${NODES_MAX}.`,
    );
  }
  assertWithin(env, regions, "REGIONS", "misconfigured");
  return regions;
}

/** How many groups the cluster gets at its bootstrap. Throws the problem `misconfigured`. */
function configuredGroups({ GROUPS = "" }: Env): number {
  const groups = groupCounts.find((count) => String(count) === (GROUPS.trim() || "1"));
  if (groups !== undefined) return groups;
  throw new Problem("misconfigured", `GROUPS is "${GROUPS}"; it must be one of ${groupCounts.join(", ")}.`);
}

let last: (Record<"regions" | "groups" | "jurisdiction", unknown> & { readonly cluster: Cluster }) | null =
  null;

/** This Worker's cluster at its bootstrap, made once, because almost every request needs it. Throws the problem `misconfigured`. */
export function ownCluster(env: Env): Cluster {
  const regions = regionsInCode ?? env.REGIONS ?? regionsByDefault;
  const { GROUPS: groups, JURISDICTION: jurisdiction } = env;
  const name = clusterNameFrom(env);
  if (
    last?.cluster.name !== name ||
    last.regions !== regions ||
    last.groups !== groups ||
    last.jurisdiction !== jurisdiction
  )
    last = {
      regions,
      groups,
      jurisdiction,
      cluster: clusterOf(name, ownRegions(env), configuredGroups(env)),
    };
  return last.cluster;
}
