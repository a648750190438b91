import type { Routes } from "../../http/lazy-app.ts";
import { errorResponses } from "../../http/openapi.ts";
import { consistencyQuery, consumerParams } from "../../http/parameters.ts";
import { serve } from "../../http/route.ts";
import type { Scope } from "../../http/scope.ts";
import * as z from "../../http/zod.ts";
import { type Api, visit } from "../../routing/visit.ts";
import { consumerDocument } from "./documents.ts";
import { consumerAnswer, documentOutput, versionTag } from "./output.ts";

/** `GET …/logs/{log}/consumers/{consumer}`. */
export function getConsumerRoute(routes: Routes, api: Api, scope: Scope): void {
  const operation = {
    method: "get" as const,
    path: `${scope.base}/logs/{log}/consumers/{consumer}`,
    operationId: `getConsumer${scope.suffix}`,
    summary: "A consumer's position and lease",
    tags: ["consumers"],
    allows: "read" as const,
    problems: ["log-not-found", "log-gone", "consumer-not-found"] as const,
    params: consumerParams(scope),
    query: z.strictObject(consistencyQuery),
    responses: { 200: { description: "The consumer.", ...consumerAnswer }, ...errorResponses },
  };
  serve(routes, operation, async (c, { params: { log, consumer }, query }) => {
    const at = await visit(c, api, query.timeout_ms);
    const document = await consumerDocument(at, log, consumer, query);
    return c.json(documentOutput(document), 200, {
      "Cache-Control": "no-store",
      ETag: versionTag(document),
    });
  });
}
