import type { Api } from "../../routing/context.ts";
import type { Route } from "./api-route.ts";
import type { LazyApp, Routes } from "./lazy-app.ts";

type Method = Parameters<Route>[2]["method"];

/**
 * Adds routes to an app, which imports their module at the first request. Each route has the name under which the module exports
 * it, which is its `operationId`.
 */
export function routesIn<Name extends string>(
  load: () => Promise<Record<NoInfer<Name>, Route>>,
  tag: string,
  endpoints: Record<Name, `${Method} /${string}`>,
): (app: LazyApp, api: Api) => void {
  const all = Object.values<string>(endpoints);
  // Hono passes a HEAD to the route of GET, and `crossOrigin` answers OPTIONS.
  const served = all.filter((endpoint) => !/^(head|options) /.test(endpoint));
  return (app, api) => {
    const add = async (routes: Routes): Promise<void> => {
      const module = await load();
      for (const name in endpoints) {
        const [method, path] = endpoints[name].split(" ") as [Method, string];
        module[name](routes, api, { method, path, operationId: name, tags: [tag] });
      }
    };
    app.load(served, add);
  };
}
