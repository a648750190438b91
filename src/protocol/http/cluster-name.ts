import type { Vars } from "../platform/vars.ts";
import { ProblemError } from "./problem.ts";

/**
 * A cluster's name has no `~` and no `/`, so it is never the name of a shard or a node of another cluster.
 */
export const clusterNamePattern = /^[a-z0-9][a-z0-9-]{0,62}$/;
export const CLUSTER_NAME_RULE =
  "must be 1 to 63 lowercase letters, digits or hyphens, and must not begin with a hyphen";

const nameIn = ({ TIMBERLINE_CLUSTER = "" }: Vars): string => TIMBERLINE_CLUSTER.trim() || "main";

/**
 * The name of this Worker's cluster: the variable `TIMBERLINE_CLUSTER`. Throws the problem `misconfigured`.
 */
export function clusterNameFrom(env: Vars): string {
  const name = nameIn(env);
  if (clusterNamePattern.test(name)) return name;
  throw new ProblemError("misconfigured", `TIMBERLINE_CLUSTER is "${name}"; it ${CLUSTER_NAME_RULE}.`);
}

/**
 * Whether this is the cluster that `TIMBERLINE_CLUSTER` names. The objects of an earlier cluster keep
 * existing until it is purged.
 */
export const isCurrentCluster = (env: Vars, cluster: string): boolean => nameIn(env) === cluster;
