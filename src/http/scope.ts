import type { Context } from "hono";
import type { Env } from "./env.ts";
import { Problem } from "./problem.ts";

/** A path of the OpenAPI document, converted to the router's syntax: `{name}` is one segment, `{path}` the rest. */
export function routingPath(path: string): string {
  return path.replaceAll(/\{(\w+)\}/g, (_, name) => (name === "path" ? ":path{.+}" : `:${name}`));
}

/** The cluster of paths that do not name one. It keeps the catalogue of the others. */
export const MAIN = "main";

/** A cluster's name has no `~` and no `/`, so it is never the name of a group or a node of another cluster. */
export const clusterNamePattern = /^[a-z0-9][a-z0-9-]{0,62}$/;
export const clusterNameRule = "must be 1 to 63 of a-z, 0-9 and -, not beginning with -";

/** The name of this Worker's cluster: the variable `CLUSTER`. Throws the problem `misconfigured`. */
export function clusterNameFrom({ CLUSTER = "" }: Pick<Env, "CLUSTER">): string {
  const name = CLUSTER.trim() || MAIN;
  if (clusterNamePattern.test(name)) return name;
  throw new Problem("misconfigured", `CLUSTER is "${CLUSTER}"; it ${clusterNameRule}.`);
}

/** The cluster in a request's path. It is remembered, because a request loses its route's parameters once its answer has begun. */
export function clusterNameIn(c: Context): string {
  const named = c.req.param("cluster");
  if (named !== undefined) c.set("cluster", named);
  return named ?? c.get("cluster") ?? clusterNameFrom(c.env);
}

/** A path for `main`, such as `/v1/logs`, in its form for any cluster: `/v1/clusters/{cluster}/logs`. */
export function inCluster(path: string): string {
  return path.replace("/v1/", "/v1/clusters/{cluster}/");
}

/** Both forms of a path for `main`, as the router writes them. */
export function routingPaths(path: string): string[] {
  return [path, inCluster(path)].map(routingPath);
}

/** The Durable Streams API is below these paths. */
export const streamPaths: readonly string[] = routingPaths("/v1/stream/*");

const streamPath = /^\/v1(?:\/clusters\/[^/]+)?\/stream(?:\/|$)/;

/** Whether a path is one of `streamPaths`. */
export function isStreamPath(path: string): boolean {
  return streamPath.test(path);
}
