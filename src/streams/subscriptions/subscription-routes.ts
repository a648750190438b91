import type { Context } from "hono";
import { assertConfigured } from "../../http/auth/auth.ts";
import type { AppEnv } from "../../http/env.ts";
import type { Routes } from "../../http/lazy-app.ts";
import type { Api } from "../../routing/visit.ts";
import { authorizeTargets, KnownKeys, operate, serveControl } from "./control-request.ts";
import { controlRoutes } from "./control-routes.ts";
import { keysRoute, revokeKeysRoute } from "./docs.ts";
import { workerRoutes } from "./worker-routes.ts";

/** The reserved control routes of Durable Streams (§6, §7), below `__ds` at a stream root. */
export function subscriptionRoutes(routes: Routes, api: Api): void {
  const known = new KnownKeys(api);
  serveControl(routes, keysRoute, (c) => jwks(c, known));
  serveControl(routes, revokeKeysRoute, async (c) => {
    // The keys sign for all subscriptions of the cluster.
    await authorizeTargets(c, "admin", [""]);
    const response = await operate(c, api, { kind: "revoke-keys" });
    known.forget(c);
    return response;
  });
  controlRoutes(routes, api, known);
  workerRoutes(routes, api, known);
}

/**
 * The public keys of webhook signatures (§6.5). They are open to all, because every webhook needs them. An empty set must not
 * be cached, because the first webhook may be called at any moment.
 */
async function jwks(c: Context<AppEnv>, known: KnownKeys): Promise<Response> {
  assertConfigured(c.env);
  const { published: keys } = await known.of(c);
  const cacheControl = keys.length === 0 ? "no-store" : "public, max-age=300";
  const headers = { "Content-Type": "application/jwk-set+json", "Cache-Control": cacheControl };
  return c.body(JSON.stringify({ keys }), 200, headers);
}
