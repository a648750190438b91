// Turns the route tables into an app. All of it happens while the isolate starts (decision 71).

import type { OpenAPIRegistry, RouteConfig } from "@asteasolutions/zod-to-openapi";
import { type Handler, Hono } from "hono";
import type { Api } from "../../routing/context.ts";
import type { AppEnv } from "./request-context.ts";

/** Creates the definition of a route or a schema for the OpenAPI document. */
export type OpenApiPart = () => OpenAPIRegistry["definitions"][number];

/** What a module adds to the app: handlers, and their descriptions for the document. */
export class Routes {
  readonly descriptions: OpenApiPart[] = [];
  readonly #handlers = new Map<string, Handler<AppEnv>>();

  /** `path` is written as in the document: `/v1/logs/{log}`. */
  on(method: string, path: string, handler: Handler<AppEnv>): void {
    this.#handlers.set(`${method} ${path}`, handler);
  }

  at(method: string, path: string): Handler<AppEnv> {
    const handler = this.#handlers.get(`${method} ${path}`);
    if (handler === undefined) throw new Error(`no module serves ${method} ${path}`);
    const head = method === "get" ? this.#handlers.get(`head ${path}`) : undefined;
    return head === undefined ? handler : (c, next) => (c.req.method === "HEAD" ? head : handler)(c, next);
  }
}

/** An app that can describe itself. */
export class ApiApp extends Hono<AppEnv> {
  /** The parts of the OpenAPI document, in the order of the routes. */
  readonly descriptions: OpenApiPart[] = [];
}

type Method = RouteConfig["method"];

/** Adds the routes of one module to an app. */
export type RouteModule = (app: ApiApp, api: Api) => void;

/** Each route has the name under which its module exports it, which is also its `operationId`. */
export function moduleRoutes<Name extends string>(
  module: Record<NoInfer<Name>, Route>,
  tag: string,
  endpoints: Record<Name, `${Method} /${string}`>,
): RouteModule {
  const all = (Object.keys(endpoints) as Name[]).map((operationId) => {
    const [method, path] = endpoints[operationId].split(" ") as [Method, string];
    return { method, path, operationId, tags: [tag] };
  });
  // Hono passes a HEAD to the route of GET, and `crossOrigin` answers OPTIONS.
  const served = all.filter(({ method }) => method !== "head" && method !== "options");
  return (app, api) => {
    const routes = new Routes();
    for (const endpoint of all) module[endpoint.operationId](routes, api, endpoint);
    for (const { method, path } of served) app.on(method, routingPath(path), routes.at(method, path));
    app.descriptions.push(...routes.descriptions);
  };
}

/** Like `moduleRoutes`, for routes that are made from a part of the layer: see `LayerApi`. */
export function layerModuleRoutes<Part, Name extends string>(
  part: Part,
  module: Record<NoInfer<Name>, (part: Part) => Route>,
  tag: string,
  endpoints: Record<Name, `${Method} /${string}`>,
): RouteModule {
  const routes = {} as Record<Name, Route>;
  for (const name in endpoints) routes[name] = module[name](part);
  return moduleRoutes(routes, tag, endpoints);
}

/**
 * A path of the OpenAPI document, converted to the router's syntax: `{name}` is one segment, `{path}` the
 * rest.
 */
function routingPath(path: string): string {
  return path.replaceAll(/\{(\w+)\}/g, (_, name) => (name === "path" ? ":path{.+}" : `:${name}`));
}

const streamPath = /^\/v1\/stream(?:\/|$)/;

/** Whether a path belongs to the Durable Streams API. */
export function isStreamPath(path: string): boolean {
  return streamPath.test(path);
}

/**
 * A route of either API. It adds itself to the app, with the method and path that its table gives it: see
 * `moduleRoutes`.
 */
export type Route = (
  routes: Routes,
  api: Api,
  endpoint: Pick<RouteConfig, "method" | "path" | "operationId" | "tags">,
) => void;
