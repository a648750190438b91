import { exports, env as ownEnv, waitUntil } from "cloudflare:workers";
import { Timberline } from "../client/timberline.ts";
import { everything } from "../protocol/auth/grant.ts";
import { countOutage } from "../protocol/handlers/outages.ts";
import type { Env } from "../protocol/platform/env.ts";
import { createApp } from "./api/app.ts";
import type { LazyApp } from "./http/lazy-app.ts";
import { api } from "./isolate-api.ts";

/** Only the routes that the client uses. The whole app would bring the dashboard into each bundle. */
const clientApp = createApp(api);

/**
 * A client of the cluster that this Worker contains, for its own code:
 * `client.log("orders").append({ json: order })`. It needs no token, and may do everything.
 */
export const client: Timberline = new Timberline({
  url: "https://timberline",
  fetch: (url, init) => serveOwn(new Request(url, init), ownEnv as unknown as Env),
  onAttempt: countOutage,
});

/** Answers a request, and gives it all permissions. */
export async function serveOwn(request: Request, env: Env, app: LazyApp = clientApp): Promise<Response> {
  const mount = { prefix: "", authorize: async () => everything };
  return app.fetch(request, { ...env, mount }, { exports, waitUntil } as ExecutionContext);
}
