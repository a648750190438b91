// `timberline()`, which mounts the whole API in your own Worker. All mounts share one app. What differs
// between them, such as the path and `authorize`, travels with each request in `env.mount`.

import { Context, Hono } from "hono";
import { routePath } from "hono/route";
import type { Result } from "hono/router";
import { TrieRouter } from "hono/router/trie-router";
import type { RouterRoute } from "hono/types";
import { handlerApi } from "../handlers/api/routes.ts";
import type { Permissions } from "../protocol/auth/grant.ts";
import type { Env } from "../protocol/platform/env.ts";
import type { Region } from "../protocol/platform/regions.ts";
import type { Api } from "../routing/context.ts";
import { setOwnRegions } from "../routing/shard.ts";
import { createApp } from "../worker/api/app.ts";
import { publicRoutes } from "../worker/api/public-routes.ts";
import type { ApiApp } from "../worker/http/api-app.ts";
import { type AppEnv, executionContextOf } from "../worker/http/request-context.ts";
import { streamRoutes } from "../worker/streams/route-table.ts";
import { api } from "./isolate-api.ts";

/** Both HTTP APIs in one app, whose `/openapi.json` describes both. */
export function createWholeApp(api: Api): ApiApp {
  const app = createApp(api, handlerApi);
  publicRoutes(app, api, handlerApi);
  streamRoutes(app, api);
  return app;
}

/** Options in code. Each option overrides its variable. */
export interface ServerOptions<Bindings extends object = Cloudflare.Env> {
  /**
   * The path of the API, such as `/api/log`, if you call `fetch` yourself. Other paths get 404. Leave it out
   * with Hono's `app.route`, which has the path already.
   */
  readonly basePath?: string;
  /**
   * Where the nodes of the cluster live: an odd number of location hints. Like the variable
   * `TIMBERLINE_REGIONS`.
   */
  readonly regions?: readonly Region[];
  /**
   * Web origins whose pages may use the API, or `*` for all if there is no `authorize`. Like the variable
   * `TIMBERLINE_CORS_ORIGINS`. An origin is a scheme, a lowercase host and any non-default port. It can't
   * contain a wildcard.
   *
   * Such a page can send `Authorization`, `Cache-Control`, `Content-Type`, `If-Match`, `If-None-Match`,
   * `Idempotency-Key`, `Last-Event-ID`, `Producer-*`, `Traceparent` and `Tracestate`, but no cookies. It can
   * read `ETag`, `Retry-After`, `Allow`, `WWW-Authenticate` and `Timberline-*`. Durable Streams also accepts
   * `Stream-*`, and exposes `Stream-*`, `Producer-*` and `Location`.
   */
  readonly origins?: readonly string[] | "*";
  /**
   * Decides what the caller may do, for example from your site's session cookie. Return null for an unknown
   * caller, who gets a 401. This function replaces signed tokens. Requests with `TIMBERLINE_ADMIN_TOKEN`
   * still work, and bypass it.
   *
   * It receives the original request, without cookies if that came from another origin. It must not read the
   * body. If it throws, the request has no effect, and the response is a 500.
   */
  readonly authorize?: (request: Request, env: Bindings) => Permissions | null | Promise<Permissions | null>;
}

export const wholeApp = createWholeApp(api);

/**
 * Creates the whole API as a `fetch` handler that serves `basePath`. Call it while the Worker starts.
 * @param options the settings in code; all other settings are variables
 * @throws TypeError if `basePath` is not a plain path that begins with a slash
 * @example
 * const api = timberline({ basePath: "/api/log" });
 * export default { fetch: api.fetch };
 */
