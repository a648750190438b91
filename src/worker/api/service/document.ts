import { OpenAPIRegistry, OpenApiGeneratorV31 } from "@asteasolutions/zod-to-openapi";
import type { Context } from "hono";
import { constantBody } from "../../../protocol/http/constant-body.ts";
import { basePathOf } from "../../../protocol/platform/env.ts";
import type { ApiApp, OpenApiPart } from "../../http/api-app.ts";
import type { AppEnv } from "../../http/request-context.ts";
import { VERSION } from "./version.ts";

// The levels of "What is stable" in docs/explanation/guarantees.md.
const STABLE = "These routes are stable.";
const MAY_CHANGE = "These routes may change before 1.0.";

const documentConfig = {
  openapi: "3.1.0",
  info: {
    title: "Timberline",
    version: VERSION,
    description: "A replicated log on the edge.",
    license: { name: "MIT", url: "https://spdx.org/licenses/MIT.html" },
  },
  security: [{ bearer: [] }],
  tags: [
    { name: "logs", description: `${STABLE} Only snapshots and forks may change.` },
    { name: "records", description: `${STABLE} Only \`/ingest\` and sessions may change.` },
    { name: "consumers", description: `${STABLE} Only leases may change.` },
    { name: "streams", description: STABLE },
    { name: "handlers", description: MAY_CHANGE },
    { name: "cluster", description: `${MAY_CHANGE} Automatic splits are experimental.` },
  ],
};

/**
 * Caches each app's document, which is slow to generate. The opening brace is left off, so that `servers` can
 * be prepended for each request.
 */
const documents = new WeakMap<ApiApp, string>();

/** `GET /openapi.json`, made from the schemas that validate the requests. */
export function serveDocument(c: Context<AppEnv>, app: ApiApp): Response {
  const document = documents.get(app) ?? documentOf(app.descriptions).slice(1);
  documents.set(app, document);
  const servers = JSON.stringify([{ url: basePathOf(c.env) || "/" }]);
  return c.body(constantBody(document, `{"servers":${servers},`), 200, {
    "Content-Type": "application/json",
  });
}

function documentOf(descriptions: readonly OpenApiPart[]): string {
  const registry = new OpenAPIRegistry();
  registry.registerComponent("securitySchemes", "bearer", {
    type: "http",
    scheme: "bearer",
    description:
      "The admin token, or a JWT with the claims `actions` and `prefix`, signed with your secret " +
      "(HS256) or by your identity provider (RS256, ES256, EdDSA).",
  });
  const definitions = [...registry.definitions, ...descriptions.map((describe) => describe())];
  return JSON.stringify(new OpenApiGeneratorV31(definitions).generateDocument(documentConfig));
}
