import type { Context, Handler, MiddlewareHandler, Next } from "hono";
import { hasQueryToken } from "../http/auth/credential.ts";
import { dropRestOf } from "../http/body.ts";
import { isLoopback } from "../http/browsers/origins.ts";
import { type AppEnv, isOpen } from "../http/env.ts";

/** What the app gives to the middleware of the general way too. */
interface Shared {
  readonly admit: NonNullable<AppEnv["Variables"]["admit"]>;
  readonly onError: (error: unknown, c: Context<AppEnv>) => Response;
}

/**
 * A hot route comes before all middleware, because each one costs time even if it does nothing. It takes a common request straight
 * to `handler`, the same that ends the general way. So the checks of tokens, shares and input are the same. Any other request goes
 * on to the middleware. A new middleware must be considered here: `test/api/hot-route.test.ts` compares the two ways.
 */
export function hotRoute(handler: Handler<AppEnv>, { admit, onError }: Shared): MiddlewareHandler<AppEnv> {
  const serve = async (c: Context<AppEnv>, next: Next): Promise<Response> => {
    c.set("admit", admit);
    const response: Response = await handler(c, next).catch((error: unknown) => onError(error, c));
    await dropRestOf(c.req.raw);
    const { headers } = response;
    if (!headers.has("Cache-Control")) headers.set("Cache-Control", "no-store");
    if (isOpen(c.env)) headers.set("Content-Security-Policy", "sandbox");
    return response;
  };
  return (c, next) => (isCommon(c) ? serve(c, next) : next());
}

/** Whether the middleware would do no more for a request than the hot route does. */
function isCommon(c: Context<AppEnv>): boolean {
  const { env, req } = c;
  const { LOG_REQUESTS = "0", CORS_ORIGINS = "", mount } = env;
  if (LOG_REQUESTS !== "0" || CORS_ORIGINS !== "" || mount?.authorize !== undefined) return false;
  if (req.header("Upgrade") !== undefined || hasQueryToken(c)) return false;
  return !isOpen(env) || (req.header("Origin") === undefined && isLoopback(req.url));
}
