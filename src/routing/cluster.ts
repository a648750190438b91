import type { Env } from "../http/env.ts";
import { Problem } from "../http/problem.ts";
import { MAIN } from "../http/scope.ts";
import type { NodeAddress } from "../transport/calls.ts";
import { isRegion } from "./regions.ts";

/** The most nodes of a cluster. At its bootstrap their number is odd. */
export const NODES_MAX = 7;

/** A cluster and the addresses of its nodes. At its bootstrap, node k lives in the k-th region. */
export interface Cluster {
  readonly name: string;
  /** The regions of its bootstrap. */
  readonly regions: readonly string[];
  /** The members of its bootstrap, or newer ones from the roster. */
  readonly members: readonly NodeAddress[];
}

/** Names the nodes of a cluster at its bootstrap. */
export function clusterOf(name: string, regions: readonly string[]): Cluster {
  return { name, regions, members: regions.map((region, at) => ({ cluster: name, id: at + 1, region })) };
}

/** Whether a cluster can have this many nodes. */
export function isClusterSize(size: number): boolean {
  return size % 2 === 1 && size <= NODES_MAX;
}

/** The regions of `main`, if the variable `REGIONS` is not set. */
const regionsByDefault = "wnam,enam,weur";

/**
 * The regions of `main`, if code sets them. They apply to the whole Worker: its objects need them too, and run the same code when
 * they start.
 */
let regionsInCode: readonly string[] | null = null;

/** Sets the regions of `main`. They override the variable `REGIONS`. */
export function setMainRegions(regions: readonly string[]): void {
  regionsInCode = regions;
}

/** The regions of `main`. Throws the problem `misconfigured`. */
export function mainRegions({ REGIONS = regionsByDefault }: Env): readonly string[] {
  const regions = regionsInCode ?? REGIONS.split(",").map((region) => region.trim());
  const unknown = regions.find((region) => !isRegion(region));
  if (unknown !== undefined)
    throw new Problem("misconfigured", `REGIONS names "${unknown}", which is not a location hint.`);
  if (!isClusterSize(regions.length)) {
    throw new Problem(
      "misconfigured",
      `REGIONS names ${regions.length} regions; it must name an odd number, at most ${NODES_MAX}.`,
    );
  }
  return regions;
}

let lastMain: { readonly regions: string | readonly string[]; readonly cluster: Cluster } | null = null;

/** The cluster `main` at its bootstrap, made once, because almost every request needs it. Throws as `mainRegions`. */
export function mainCluster(env: Env): Cluster {
  const regions = regionsInCode ?? env.REGIONS ?? regionsByDefault;
  if (lastMain?.regions !== regions) lastMain = { regions, cluster: clusterOf(MAIN, mainRegions(env)) };
  return lastMain.cluster;
}
