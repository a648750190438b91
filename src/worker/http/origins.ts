// Protects against malicious web pages where a request needs no token: on a local cluster, and on a site that
// authenticates by cookie. In both cases, the user's browser would lend its access to any page.

import type { Context } from "hono";
import { allowedOrigins, includesOrigin, isLoopback, isOrigin } from "../../protocol/http/origins.ts";
import { ProblemError } from "../../protocol/http/problem.ts";
import { isAuthDisabled } from "../../protocol/platform/env.ts";
import type { AppEnv } from "./request-context.ts";

/**
 * Protects a cluster that needs no token from foreign web pages. Any page that a developer visits could use
 * the cluster, because a browser sends a simple `POST` or opens a WebSocket without a preflight. Pages of
 * this machine and of `TIMBERLINE_CORS_ORIGINS` are admitted, and so are clients that are not browsers. The
 * host name is checked too: a page can point its own host name at this machine (DNS rebinding), and then has
 * the same origin. A preflight changes nothing, and passes. Throws the problem `forbidden`.
 */
export function refuseForeignPages(c: Context<AppEnv>): void {
  if (!isAuthDisabled(c.env)) return;
  const allowed = allowedOrigins(c.env);
  const { method, url } = c.req;
  const page = c.req.header("Origin");
  if (method !== "OPTIONS") {
    // Other host names can't be allowed one by one: if the project has a custom domain, wrangler puts it into
    // every request.
    if (!isLoopback(url) && allowed !== "*")
      throw refused(`does not serve ${new URL(url).host}. To use that name,`);
    if (page !== undefined && !isLoopback(page) && !includesOrigin(allowed, page))
      throw refused(
        isOrigin(page)
          ? `is for this machine alone. Put ${page} into TIMBERLINE_CORS_ORIGINS, or`
          : `is for this machine alone. Serve the page from http://localhost, or`,
      );
  }
}

function refused(what: string): ProblemError {
  return new ProblemError(
    "forbidden",
    `This cluster needs no token, so it ${what} set TIMBERLINE_ADMIN_TOKEN.`,
  );
}

/**
 * The request for the site's own `authorize`: without cookies if it comes from another origin. A page of
 * another origin can't read the responses, but it could use the cookie to write, or to open a socket.
 */
export function withoutForeignCookie(request: Request): Request {
  const { url, method } = request;
  const own = new URL(url).origin;
  if ((request.headers.get("Origin") ?? own) === own) return request;
  const headers = new Headers(request.headers);
  headers.delete("Cookie");
  return new Request(url, { method, headers });
}

/**
 * Protects a site's own `authorize`, which may recognize a caller by a cookie. A browser adds the cookie to
 * the requests of any page, so pages of other origins are refused, unless they are in
 * `TIMBERLINE_CORS_ORIGINS`. Throws the problems `forbidden` and `misconfigured`.
 */
export function guardSiteLogin(c: Context<AppEnv>): void {
  if (c.env.mount?.authorize === undefined) return;
  // We drop a foreign page's cookies, but a browser also lends it a Basic login or a client certificate.
  if (allowedOrigins(c.env) === "*" && !c.env.mount.isOwn) {
    const detail = "With `authorize`, `origins` and TIMBERLINE_CORS_ORIGINS can't be *. List your origins.";
    throw new ProblemError("misconfigured", detail);
  }
  const own = new URL(c.req.url).origin;
  const origin = c.req.header("Origin") ?? own;
  if (c.req.method !== "OPTIONS" && origin !== own && !includesOrigin(allowedOrigins(c.env), origin)) {
    const detail =
      `The request comes from ${origin}, which is neither this site nor one of ` +
      "its TIMBERLINE_CORS_ORIGINS.";
    throw new ProblemError("forbidden", detail);
  }
}

/** Adds the headers that a response needs if its caller needed no token. */
export function addProtectiveHeaders(c: Context<AppEnv>): void {
  if (c.env.mount?.authorize !== undefined) keepPrivate(c);
  else if (isAuthDisabled(c.env)) sandbox(c);
}

/**
 * Only `authorize` knows who may see a response, so a cache may keep a response only for one caller, and must
 * revalidate it each time. The other headers keep foreign sites from embedding or running the contents of a
 * log.
 */
function keepPrivate(c: Context): void {
  // The response that opens a WebSocket has no content to protect.
  if (c.res.status === 101) return;
  const kept = c.res.headers.get("Cache-Control") ?? "no-store";
  c.header("Cache-Control", kept === "no-store" ? kept : "private, no-cache");
  // `c.header` has already copied the response, so we can set the rest directly.
  c.res.headers.set("Cross-Origin-Resource-Policy", "same-origin");
  sandbox(c);
}

/**
 * Sandboxes a response. Someone may append HTML with a script to a log. If a user opened it, the script would
 * run on this origin, where it could use the API without a token.
 */
function sandbox(c: Context): void {
  const { status, headers } = c.res;
  // `c.header` would copy the response, and turn its body into a stream.
  if (status !== 101 && !headers.has("Content-Security-Policy"))
    headers.set("Content-Security-Policy", "sandbox");
}
