import { exports, env as ownEnv, waitUntil } from "cloudflare:workers";
import { Timberline } from "../client/timberline.ts";
import { everything } from "../protocol/auth/grant.ts";
import { countOutage } from "../protocol/handlers/outages.ts";
import type { Env } from "../protocol/platform/env.ts";
import { wholeApp } from "./timberline.ts";

/**
 * A client of the cluster that this Worker contains, for its own code: `client.log("orders").append({ json: order })`. It
 * needs no token, and may do everything.
 */
export const client: Timberline = new Timberline({
  url: "https://timberline",
  fetch: (url, init) => serveOwn(new Request(url, init), ownEnv as unknown as Env),
  onAttempt: countOutage,
});

/** Answers a request, and gives it all permissions. */
export async function serveOwn(request: Request, env: Env): Promise<Response> {
  const mount = { prefix: "", authorize: async () => everything };
  return wholeApp.fetch(request, { ...env, mount }, { exports, waitUntil } as ExecutionContext);
}
