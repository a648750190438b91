// Loads routes on demand. Every path is registered at startup, but its module, with all its schemas, is only
// imported when it is first needed. The tables import only the most common routes directly (decision 12).

import type { OpenAPIRegistry, RouteConfig } from "@asteasolutions/zod-to-openapi";
import { type Handler, Hono } from "hono";
import type { Result, Router } from "hono/router";
import { RegExpRouter } from "hono/router/reg-exp-router";
import { TrieRouter } from "hono/router/trie-router";
import type { Api } from "../../routing/context.ts";
import type { AppEnv } from "./request-context.ts";

/** Creates the definition of a route or a schema for the OpenAPI document. */
export type OpenApiPart = () => Promise<OpenAPIRegistry["definitions"][number]>;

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

/** Imports a module, and adds its routes. */
type Load = (routes: Routes) => Promise<void>;

/**
 * An app that loads a module when the first request for one of its routes comes, or when somebody asks for
 * the document. So an isolate does not pay for routes that it never serves.
 */
export class LazyApp extends Hono<AppEnv> {
  readonly #modules: (() => Promise<Routes>)[] = [];

  /**
   * Adds a module. `served` has the method and the path of each of its routes, such as `get /v1/logs/{log}`.
   */
  load(served: readonly string[], load: Load): void {
    let loaded: Routes | undefined;
    // Keeps the result, not the promise: if the request that began the loading is cancelled, the promise may
    // never settle.
    const routes = async (): Promise<Routes> => {
      if (loaded !== undefined) return loaded;
      const added = new Routes();
      await load(added);
      loaded ??= added;
      return loaded;
    };
    this.#modules.push(routes);
    for (const route of served) {
      const [method = "", path = ""] = route.split(" ");
      let handler: Handler<AppEnv> | undefined;
      const loadAndServe: Handler<AppEnv> = async (c, next) => {
        handler = (await routes()).at(method, path);
        return handler(c, next);
      };
      this.on(method, routingPath(path), (c, next) => (handler ?? loadAndServe)(c, next));
    }
  }

  /** The descriptions of all routes for the document, in the order of the routes. */
  async descriptions(): Promise<readonly OpenApiPart[]> {
    const all = await Promise.all(this.#modules.map((routes) => routes()));
    return all.flatMap(({ descriptions }) => descriptions);
  }
}

const STREAMS = "/v1/stream";

/** The beginnings of the most common paths. No route may have a parameter in place of one. */
const commonSections = ["/v1/logs/", "/v1/handlers/"];

const sectionOf = (path: string): string =>
  isStreamPath(path) ? STREAMS : (commonSections.find((section) => path.startsWith(section)) ?? "/");

/**
 * Builds a small router for each method and section of the API, when a request first needs it. A router for
 * the whole table would take a new isolate several milliseconds.
 */
export class ApiRouter<T> implements Router<T> {
  readonly name = "ApiRouter";
  readonly #routes: { readonly method: string; readonly path: string; readonly handler: T }[] = [];
  /** By method and section. The runtime only accepts a fixed list of methods. */
  readonly #routers = new Map<string, Router<T>>();

  add(method: string, path: string, handler: T): void {
    this.#routes.push({ method, path, handler });
    this.#routers.clear();
  }

  match(method: string, path: string): Result<T> {
    const section = sectionOf(path);
    return (this.#routers.get(method + section) ?? this.#build(method, section)).match(method, path);
  }

  #build(method: string, section: string): Router<T> {
    // Hono's fast router can't handle the routes of streams, whose names have slashes.
    const router = section === STREAMS ? new TrieRouter<T>() : new RegExpRouter<T>();
    for (const { method: served, path, handler } of this.#routes) {
      if (served !== method && served !== "ALL") continue;
      if (path === "/*" || sectionOf(path) === section) router.add("ALL", path, handler);
    }
    this.#routers.set(method + section, router);
    return router;
  }
}

type Method = RouteConfig["method"];

/** Adds the routes of one module to an app. */
export type RouteModule = (app: LazyApp, api: Api) => void;

/**
 * Adds routes to an app, which imports their module at the first request. Each route has the name under which
 * the module exports it, which is its `operationId`.
 */
export function routesIn<Name extends string>(
  load: () => Promise<Record<NoInfer<Name>, Route>>,
  tag: string,
  endpoints: Record<Name, `${Method} /${string}`>,
): RouteModule {
  const all = Object.values<string>(endpoints);
  // Hono passes a HEAD to the route of GET, and `crossOrigin` answers OPTIONS.
  const served = all.filter((endpoint) => !/^(head|options) /.test(endpoint));
  return (app, api) => {
    const add = async (routes: Routes): Promise<void> => {
      const module = await load();
      for (const name in endpoints) {
        const [method, path] = endpoints[name].split(" ") as [Method, string];
        module[name](routes, api, { method, path, operationId: name, tags: [tag] });
      }
    };
    app.load(served, add);
  };
}

/** Like `routesIn`, for routes that are made from a part of the layer: see `LayerApi`. */
export function routesWith<Part, Name extends string>(
  loadPart: () => Promise<Part>,
  load: () => Promise<Record<NoInfer<Name>, (part: Part) => Route>>,
  tag: string,
  endpoints: Record<Name, `${Method} /${string}`>,
): RouteModule {
  const loadRoutes = async () => {
    const part = await loadPart();
    const module = await load();
    const routes = {} as Record<Name, Route>;
    for (const name in endpoints) routes[name] = module[name](part);
    return routes;
  };
  return routesIn(loadRoutes, tag, endpoints);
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
 * `routesIn`.
 */
export type Route = (
  routes: Routes,
  api: Api,
  endpoint: Pick<RouteConfig, "method" | "path" | "operationId" | "tags">,
) => void;
