import type { Routes } from "../../http/lazy-app.ts";
import { errorResponses } from "../../http/openapi.ts";
import { clusterName, deadlineQuery } from "../../http/parameters.ts";
import { Problem } from "../../http/problem.ts";
import { serve } from "../../http/route.ts";
import { MAIN } from "../../http/scope.ts";
import * as z from "../../http/zod.ts";
import { bootstrap, clusterExists } from "../../routing/bootstrap.ts";
import {
  type Cluster,
  clusterOf,
  isClusterSize,
  mainCluster,
  mainRegions,
  NODES_MAX,
} from "../../routing/cluster.ts";
import { deleteCluster, undeleteCluster } from "../../routing/deletion.ts";
import { unlisted } from "../../routing/directory.ts";
import { regions } from "../../routing/regions.ts";
import type { Api } from "../../routing/visit.ts";
import { type Call, callOf } from "../../routing/world.ts";

export const clusterOutput = z
  .object({
    name: z.string().describe("The cluster's name."),
    regions: z
      .array(z.string())
      .describe("The regions of its first nodes. Its status shows the present members."),
    erased_at: z
      .int()
      .optional()
      .describe("Only if it is deleted: when its nodes erase all that they hold, ms since the epoch."),
  })
  .openapi("Cluster", { example: { name: "eu", regions: ["weur", "eeur", "enam"] } });

function outputOf({ name, regions }: Cluster, eraseAt: number | null = null): z.infer<typeof clusterOutput> {
  return { name, regions: [...regions], ...(eraseAt !== null && { erased_at: eraseAt }) };
}

const clusterInput = z
  .strictObject({
    regions: z
      .array(z.enum(regions))
      .min(1)
      .max(NODES_MAX)
      .refine((list) => isClusterSize(list.length), "must be an odd number of regions")
      .optional()
      .describe(
        "The region of each node: 1, 3, 5 or 7 regions, which may repeat. By default, the regions of `main`. Nodes for `sam`, `afr` and `me` start in other regions.",
      ),
  })
  .openapi("ClusterInput", { example: { regions: ["weur", "eeur", "enam"] } });

const json = { content: { "application/json": { schema: clusterOutput } } };

/** `PUT /v1/clusters/{cluster}`. */
export function bootstrapRoute(routes: Routes, api: Api): void {
  const operation = {
    method: "put" as const,
    path: "/v1/clusters/{cluster}",
    operationId: "bootstrapCluster",
    summary: "Bootstrap a cluster",
    description: "Idempotent: after a failure, the same request continues where it stopped.",
    tags: ["clusters"],
    allows: "admin" as const,
    problems: ["cluster-deleted", "cluster-exists", "cluster-incomplete", "node-lost"] as const,
    params: z.object({ cluster: clusterName }),
    query: z.strictObject(deadlineQuery),
    body: clusterInput.optional(),
    responses: {
      200: { description: "It existed already.", ...json },
      201: { description: "It was bootstrapped.", ...json },
      ...errorResponses,
    },
  };
  serve(routes, operation, async (c, { params, query, body }) => {
    const call = callOf(c, api.world, query.timeout_ms);
    const { cluster, isNew } = await put(api, call, params.cluster, body?.regions ?? null);
    return c.json(outputOf(cluster), isNew ? 201 : 200);
  });
}

/** Sets up the nodes first and the catalogue last, so that a listed cluster can serve. */
async function put(
  { directory, world }: Api,
  call: Call,
  name: string,
  asked: readonly string[] | null,
): Promise<{ readonly cluster: Cluster; readonly isNew: boolean }> {
  const listed = name === MAIN ? null : await directory.find(call, name);
  if (listed !== null && listed.eraseAt !== null)
    throw new Problem(
      "cluster-deleted",
      `The name ${name} belongs to a deleted cluster, and is not used again. Choose another.`,
    );
  const there = name === MAIN ? mainCluster(call.env) : (listed?.cluster ?? null);
  const cluster = clusterOf(name, asked ?? there?.regions ?? mainRegions(call.env));
  if (there !== null) assertSame(there, cluster);
  const isNew = await bootstrap(call.nodes, cluster, call.deadline - world.now());
  if (there === null) {
    const added = await directory.put(call, { ...unlisted, cluster });
    assertSame(added.cluster, cluster);
  }
  return { cluster, isNew: isNew || there === null };
}

function assertSame(there: Cluster, asked: Cluster): void {
  if (String(there.regions) !== String(asked.regions)) throw clusterExists(there.name, there.regions);
}

const clustersOutput = z
  .object({ clusters: z.array(clusterOutput) })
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
        .describe("`true`: only the deleted clusters that can still be taken back."),
    }),
    responses: {
      200: { description: "The clusters.", content: { "application/json": { schema: clustersOutput } } },
      ...errorResponses,
    },
  };
  serve(routes, operation, async (c, { query }) => {
    const call = callOf(c, api.world, query.timeout_ms);
    if (query.deleted === "false")
      return c.json({ clusters: (await api.directory.all(call)).map((cluster) => outputOf(cluster)) });
    const listed = await api.directory.listed(call);
    const left = listed.filter(({ eraseAt, isErased }) => eraseAt !== null && !isErased);
    return c.json({ clusters: left.map(({ cluster, eraseAt }) => outputOf(cluster, eraseAt)) });
  });
}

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
      "All its logs and its archive go too. The cluster can be taken back until its nodes erase all that they hold, soon after `erased_at`. Backups stay. Its name is not used again. After a failure, send the same request again.",
    problems: ["cluster-needed", "cluster-incomplete"] as const,
    query: z.strictObject({
      ...deadlineQuery,
      confirm: z.string().optional().openapi({
        description: "The name of the cluster, again, so that nobody deletes one by accident.",
        example: "eu",
      }),
    }),
    responses: {
      200: { description: "It is deleted.", ...json },
      ...errorResponses,
    },
  };
  serve(routes, operation, async (c, { params: { cluster }, query }) => {
    if (query.confirm !== cluster)
      throw new Problem("invalid-request", `To delete the cluster, add ?confirm=${cluster}`);
    const deleted = await deleteCluster(api, callOf(c, api.world, query.timeout_ms), cluster);
    return c.json(outputOf(deleted.cluster, deleted.eraseAt));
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
      "The cluster comes back with all that it had. That works until its nodes erase it, soon after `erased_at`. After a failure, send the same request again.",
    problems: ["cluster-deleted", "cluster-needed", "cluster-incomplete"] as const,
    query: z.strictObject(deadlineQuery),
    responses: {
      200: { description: "It serves again.", ...json },
      ...errorResponses,
    },
  };
  serve(routes, operation, async (c, { params, query }) => {
    const call = callOf(c, api.world, query.timeout_ms);
    return c.json(outputOf((await undeleteCluster(api, call, params.cluster)).cluster));
  });
}
