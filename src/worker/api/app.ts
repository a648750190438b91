// The route table of the native HTTP API. Each entry maps an exported route to its method and path. Appends
// and reads load when an isolate starts, and each other module on first use (decision 12).

import type { Context, Hono } from "hono";
import { getPath } from "hono/utils/url";
import { ProblemError, problemResponse } from "../../protocol/http/problem.ts";
import { type Env, prefixOf } from "../../protocol/platform/env.ts";
import type { Api } from "../../routing/context.ts";
import { methodsAt } from "../http/cross-origin.ts";
import { ApiRouter, LazyApp, routesIn, routesWith } from "../http/lazy-app.ts";
import { aroundRoutes, onError } from "../http/middleware.ts";
import type { AppEnv } from "../http/request-context.ts";
import type { LayerApi } from "./layer-api.ts";
import { appendRecords } from "./logs/append.ts";
import { readRecords } from "./logs/read.ts";

const LOG = "/v1/logs/{log}";
const CLUSTER = "/v1/cluster";

/** The routes, in the order of the OpenAPI document. */
const modules = (layer: LayerApi) => [
  routesIn(() => import("./logs/logs.ts"), "logs", {
    createLog: `put ${LOG}`,
    headLog: `head ${LOG}`,
    describeLog: `get ${LOG}`,
    listLogs: "get /v1/logs",
    fenceLog: `post ${LOG}/fence`,
    trimLog: `post ${LOG}/trim`,
    closeLog: `post ${LOG}/close`,
    deleteLog: `delete ${LOG}`,
  }),
  routesIn(() => import("./logs/erase.ts"), "logs", { eraseLogs: "post /v1/erase" }),
  routesIn(() => import("./logs/app-snapshot.ts"), "logs", {
    putSnapshot: `put ${LOG}/snapshot`,
    getSnapshot: `get ${LOG}/snapshot`,
    deleteSnapshot: `delete ${LOG}/snapshot`,
  }),
  routesIn(async () => ({ appendRecords }), "records", { appendRecords: `post ${LOG}/records` }),
  routesIn(async () => ({ readRecords }), "records", { readRecords: `get ${LOG}/records` }),
  routesIn(() => import("./logs/export.ts"), "records", { exportRecords: `get ${LOG}/export` }),
  routesIn(() => import("./logs/open-session.ts"), "records", { openSession: "get /v1/sessions" }),
  routesIn(() => import("./consumers.ts"), "consumers", {
    putConsumer: `put ${LOG}/consumers/{consumer}`,
    getConsumer: `get ${LOG}/consumers/{consumer}`,
    listConsumers: `get ${LOG}/consumers`,
    deleteConsumer: `delete ${LOG}/consumers/{consumer}`,
  }),
  ...layer.routes,
  routesWith(layer.status, () => import("./cluster/status.ts"), "cluster", {
    clusterStatus: `get ${CLUSTER}`,
  }),
  routesIn(() => import("./cluster/leadership.ts"), "cluster", {
    transferLeadership: `post ${CLUSTER}/leader`,
    abortNode: "post /v1/local/nodes/{id}/abort",
  }),
  routesIn(() => import("./cluster/comparison.ts"), "cluster", {
    compareReplicas: `post ${CLUSTER}/comparisons`,
  }),
  routesIn(() => import("./cluster/members.ts"), "cluster", {
    changeMembers: `post ${CLUSTER}/members`,
  }),
  routesIn(() => import("./cluster/splits.ts"), "cluster", {
    splitShard: `post ${CLUSTER}/shards/{shard}/splits`,
    cancelSplit: `delete ${CLUSTER}/shards/{shard}/splits/{into}`,
  }),
  routesIn(() => import("./cluster/tenants.ts"), "cluster", {
    listTenants: `get ${CLUSTER}/tenants`,
    getTenant: `get ${CLUSTER}/tenants/{prefix}`,
    limitTenant: `put ${CLUSTER}/tenants/{prefix}/limits`,
  }),
  routesIn(() => import("../../backup/api/backup.ts"), "cluster", { backupCluster: `get ${CLUSTER}/backup` }),
  routesIn(() => import("../../backup/api/backup-hold.ts"), "cluster", {
    holdOutputs: `post ${CLUSTER}/backup/hold`,
    releaseOutputs: `post ${CLUSTER}/backup/release`,
  }),
  routesWith(layer.restore, () => import("../../backup/api/restore.ts"), "cluster", {
    restoreLogs: `post ${CLUSTER}/restore`,
  }),
  routesIn(() => import("./cluster/purge.ts"), "cluster", { purgeCluster: `post ${CLUSTER}/purge` }),
  routesWith(layer.status, () => import("./service/metrics.ts"), "health", { metrics: "get /metrics" }),
];

/** The routes of the native HTTP API that the client uses. `createWholeApp` adds all others. */
export function createApp(api: Api, layer: LayerApi): LazyApp {
  const app = new LazyApp({ getPath: pathBelowMount, router: new ApiRouter() });
  app.use(aroundRoutes(app, api));
  for (const addTo of modules(layer)) addTo(app, api);
  app.notFound((c) => problemResponse(notFound(app, c), prefixOf(c.env)));
  app.onError(onError);
  return app;
}

/** The path to route by, without the mount prefix. */
function pathBelowMount(request: Request, options?: { readonly env?: object }): string {
  return (options?.env as Env | undefined)?.mount?.path ?? getPath(request);
}

/** The longest path that gets a hint, in characters. No route has a longer path. */
const PATH_LENGTH_MAX = 2_000;

/**
 * The problem for an unknown path, with a similar path as a hint, or for a method that the path does not
 * accept.
 */
function notFound(app: Hono<AppEnv>, c: Context<AppEnv>): ProblemError {
  const { path, method } = c.req;
  const prefix = prefixOf(c.env);
  const supported = methodsAt(app, path);
  if (supported.length > 0 && !supported.includes(method)) {
    const allow = supported.join(", ");
    return new ProblemError("method-not-allowed", `${prefix}${path} only supports ${allow}.`, {
      headers: { Allow: allow },
    });
  }
  const nearby = candidates(path).find((other) => other !== path && methodsAt(app, other).length > 0);
  const hint =
    nearby === undefined
      ? `GET ${prefix}/openapi.json lists all routes.`
      : `Did you mean ${prefix}${nearby}?`;
  return new ProblemError("route-not-found", `There is no ${prefix}${path}. ${hint}`);
}

/** Paths that the client may have meant, the most likely first. */
function candidates(path: string): readonly string[] {
  if (path.length > PATH_LENGTH_MAX) return [];
  const bare = path.replace(/\/{2,}/g, "/").replace(/(.)\/$/, "$1");
  const versioned = bare.replace(/^(\/v1)?(?=\/)/i, "/v1");
  return [bare, bare.toLowerCase(), versioned, escaped(bare), escaped(versioned)];
}

/** Encodes the slashes in a log's name as %2F, which is easy to forget. */
function escaped(path: string): string {
  const parts =
    /^(.*\/logs\/)(.+?)(\/(?:records|trim|close|fence|snapshot|calls|state|consumers(?:\/[^/]*)?))?$/.exec(
      path,
    );
  if (parts === null) return path;
  const [, before = "", name = "", after = ""] = parts;
  return `${before}${name.replaceAll("/", "%2F")}${after}`;
}
