import type { Routes } from "../../http/lazy-app.ts";
import { errorResponses } from "../../http/openapi.ts";
import { clusterName, deadlineQuery } from "../../http/parameters.ts";
import { Problem } from "../../http/problem.ts";
import { serve } from "../../http/route.ts";
import * as z from "../../http/zod.ts";
import { deleteCluster, undeleteCluster } from "../../routing/deletion.ts";
import type { Api } from "../../routing/visit.ts";
import { callOf } from "../../routing/world.ts";
import { clusterOutput, listedOutput, listedOutputOf, outputOf } from "./output.ts";

const common = { tags: ["clusters"], allows: "admin" as const, params: z.object({ cluster: clusterName }) };

/** `DELETE /v1/clusters/{cluster}`. */
export function deleteClusterRoute(routes: Routes, api: Api): void {
  const operation = {
    ...common,
    method: "delete" as const,
    path: "/v1/clusters/{cluster}",
    operationId: "deleteCluster",
    summary: "Delete a cluster",
    description:
      "With all its logs and its archive. It can be taken back until its nodes erase all that they hold, soon after `erased_at`. Backups stay. Its name is not used again. After a failure, send the same request again.",
    problems: ["cluster-needed", "deletion-not-confirmed", "deletion-incomplete"] as const,
    query: z.strictObject({
      ...deadlineQuery,
      confirm: z.string().optional().openapi({
        description: "The name of the cluster, again, so that nobody deletes one by accident.",
        example: "eu",
      }),
    }),
    responses: {
      200: {
        description: "It is deleted.",
        content: { "application/json": { schema: listedOutput } },
      },
      ...errorResponses,
    },
  };
  serve(routes, operation, async (c, { params: { cluster }, query }) => {
    if (query.confirm !== cluster)
      throw new Problem("deletion-not-confirmed", `To delete the cluster, add ?confirm=${cluster}`);
    return c.json(listedOutputOf(await deleteCluster(api, callOf(c, api.world, query.timeout_ms), cluster)));
  });
}

/** `POST /v1/clusters/{cluster}/undelete`. */
export function undeleteClusterRoute(routes: Routes, api: Api): void {
  const operation = {
    ...common,
    method: "post" as const,
    path: "/v1/clusters/{cluster}/undelete",
    operationId: "undeleteCluster",
    summary: "Take a deleted cluster back",
    description:
      "With all that it had, until its nodes erase it, soon after `erased_at`. After a failure, send the same request again.",
    problems: ["cluster-deleted", "cluster-needed", "deletion-incomplete"] as const,
    query: z.strictObject(deadlineQuery),
    responses: {
      200: { description: "It serves again.", content: { "application/json": { schema: clusterOutput } } },
      ...errorResponses,
    },
  };
  serve(routes, operation, async (c, { params, query }) => {
    const call = callOf(c, api.world, query.timeout_ms);
    return c.json(outputOf((await undeleteCluster(api, call, params.cluster)).cluster));
  });
}
