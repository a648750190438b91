import { OpenAPIRegistry, OpenApiGeneratorV31 } from "@asteasolutions/zod-to-openapi";
import type { Context } from "hono";
import { type AppEnv, prefixOf } from "../../http/env.ts";
import type { Description, LazyApp } from "../../http/lazy-app.ts";
import { version } from "./version.ts";

const documentConfig = {
  openapi: "3.1.0",
  info: {
    title: "Timberline",
    version,
    description: "A replicated log on the edge. Paths without a cluster belong to the cluster `main`.",
    license: { name: "MIT", url: "https://spdx.org/licenses/MIT.html" },
  },
  security: [{ bearer: [] }],
};

/** Each is made once, because it takes long. */
const documents = new WeakMap<LazyApp, string>();

/** `GET /openapi.json`, from the schemas that validate. */
export async function serveDocument(c: Context<AppEnv>, app: LazyApp): Promise<Response> {
  const document = documents.get(app) ?? documentOf(await app.descriptions());
  documents.set(app, document);
  const servers = JSON.stringify([{ url: prefixOf(c.env) || "/" }]);
  return c.body(`{"servers":${servers},${document.slice(1)}`, 200, { "Content-Type": "application/json" });
}

function documentOf(descriptions: readonly Description[]): string {
  const registry = new OpenAPIRegistry();
  registry.registerComponent("securitySchemes", "bearer", {
    type: "http",
    scheme: "bearer",
    description:
      "An admin token; or a JWT of a secret (HS256) or of an identity provider (RS256, ES256, EdDSA) with the claims `actions`, `prefix` and, for other clusters than `main`, `cluster`.",
  });
  for (const describe of descriptions) describe(registry);
  return JSON.stringify(new OpenApiGeneratorV31(registry.definitions).generateDocument(documentConfig));
}
