import type { Routes } from "../../http/lazy-app.ts";
import { errorResponses } from "../../http/openapi.ts";
import { deadlineQuery } from "../../http/parameters.ts";
import { serve } from "../../http/route.ts";
import * as z from "../../http/zod.ts";
import type { Api } from "../../routing/visit.ts";
import { callOf } from "../../routing/world.ts";
import { listedOutput, listedOutputOf, outputOf } from "./output.ts";

const clustersOutput = z
  .object({ clusters: z.array(listedOutput) })
  .openapi("Clusters", { example: { clusters: [{ name: "main", regions: ["wnam", "enam", "weur"] }] } });

/** `GET /v1/clusters`. */
export function listClustersRoute(routes: Routes, api: Api): void {
  const operation = {
    method: "get" as const,
    path: "/v1/clusters",
    operationId: "listClusters",
    summary: "List clusters",
    tags: ["clusters"],
    allows: "admin" as const,
    query: z.strictObject({
      ...deadlineQuery,
      deleted: z
        .enum(["true", "false"])
        .default("false")
        .openapi({ description: "`true`: only the deleted clusters that can still be taken back." }),
    }),
    responses: {
      200: { description: "The clusters.", content: { "application/json": { schema: clustersOutput } } },
      ...errorResponses,
    },
  };
  serve(routes, operation, async (c, { query }) => {
    const call = callOf(c, api.world, query.timeout_ms);
    if (query.deleted === "false") return c.json({ clusters: (await api.directory.all(call)).map(outputOf) });
    const listed = await api.directory.listed(call);
    const left = listed.filter(({ eraseAt, isErased }) => eraseAt !== null && !isErased);
    return c.json({ clusters: left.map(listedOutputOf) });
  });
}
