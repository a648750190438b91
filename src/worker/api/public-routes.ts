import type { Api } from "../../routing/context.ts";
import { type ApiApp, layerModuleRoutes, moduleRoutes } from "../http/api-app.ts";
import type { LayerApi } from "./layer-api.ts";
import * as about from "./service/about.ts";
import { serveDocument } from "./service/document.ts";
import * as probes from "./service/probes.ts";
import * as root from "./service/root.ts";

/** The routes, in the order of the OpenAPI document. */
const modules = (layer: LayerApi) => [
  moduleRoutes(root, "health", { root: "get /" }),
  moduleRoutes(root, "dashboard", { dashboardFile: "get /dashboard/{file}" }),
  moduleRoutes(about, "health", { healthz: "get /healthz" }),
  layerModuleRoutes(layer.status, probes, "health", {
    readyz: "get /readyz",
    alertz: "get /alertz",
  }),
  moduleRoutes(about, "problems", {
    listProblems: "get /problems",
    describeProblem: "get /problems/{name}",
  }),
];

/**
 * Adds the native routes that only callers outside of the Worker use: the dashboard, the probes and the
 * OpenAPI document. They have a file of their own, so that a Worker with only `client` does not contain them.
 */
export function publicRoutes(app: ApiApp, api: Api, layer: LayerApi): void {
  for (const addTo of modules(layer)) addTo(app, api);
  app.get("/openapi.json", (c) => serveDocument(c, app));
}
