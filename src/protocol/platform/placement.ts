// Reads and validates the variables that decide how many nodes a new cluster has, and where they run.

import { shardCounts } from "../../log/slot.ts";
import { ProblemError } from "../http/problem.ts";
import { isJurisdiction, isRegion, type Jurisdiction, regionsByJurisdiction } from "./regions.ts";
import type { Vars } from "./vars.ts";

/** The maximum number of nodes in a shard. A new shard must have an odd number. */
export const NODES_MAX = 7;

/** Whether a shard can have this many nodes. */
export function isShardSize(size: number): boolean {
  return size % 2 === 1 && size <= NODES_MAX;
}

/** The regions if `TIMBERLINE_REGIONS` is not set. The first one leads, so it lies between the others. */
const REGIONS_BY_DEFAULT = "enam,wnam,weur";

/** The variable `TIMBERLINE_JURISDICTION`, or null if it is not set. Throws the problem `misconfigured`. */
export function jurisdictionOf({ TIMBERLINE_JURISDICTION: text = "" }: Vars): Jurisdiction | null {
  if (text === "") return null;
  if (isJurisdiction(text)) return text;
  const known = Object.keys(regionsByJurisdiction).join(", ");
  throw new ProblemError(
    "misconfigured",
    `TIMBERLINE_JURISDICTION is "${text}"; it must be empty, or one of ${known}.`,
  );
}

/**
 * Throws a problem of this kind if a region is outside the jurisdiction. `source` says where the regions were
 * specified, for the message.
 */
export function assertInJurisdiction(
  env: Vars,
  regions: readonly string[],
  source: string,
  kind: "misconfigured" | "invalid-body",
): void {
  const jurisdiction = jurisdictionOf(env);
  if (jurisdiction === null) return;
  const allowed: readonly string[] = regionsByJurisdiction[jurisdiction];
  const outside = regions.find((region) => !allowed.includes(region));
  if (outside === undefined) return;
  const how = `Use only ${allowed.join(" and ")}; a region may have several nodes.`;
  throw new ProblemError(
    kind,
    `${source} names "${outside}", which is outside the jurisdiction ${jurisdiction}. ${how}`,
  );
}

/** The regions of the cluster. Throws the problem `misconfigured`. */
export function configuredRegions(
  env: Vars,
  regionsInCode: readonly string[] | null = null,
): readonly string[] {
  const regions =
    regionsInCode ?? (env.TIMBERLINE_REGIONS ?? REGIONS_BY_DEFAULT).split(",").map((region) => region.trim());
  const unknown = regions.find((region) => !isRegion(region));
  if (unknown !== undefined)
    throw new ProblemError(
      "misconfigured",
      `TIMBERLINE_REGIONS names "${unknown}", which is not a location hint.`,
    );
  if (!isShardSize(regions.length)) {
    throw new ProblemError(
      "misconfigured",
      `TIMBERLINE_REGIONS names ${regions.length} regions; it must name an odd number, at most ${NODES_MAX}.`,
    );
  }
  assertInJurisdiction(env, regions, "TIMBERLINE_REGIONS", "misconfigured");
  return regions;
}

/** How many shards the cluster gets at its bootstrap. Throws the problem `misconfigured`. */
export function configuredShards({ TIMBERLINE_SHARDS = "" }: Vars): number {
  const shards = shardCounts.find((count) => String(count) === (TIMBERLINE_SHARDS.trim() || "1"));
  if (shards !== undefined) return shards;
  throw new ProblemError(
    "misconfigured",
    `TIMBERLINE_SHARDS is "${TIMBERLINE_SHARDS}"; it must be one of ${shardCounts.join(", ")}.`,
  );
}
