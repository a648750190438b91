import { createApp } from "./api/app.ts";
import type { LazyApp } from "./http/lazy-app.ts";
import type { Api } from "./routing/visit.ts";
import { streamRoutes } from "./streams/routes.ts";

/** All faces in one app: its `/openapi.json` tells of all of them. */
export function createWholeApp(api: Api): LazyApp {
  const app = createApp(api);
  streamRoutes(app, api);
  return app;
}