export function timberline<Bindings extends object = Cloudflare.Env>(
  options: ServerOptions<Bindings> & { readonly basePath: string },
): {
  fetch(
    request: Request,
    env: Bindings,
    ctx?: Pick<ExecutionContext, "waitUntil">,
  ): Response | Promise<Response>;
};
/**
 * Creates the whole API as an app to mount in Hono 4 or 5. Call it while the Worker starts.
 *
 * The result is untyped. Hono's class has private fields, so `app.route` refuses the type of any other copy
 * of Hono, and this package may have a different one than your Worker.
 *
 * Most of Hono's middleware works in front of it. Skip these for its path, with `except` from `hono/combine`:
 * - `compress()` garbles responses, because the runtime compresses them again.
 * - `appendTrailingSlash()` turns each 404 into a redirect, so a client can't tell that a log is missing.
 * - `csrf()` rejects the command line, which sends no `Origin`. Timberline checks origins itself.
 * - `cors()` hides the headers that the client reads. Use `origins`.
 * - `basicAuth`, `bearerAuth`, `jwt` and `jwk` need a header that a page can't set on a WebSocket. Use
 *   `authorize`.
 * - `timeout` and `bodyLimit` end long polls and large appends, if they are stricter than the API's limits.
 * - `prettyJSON({ force: true })` rounds very large numbers in records.
 * - `secureHeaders({ contentSecurityPolicy })` replaces the policy that keeps HTML in a log from running on
 *   your site.
 * @param options the settings in code; all other settings are variables
 * @example
 * import { Hono } from "hono";
 * export default new Hono().route("/log", timberline());
 */
// biome-ignore lint/suspicious/noExplicitAny: no other type fits every copy of Hono
export function timberline<Bindings extends object = Cloudflare.Env>(options?: ServerOptions<Bindings>): any;
export function timberline({ regions, ...options }: ServerOptions = {}): unknown {
  if (regions !== undefined) setOwnRegions(regions);
  return mountableApp(wholeApp, options);
}

/**
 * The maximum length of the mount path. A node stores it with each socket, where there is
 * little room.
 */
const PREFIX_LENGTH_MAX = 1_000;

/** Wraps an app so that it can be mounted under any path. */
export function mountableApp<Bindings extends object>(
  inner: Pick<Hono<AppEnv>, "fetch">,
  { basePath = "/", origins, authorize }: Omit<ServerOptions<Bindings>, "regions">,
): Hono<{ Bindings: Bindings }> {
  if (!/^\/[^*?#]*$/.test(basePath))
    throw new TypeError(`basePath must be a path such as "/api/log", but is "${basePath}".`);
  const vars = origins && { TIMBERLINE_CORS_ORIGINS: [origins].flat().join(",") };
  // Not the default router: see `createApp`.
  const outer = new Hono<{ Bindings: Bindings }>({ router: new TrieRouter() });
  return outer.all(`${basePath.replace(/\/$/, "")}/*`, async (c) => {
    const { path, raw } = c.req;
    const depth = patternOf(c).split("/").filter(Boolean).length - 1;
    const prefix = path.split("/", depth + 1).join("/");
    if (prefix.length > PREFIX_LENGTH_MAX)
      return c.text("The path at which the API is mounted is too long.", 414, {
        "Cache-Control": "no-store",
      });
    const mount = {
      prefix,
      path: path.slice(prefix.length) || "/",
      ...(authorize && { authorize: async (request: Request) => authorize(request, c.env) }),
    };
    const response = await inner.fetch(raw, { ...(c.env as Env), ...vars, mount }, executionContextOf(c));
    return withEntityTag(raw, response);
  });
}

/**
 * Tags a response for the application's middleware. Without a tag, Hono's `etag()` reads the whole body to
 * compute one, so an event stream would never begin, and a backup would fill the memory. A random tag
 * promises nothing, because it never matches.
 */
function withEntityTag({ method }: Request, response: Response): Response {
  if (method === "GET" && response.status === 200 && !response.headers.has("ETag"))
    response.headers.set("ETag", `W/"${crypto.randomUUID()}"`);
  return response;
}

/**
 * The pattern of the route that matched, such as `/log/*`. The Worker may have a different copy of Hono
 * than this package.
 */
function patternOf(c: Context): string {
  const { req } = c;
  if (c instanceof Context) return routePath(c);
  // Hono 4 has the pattern in the request.
  if (Reflect.has(req, "routePath")) return String(Reflect.get(req, "routePath"));
  // Each copy of Hono 5 keeps the matches under a symbol of its own, which `routePath` of another copy does
  // not know.
  const [key = ""] = Object.getOwnPropertySymbols(Object.getPrototypeOf(req));
  const matches: Result<[unknown, RouterRoute]> | undefined = Reflect.get(req, key);
  const pattern = matches?.[0][req.routeIndex]?.[0][1].path;
  if (pattern === undefined)
    throw new Error("Timberline can't be mounted in this copy of Hono. Run `npm dedupe`.");
  return pattern;
}
