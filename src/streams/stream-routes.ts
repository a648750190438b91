import type { Routes } from "../http/lazy-app.ts";
import type { Scope } from "../http/scope.ts";
import type { Api } from "../routing/visit.ts";
import { append, appendRoute } from "./append.ts";
import { create, createRoute } from "./create.ts";
import { headRoute } from "./head.ts";
import { preflightRoute } from "./preflight.ts";
import { read, readRoute } from "./read.ts";
import { remove, removeRoute } from "./remove.ts";
import { describeRoute, serveRoute } from "./route.ts";

/** The routes of a stream. */
export function streamRoutes(routes: Routes, api: Api, scope: Scope): void {
  serveRoute(routes, scope, readRoute, (c) => read(c, api));
  describeRoute(routes, scope, headRoute);
  serveRoute(routes, scope, createRoute, (c) => create(c, api));
  serveRoute(routes, scope, appendRoute, (c) => append(c, api));
  serveRoute(routes, scope, removeRoute, (c) => remove(c, api));
  describeRoute(routes, scope, preflightRoute);
}
