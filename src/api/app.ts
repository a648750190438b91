import type { Context, Hono, MiddlewareHandler } from "hono";
import { getPath } from "hono/utils/url";
import { hideQueryToken } from "../http/auth/credential.ts";
import { finishBody } from "../http/body.ts";
import { crossOrigin, methodsAt, nativeFace } from "../http/browsers/cross-origin.ts";
import { guardSiteLogin, refuseForeignPages } from "../http/browsers/origins.ts";
import { type AppEnv, type Env, prefixOf } from "../http/env.ts";
import { FaceRouter, LazyApp, type Routes } from "../http/lazy-app.ts";
import { internalProblem, Problem, problemResponse } from "../http/problem.ts";
import { logRequests } from "../http/request-log.ts";
import { isStreamPath } from "../http/scope.ts";
import { Admission } from "../routing/admission.ts";
import type { Api } from "../routing/visit.ts";

/** Adds the routes of a module. */
type Add = (routes: Routes, api: Api) => void;

/** Each module with the routes that it serves below `/v1` and below each cluster, in the order of the document. */
const routesOfLogs: readonly (readonly [string, () => Promise<Add>])[] = [
  ["put /logs/{log}", async () => (await import("./logs/logs.ts")).createRoute],
  ["get /logs/{log}", async () => (await import("./logs/logs.ts")).describeRoute],
  ["get /logs", async () => (await import("./logs/logs.ts")).listRoute],
  ["post /logs/{log}/fence", async () => (await import("./logs/change.ts")).fenceRoute],
  ["post /logs/{log}/trim", async () => (await import("./logs/change.ts")).trimRoute],
  ["post /logs/{log}/close", async () => (await import("./logs/change.ts")).closeRoute],
  ["delete /logs/{log}", async () => (await import("./logs/logs.ts")).deleteRoute],
  ["post /logs/{log}/records", async () => (await import("./logs/append.ts")).appendRoute],
  ["get /logs/{log}/records", async () => (await import("./logs/read.ts")).readRoute],
  ["get /logs/{log}/export", async () => (await import("./logs/export.ts")).exportRoute],
  ["get /sessions", async () => (await import("./logs/open-session.ts")).openSessionRoute],
  ["put /logs/{log}/consumers/{consumer}", async () => (await import("./consumers.ts")).putConsumerRoute],
  ["get /logs/{log}/consumers/{consumer}", async () => (await import("./consumers.ts")).getConsumerRoute],
  ["get /logs/{log}/consumers", async () => (await import("./consumers.ts")).listConsumersRoute],
  [
    "delete /logs/{log}/consumers/{consumer}",
    async () => (await import("./consumers.ts")).deleteConsumerRoute,
  ],
];

const cluster = "/v1/clusters/{cluster}";

const otherRoutes: readonly (readonly [readonly string[], () => Promise<Add>])[] = [
  [[`put ${cluster}`], async () => (await import("./clusters/clusters.ts")).bootstrapRoute],
  [[`delete ${cluster}`], async () => (await import("./clusters/clusters.ts")).deleteClusterRoute],
  [[`post ${cluster}/undelete`], async () => (await import("./clusters/clusters.ts")).undeleteClusterRoute],
  [[`get ${cluster}`], async () => (await import("./clusters/status.ts")).statusRoute],
  [["get /v1/clusters"], async () => (await import("./clusters/clusters.ts")).listClustersRoute],
  [[`post ${cluster}/leader`], async () => (await import("./clusters/leadership.ts")).transferRoute],
  [[`post ${cluster}/members`], async () => (await import("./clusters/members.ts")).changeMembersRoute],
  [[`delete ${cluster}/members/{id}`], async () => (await import("./clusters/members.ts")).removeMemberRoute],
  [
    [`post ${cluster}/members/{id}/recover`],
    async () => (await import("./clusters/recovery.ts")).recoverRoute,
  ],
  [
    [`get ${cluster}/tenants`, `get ${cluster}/tenants/{prefix}`, `put ${cluster}/tenants/{prefix}/limits`],
    async () => (await import("./clusters/tenants.ts")).tenantRoutes,
  ],
  [[`get ${cluster}/backup`], async () => (await import("./clusters/backup.ts")).backupRoute],
  [[`post ${cluster}/restore`], async () => (await import("./clusters/restore.ts")).restoreRoute],
  [["get /"], async () => (await import("./service/root.ts")).rootRoute],
  [["get /page/{file}"], async () => (await import("./service/root.ts")).pageFilesRoute],
  [["get /healthz", "get /readyz"], async () => (await import("./service/about.ts")).healthRoutes],
  [
    ["get /metrics", `get ${cluster}/metrics`],
    async () => (await import("./service/metrics.ts")).metricsRoutes,
  ],
  [["post /v1/local/nodes/{id}/abort"], async () => (await import("./clusters/leadership.ts")).abortRoute],
  [["get /problems", "get /problems/{name}"], async () => (await import("./service/about.ts")).problemRoutes],
  [[], async () => (await import("./logs/open-session.ts")).describeMessages],
];

