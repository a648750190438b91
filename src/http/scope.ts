import type { Context } from "hono";

/** A path of the document in the router's syntax: `{name}` is one segment, `{path}` the rest. */
export function routingPath(path: string): string {
  return path.replaceAll(/\{(\w+)\}/g, (_, name) => (name === "path" ? ":path{.+}" : `:${name}`));
}

/** The cluster of paths that do not name one. It keeps the catalogue of the others. */
export const MAIN = "main";

/** The cluster in a request's path. */
export function clusterNameIn(c: Context): string {
  return c.req.param("cluster") ?? MAIN;
}

/** A place for the routes of logs: below a cluster's name, or without it, for `main`. */
export interface Scope {
  readonly base: string;
  readonly namesCluster: boolean;
  /** Makes operation ids unique. */
  readonly suffix: string;
}

/** All scopes. */
export const scopes: readonly Scope[] = [
  { base: "/v1", namesCluster: false, suffix: "" },
  { base: "/v1/clusters/{cluster}", namesCluster: true, suffix: "InCluster" },
];

/** Below these paths, as the router writes them, is the Durable Streams face. */
export const streamPaths: readonly string[] = scopes.map(({ base }) => routingPath(`${base}/stream/*`));

const streamPath = /^\/v1(?:\/clusters\/[^/]+)?\/stream(?:\/|$)/;

/** Whether a path is one of `streamPaths`. */
export function isStreamPath(path: string): boolean {
  return streamPath.test(path);
}
