import { WorkerEntrypoint } from "cloudflare:workers";
import type { Env } from "../protocol/platform/env.ts";
import { serveOwnRequest } from "./own-client.ts";
import { wholeApp } from "./timberline.ts";

/**
 * Gives your other Workers access to the logs through a service binding. They need no token, and have all
 * permissions.
 */
export class TimberlineService extends WorkerEntrypoint<Env> {
  /** Serves the whole API. Pass the binding's `fetch` to this package's client. */
  override fetch(request: Request): Response | Promise<Response> {
    return serveOwnRequest(request, this.env, wholeApp);
  }
}
