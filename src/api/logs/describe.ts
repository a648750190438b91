import type { Routes } from "../../http/lazy-app.ts";
import { errorResponses } from "../../http/openapi.ts";
import { consistencyQuery, logParams } from "../../http/parameters.ts";
import { describe, type Operation, serve } from "../../http/route.ts";
import type { Scope } from "../../http/scope.ts";
import * as z from "../../http/zod.ts";
import { type Api, describeLog, visit } from "../../routing/visit.ts";
import { logOf, logOutput } from "./output.ts";

const headers = {
  ETag: {
    description: "The tail token, for `If-Match` of an append.",
    schema: { type: "string" as const },
  },
  "Timberline-Tail": { description: "The next sequence number.", schema: { type: "integer" as const } },
  "Timberline-Index": {
    description: "The committed index as of which this is true.",
    schema: { type: "integer" as const },
  },
};

/** `GET` and `HEAD` of `…/logs/{log}`. */
export function describeRoute(routes: Routes, api: Api, scope: Scope): void {
  const shared = {
    path: `${scope.base}/logs/{log}`,
    tags: ["logs"],
    allows: "read",
    problems: ["log-not-found", "log-gone"],
    params: logParams(scope),
    query: z.strictObject(consistencyQuery),
  } as const satisfies Partial<Operation>;
  const get = {
    ...shared,
    method: "get",
    operationId: `describeLog${scope.suffix}`,
    summary: "Describe a log",
    responses: {
      200: { description: "The log.", headers, content: { "application/json": { schema: logOutput } } },
      ...errorResponses,
    },
  } as const;
  describe(routes, {
    ...shared,
    method: "head",
    operationId: `headLog${scope.suffix}`,
    summary: "A log's tail, in headers",
    responses: { 200: { description: "The log.", headers }, ...errorResponses },
  });
  serve(routes, get, async (c, { params, query }) => {
    const at = await visit(c, api, query.timeout_ms);
    const { log, index } = await describeLog(at, params.log, query, false);
    return c.json(logOf(log), 200, {
      "Cache-Control": "no-store",
      ETag: `"${log.tail}"`,
      "Timberline-Tail": String(log.tail),
      "Timberline-Index": String(index),
    });
  });
}
