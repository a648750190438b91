import type { MiddlewareHandler } from "hono";
import { getPath } from "hono/utils/url";
import { hideQueryToken } from "../http/auth/credential.ts";
import { finishBody } from "../http/body.ts";
import { crossOrigin, nativeFace } from "../http/browsers/cross-origin.ts";
import { guardSiteLogin, refuseForeignPages } from "../http/browsers/origins.ts";
import { type AppEnv, type Env, prefixOf } from "../http/env.ts";
import { FaceRouter, LazyApp, type Routes } from "../http/lazy-app.ts";
import { internalProblem, Problem, problemResponse } from "../http/problem.ts";
import { logRequests } from "../http/request-log.ts";
import { isStreamPath, type Scope, scopes } from "../http/scope.ts";
import { Admission } from "../routing/admission.ts";
import type { Api } from "../routing/visit.ts";
import { notFound } from "./service/not-found.ts";

/** Adds the routes of a module. */
type Add = (routes: Routes, api: Api) => void;
type AddToScope = (routes: Routes, api: Api, scope: Scope) => void;

/** Each module with the routes that it serves below each scope, in the order of the document. */
const routesOfLogs: readonly (readonly [string, () => Promise<AddToScope>])[] = [
  ["put /logs/{log}", async () => (await import("./logs/create.ts")).createRoute],
  ["get /logs/{log}", async () => (await import("./logs/describe.ts")).describeRoute],
  ["get /logs", async () => (await import("./logs/list.ts")).listRoute],
  ["post /logs/{log}/fence", async () => (await import("./logs/fence.ts")).fenceRoute],
  ["post /logs/{log}/trim", async () => (await import("./logs/trim.ts")).trimRoute],
  ["post /logs/{log}/close", async () => (await import("./logs/close.ts")).closeRoute],
  ["delete /logs/{log}", async () => (await import("./logs/delete.ts")).deleteRoute],
  ["post /logs/{log}/records", async () => (await import("./logs/append.ts")).appendRoute],
  ["get /logs/{log}/records", async () => (await import("./logs/read.ts")).readRoute],
  ["get /logs/{log}/export", async () => (await import("./logs/export.ts")).exportRoute],
  ["get /sessions", async () => (await import("./logs/open-session.ts")).openSessionRoute],
  ["put /logs/{log}/consumers/{consumer}", async () => (await import("./consumers/put.ts")).putConsumerRoute],
  ["get /logs/{log}/consumers/{consumer}", async () => (await import("./consumers/get.ts")).getConsumerRoute],
  ["get /logs/{log}/consumers", async () => (await import("./consumers/list.ts")).listConsumersRoute],
  [
    "delete /logs/{log}/consumers/{consumer}",
    async () => (await import("./consumers/delete.ts")).deleteConsumerRoute,
  ],
];

const cluster = "/v1/clusters/{cluster}";

const otherRoutes: readonly (readonly [readonly string[], () => Promise<Add>])[] = [
  [[`put ${cluster}`], async () => (await import("./clusters/bootstrap.ts")).bootstrapRoute],
  [[`delete ${cluster}`], async () => (await import("./clusters/deletion.ts")).deleteClusterRoute],
  [[`post ${cluster}/undelete`], async () => (await import("./clusters/deletion.ts")).undeleteClusterRoute],
  [[`get ${cluster}`], async () => (await import("./clusters/show-status.ts")).statusRoute],
  [["get /v1/clusters"], async () => (await import("./clusters/list.ts")).listClustersRoute],
  [[`post ${cluster}/leader`], async () => (await import("./clusters/leadership.ts")).transferRoute],
  [
    [`post ${cluster}/members`, `delete ${cluster}/members/{id}`],
    async () => (await import("./clusters/members.ts")).membersRoutes,
  ],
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
  [["get /page/{file}"], async () => (await import("./service/page-files.ts")).pageFilesRoute],
  [["get /healthz", "get /readyz"], async () => (await import("./service/health.ts")).healthRoutes],
  [
    ["get /metrics", `get ${cluster}/metrics`],
    async () => (await import("./service/metrics.ts")).metricsRoutes,
  ],
  [["post /v1/local/nodes/{id}/abort"], async () => (await import("./clusters/local.ts")).abortRoute],
  [
    ["get /problems", "get /problems/{name}"],
    async () => (await import("./service/problem-docs.ts")).problemRoutes,
  ],
  [[], async () => (await import("./logs/session-docs.ts")).describeMessages],
];

/** The native HTTP API. Other faces add their routes to it. */
export function createApp(api: Api): LazyApp {
  const app = new LazyApp({ getPath: pathBelowMount, router: new FaceRouter() });
  const nativeRules = crossOrigin(app, nativeFace);
  const { admit } = new Admission(api.world);
  const shared: MiddlewareHandler<AppEnv> = (c, next) => {
    c.set("admit", admit);
    // The Durable Streams face has rules of its own.
    return isStreamPath(c.req.path) ? next() : nativeRules(c, next);
  };
  app.use(logRequests, finishBody, hideQueryToken, shared, refuseForeignPages, guardSiteLogin);
  for (const scope of scopes)
    for (const [served, load] of routesOfLogs)
      app.load([served.replace("/", `${scope.base}/`)], async (routes) => (await load())(routes, api, scope));
  for (const [served, load] of otherRoutes) app.load(served, async (routes) => (await load())(routes, api));
  app.get("/openapi.json", async (c) => (await import("./service/document.ts")).serveDocument(c, app));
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
