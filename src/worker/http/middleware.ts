import type { Context, Hono, MiddlewareHandler, Next } from "hono";
import { internalProblem, ProblemError, problemResponse } from "../../protocol/http/problem.ts";
import { basePathOf } from "../../protocol/platform/env.ts";
import type { Api } from "../../routing/context.ts";
import { hideQueryToken } from "../auth/credential.ts";
import { accounts, settleAccount, workingSets } from "./account.ts";
import { Admission } from "./admission.ts";
import { isStreamPath } from "./api-app.ts";
import { drainBody, hasUnreadBody } from "./body.ts";
import { crossOrigin, nativeCors } from "./cross-origin.ts";
import { retryStream } from "./event-source.ts";
import { addProtectiveHeaders, guardSiteLogin, refuseForeignPages } from "./origins.ts";
import type { AppEnv } from "./request-context.ts";
import { logRequests } from "./request-log.ts";

/**
 * What happens before and after each route of both APIs. It is one middleware, because Hono creates several
 * promises for each layer, even for one that has nothing to do.
 */
export function commonMiddleware(app: Hono<AppEnv>, api: Api): MiddlewareHandler<AppEnv> {
  const nativeRules = crossOrigin(app, nativeCors);
  const { admit } = new Admission(api);
  const serve = async (c: Context<AppEnv>, next: Next): Promise<void> => {
    const { path, raw } = c.req;
    const route = (): Promise<void> => guarded(c, next);
    c.set("admit", admit);
    try {
      // The Durable Streams API has CORS rules of its own.
      const preflight = await (isStreamPath(path) ? route() : nativeRules(c, route));
      if (preflight) c.res = preflight;
    } catch (error) {
      fail(c, error);
    }
    hideQueryToken(c);
    keepOutOfCaches(c.res);
    if (hasUnreadBody(raw)) await drainBody(raw);
  };
  return (c, next) => logRequests(c, () => serve(c, next));
}

/**
 * Runs the route, unless its origin is refused. A problem becomes the response here, so CORS applies to it.
 */
async function guarded(c: Context<AppEnv>, next: Next): Promise<void> {
  try {
    refuseForeignPages(c);
    guardSiteLogin(c);
    await next();
    workingSets.get(c.req.raw)?.clear();
    if (accounts.has(c.req.raw)) await settleAccount(c);
  } catch (error) {
    fail(c, error);
  }
  addProtectiveHeaders(c);
}

export function onError(error: unknown, c: Context<AppEnv>): Response {
  const problem = error instanceof ProblemError ? error : internalProblem(error);
  return retryStream(c, problem) ?? problemResponse(problem, basePathOf(c.env));
}

/** Does what Hono does when a route throws. */
function fail(c: Context<AppEnv>, error: unknown): void {
  if (error instanceof Error) c.error = error;
  c.res = onError(error, c);
}

/** Defaults to `no-store`. Cloudflare would cache a response without `Cache-Control` for two hours. */
function keepOutOfCaches({ status, headers }: Response): void {
  // No cache keeps the response that opens a WebSocket.
  if (status !== 101 && !headers.has("Cache-Control")) headers.set("Cache-Control", "no-store");
}
