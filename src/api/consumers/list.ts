import type { Routes } from "../../http/lazy-app.ts";
import { errorResponses } from "../../http/openapi.ts";
import {
  consistencyQuery,
  consumerName,
  cursorOf,
  logParams,
  nameIn,
  naturalParameter,
} from "../../http/parameters.ts";
import { serve } from "../../http/route.ts";
import type { Scope } from "../../http/scope.ts";
import * as z from "../../http/zod.ts";
import { CONSUMER_PREFIX, consumerKey } from "../../log/documents.ts";
import { type Api, visit } from "../../routing/visit.ts";
import { consumerDocuments } from "./documents.ts";
import { consumerOutput, documentOutput } from "./output.ts";

const listQuery = z.strictObject({
  ...consistencyQuery,
  limit: naturalParameter(1, 1_000)
    .default(100)
    .openapi({ description: "Consumers, at most.", default: 100 }),
  cursor: z.string().optional().openapi({ description: "The `cursor` of the page before." }),
});

const consumersOutput = z
  .object({
    consumers: z.array(consumerOutput),
    cursor: z.string().nullable().openapi({ description: "Asks for the next page; null on the last one." }),
  })
  .openapi("Consumers", {
    example: {
      consumers: [
        { name: "billing", position: 0, version: 7, lease: { holder: "worker-1", until: 1767225630000 } },
      ],
      cursor: null,
    },
  });

/** `GET …/logs/{log}/consumers`. */
export function listConsumersRoute(routes: Routes, api: Api, scope: Scope): void {
  const operation = {
    method: "get" as const,
    path: `${scope.base}/logs/{log}/consumers`,
    operationId: `listConsumers${scope.suffix}`,
    summary: "A log's consumers",
    tags: ["consumers"],
    allows: "read" as const,
    problems: ["log-not-found", "log-gone"] as const,
    params: logParams(scope),
    query: listQuery,
    responses: {
      200: {
        description: "Consumers, in the order of their names.",
        content: { "application/json": { schema: consumersOutput } },
      },
      ...errorResponses,
    },
  };
  serve(routes, operation, async (c, { params, query: { limit, cursor, ...options } }) => {
    const after = cursor === undefined ? null : consumerKey(nameIn(cursor, consumerName));
    // One more shows whether there are more.
    const asked = { prefix: CONSUMER_PREFIX, after, limit: limit + 1 };
    const at = await visit(c, api, options.timeout_ms);
    const documents = await consumerDocuments(at, params.log, asked, options);
    const consumers = documents.slice(0, limit).map(documentOutput);
    const last = documents.length > limit ? consumers.at(-1) : undefined;
    return c.json({ consumers, cursor: last === undefined ? null : cursorOf(last.name) }, 200);
  });
}
