import { readBody } from "../../http/body.ts";
import type { Routes } from "../../http/lazy-app.ts";
import { errorResponses } from "../../http/openapi.ts";
import { clusterName, deadlineQuery } from "../../http/parameters.ts";
import { serve } from "../../http/route.ts";
import * as z from "../../http/zod.ts";
import { isRefused } from "../../log/outcome.ts";
import { failureProblem } from "../../routing/attempts.ts";
import { refusalProblem } from "../../routing/refusal.ts";
import { type Api, visit } from "../../routing/visit.ts";
import { RESTORE_BODY_BYTES_MAX, restoreCommands } from "./restore-input.ts";

/** `POST …/clusters/{cluster}/restore`. */
export function restoreRoute(routes: Routes, api: Api): void {
  serve(
    routes,
    {
      method: "post",
      path: "/v1/clusters/{cluster}/restore",
      operationId: "restoreLogs",
      summary: "Bring back logs",
      description:
        "A few steps of `timberline restore` or `timberline import`, which make them. A log gets its records with their places, times and producers, and takes no others until it is whole. Steps that were done already change nothing, so the same request can be sent again.",
      tags: ["clusters"],
      allows: "admin",
      problems: [
        "log-exists",
        "log-gone",
        "log-not-found",
        "source-not-found",
        "sequence-mismatch",
        "producer-sequence-gap",
        "beyond-tail",
        "trimmed",
        "batch-too-large",
      ],
      params: z.object({ cluster: clusterName }),
      query: z.strictObject(deadlineQuery),
      content: {
        required: true,
        content: {
          "application/vnd.timberline.restore": { schema: { type: "string", format: "binary" } },
        },
      },
      responses: { 204: { description: "All steps are done." }, ...errorResponses },
    },
    async (c, { query }) => {
      const commands = restoreCommands(await readBody(c.req.raw, RESTORE_BODY_BYTES_MAX));
      const { call, cluster } = await visit(c, api, query.timeout_ms);
      if (commands.length === 0) return c.body(null, 204);
      const { answers } = await api.router.commands(call, cluster, commands);
      for (const [at, answer] of answers.entries()) {
        if (answer.kind === "failure") throw failureProblem(answer.reason, cluster.name, answer.limit);
        if (isRefused(answer.outcome)) throw refusalProblem(answer.outcome.refusal, commands[at]?.name ?? "");
      }
      return c.body(null, 204);
    },
  );
}
