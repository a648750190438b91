import type { Api } from "../../routing/context.ts";
import { type LazyApp, routesIn, routesWith } from "../http/lazy-app.ts";
import type { LayerApi } from "./layer-api.ts";

/** The routes, in the order of the OpenAPI document. */
const modules = (layer: LayerApi) => [
  routesIn(() => import("./service/root.ts"), "health", { root: "get /" }),
  routesIn(() => import("./service/root.ts"), "dashboard", { dashboardFile: "get /dashboard/{file}" }),
  routesIn(() => import("./service/about.ts"), "health", { healthz: "get /healthz" }),
  routesWith(layer.status, () => import("./service/probes.ts"), "health", {
    readyz: "get /readyz",
    alertz: "get /alertz",
  }),
  routesIn(() => import("./service/about.ts"), "problems", {
    listProblems: "get /problems",
    describeProblem: "get /problems/{name}",
  }),
];

/**
 * Adds the native routes that only callers outside of the Worker use: the dashboard, the probes and the
 * OpenAPI document. They have a file of their own, so that a Worker with only `client` does not contain them.
 */
export function publicRoutes(app: LazyApp, api: Api, layer: LayerApi): void {
  for (const addTo of modules(layer)) addTo(app, api);
  app.get("/openapi.json", async (c) => (await import("./service/document.ts")).serveDocument(c, app));
}