/** The native HTTP API. The Durable Streams API adds its routes to this app. */
export function createApp(api: Api): LazyApp {
  const app = new LazyApp({ getPath: pathBelowMount, router: new FaceRouter() });
  const nativeRules = crossOrigin(app, nativeFace);
  const { admit } = new Admission(api.world);
  const shared: MiddlewareHandler<AppEnv> = (c, next) => {
    c.set("admit", admit);
    // The Durable Streams API has CORS rules of its own.
    return isStreamPath(c.req.path) ? next() : nativeRules(c, next);
  };
  app.use(logRequests, finishBody, hideQueryToken, shared, refuseForeignPages, guardSiteLogin);
  for (const [served, load] of routesOfLogs)
    app.load([served.replace("/", "/v1/")], async (routes) => (await load())(routes, api), {
      isForEachCluster: true,
    });
  for (const [served, load] of otherRoutes) app.load(served, async (routes) => (await load())(routes, api));
  app.get("/openapi.json", async (c) => (await import("./service/about.ts")).serveDocument(c, app));
  app.notFound((c) => problemResponse(notFound(app, c), prefixOf(c.env)));
  app.onError((error, c) =>
    problemResponse(error instanceof Problem ? error : internalProblem(error), prefixOf(c.env)),
  );
  return app;
}

/** The path that decides the route: without the part that leads to this app. */
function pathBelowMount(request: Request, options?: { readonly env?: object }): string {
  return (options?.env as Env | undefined)?.mount?.path ?? getPath(request);
}

/** The longest path that gets a hint, characters. No route has a longer path. */
const pathLengthMax = 2_000;

/** The problem for an unknown path, with a similar path as a hint, or for a method that the path does not accept. */
function notFound(app: Hono<AppEnv>, c: Context<AppEnv>): Problem {
  const { path, method } = c.req;
  const prefix = prefixOf(c.env);
  const takes = methodsAt(app, path);
  if (takes.length > 0 && !takes.includes(method)) {
    const allow = takes.join(", ");
    return new Problem("method-not-allowed", `${prefix}${path} takes ${allow}.`, {
      headers: { Allow: allow },
    });
  }
  const nearby = candidates(path).find((other) => other !== path && methodsAt(app, other).length > 0);
  const hint =
    nearby === undefined ? `GET ${prefix}/openapi.json lists all routes.` : `Do you mean ${prefix}${nearby}?`;
  return new Problem("route-not-found", `There is no ${prefix}${path}. ${hint}`);
}

/** Paths that the client may have meant, the most likely first. */
function candidates(path: string): readonly string[] {
  if (path.length > pathLengthMax) return [];
  const bare = path.replace(/\/{2,}/g, "/").replace(/(.)\/$/, "$1");
  const versioned = bare.replace(/^(\/v1)?(?=\/)/i, "/v1");
  return [bare, bare.toLowerCase(), versioned, escaped(bare), escaped(versioned)];
}

/** A slash in a log's name is written %2F. */
function escaped(path: string): string {
  const parts = /^(.*\/logs\/)(.+?)(\/(?:records|trim|close|fence|consumers(?:\/[^/]*)?))?$/.exec(path);
  if (parts === null) return path;
  const [, before = "", name = "", after = ""] = parts;
  return `${before}${name.replaceAll("/", "%2F")}${after}`;
}
