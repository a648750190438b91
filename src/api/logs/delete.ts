import type { Routes } from "../../http/lazy-app.ts";
import { errorResponses } from "../../http/openapi.ts";
import { deadlineQuery, logParams } from "../../http/parameters.ts";
import { serve } from "../../http/route.ts";
import type { Scope } from "../../http/scope.ts";
import * as z from "../../http/zod.ts";
import { type Api, carryOut, visit } from "../../routing/visit.ts";

/** `DELETE …/logs/{log}`. */
export function deleteRoute(routes: Routes, api: Api, scope: Scope): void {
  serve(
    routes,
    {
      method: "delete",
      path: `${scope.base}/logs/{log}`,
      operationId: `deleteLog${scope.suffix}`,
      summary: "Delete a log and its records",
      tags: ["logs"],
      allows: "admin",
      problems: ["log-not-found", "log-gone"],
      params: logParams(scope),
      query: z.strictObject(deadlineQuery),
      responses: { 204: { description: "It is deleted." }, ...errorResponses },
    },
    async (c, { params, query }) => {
      await carryOut(await visit(c, api, query.timeout_ms), { kind: "delete", name: params.log });
      return c.body(null, 204);
    },
  );
}
