import { Problem } from "../../http/problem.ts";
import { clusterNameFrom, clusterNameIn } from "../../http/scope.ts";
import * as z from "../../http/zod.ts";
import { groupCounts } from "../../log/slot.ts";
import { json, queryWith, route } from "../../routing/api-route.ts";
import { bootstrap, clusterExists } from "../../routing/bootstrap.ts";
import {
  type Cluster,
  clusterOf,
  inIdentity,
  isClusterSize,
  mainCluster,
  mainRegions,
  NODES_MAX,
} from "../../routing/cluster.ts";
import * as deletion from "../../routing/deletion.ts";
import { unlisted } from "../../routing/directory.ts";
import { assertWithin } from "../../routing/jurisdiction.ts";
import { purge } from "../../routing/page-cache.ts";
import { regions } from "../../routing/regions.ts";
import type { Api } from "../../routing/visit.ts";
import { type Call, callOf } from "../../routing/world.ts";

export const clusterOutput = z
  .object({
    name: z.string().describe("The cluster's name."),
    regions: z
      .array(z.string())
      .describe("The regions of its first nodes. Its status shows the present members."),
    groups: z
      .int()
      .optional()
      .describe(
        "Only if it began with several: the number of its first Raft groups. Its status shows the present groups.",
      ),
    erased_at: z
      .int()
      .optional()
      .describe("Only if it is deleted: when its nodes erase all that they hold, ms since the epoch."),
  })
  .openapi("Cluster", { example: { name: "eu", regions: ["weur", "eeur", "enam"] } });

function outputOf(
  { name, regions, groups }: Cluster,
  eraseAt: number | null = null,
): z.infer<typeof clusterOutput> {
  return {
    name,
    regions: [...regions],
    ...inIdentity(groups),
    ...(eraseAt !== null && { erased_at: eraseAt }),
  };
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
    groups: z
      .literal(groupCounts)
      .optional()
      .describe(
        "How many Raft groups share its logs, each with a leader and nodes of its own. By default 1. Groups can split later; this number stays that of the bootstrap.",
      ),
  })
  .openapi("ClusterInput", { example: { regions: ["weur", "eeur", "enam"] } });

/** `PUT /v1/clusters/{cluster}`. */
export const bootstrapCluster = route({
  summary: "Bootstrap a cluster",
  description: "Idempotent: after a failure, the same request continues where it stopped.",
  allows: "admin",
  problems: ["cluster-deleted", "cluster-exists", "cluster-incomplete", "node-lost"],
  body: clusterInput.optional(),
  responses: {
    200: json("It existed already.", clusterOutput),
    201: json("It was bootstrapped.", clusterOutput),
  },
  async handle({ c, api, query, body }) {
    const call = callOf(c, api.world, query.timeout_ms);
    const { cluster, isNew } = await put(api, call, clusterNameIn(c), body ?? {});
    return c.json(outputOf(cluster), isNew ? 201 : 200);
  },
});

/** Sets up the nodes first and the catalogue last, so that a listed cluster can serve. */
async function put(
  { directory, world }: Api,
  call: Call,
  name: string,
  asked: z.infer<typeof clusterInput>,
): Promise<{ readonly cluster: Cluster; readonly isNew: boolean }> {
  assertWithin(call.env, asked.regions ?? [], "The body", "invalid-body");
  const listed = name === clusterNameFrom(call.env) ? null : await directory.find(call, name);
  if (listed !== null && listed.eraseAt !== null)
    throw new Problem(
      "cluster-deleted",
      `The name ${name} belongs to a deleted cluster, and is not used again. Choose another.`,
    );
  const there = name === clusterNameFrom(call.env) ? mainCluster(call.env) : (listed?.cluster ?? null);
  const regions = asked.regions ?? there?.regions ?? mainRegions(call.env);
  const wish = clusterOf(name, regions, asked.groups ?? there?.groups);
  // The variable `GROUPS` may have changed since the bootstrap of `main`, so only its nodes know the number.
  if (there !== null)
    assertSame(name === clusterNameFrom(call.env) ? { ...there, groups: wish.groups } : there, wish);
  const { isNew, groups } = await bootstrap(call.nodes, wish, call.deadline - world.now(), listed !== null);
  const cluster = { ...wish, groups };
  if (asked.groups !== undefined) assertSame(cluster, wish);
  if (there === null) assertSame((await directory.put(call, { ...unlisted, cluster })).cluster, cluster);
  return { cluster, isNew: isNew || there === null };
}

function assertSame(there: Cluster, asked: Cluster): void {
  if (String(there.regions) !== String(asked.regions) || there.groups !== asked.groups)
    throw clusterExists(there.name, there);
}

const clustersOutput = z
  .object({ clusters: z.array(clusterOutput) })
  .openapi("Clusters", { example: { clusters: [{ name: "main", regions: ["wnam", "enam", "weur"] }] } });

/** `GET /v1/clusters`. */
export const listClusters = route({
  summary: "List clusters",
  allows: "admin",
  query: queryWith({
    deleted: z
      .enum(["true", "false"])
      .default("false")
      .describe("`true`: only the deleted clusters that can still be taken back."),
  }),
  responses: { 200: json("The clusters.", clustersOutput) },
  async handle({ c, api, query }) {
    const call = callOf(c, api.world, query.timeout_ms);
    const listed = await api.directory.listed(call);
    const isDeleted = query.deleted === "true";
    const asked = listed.filter(({ eraseAt, isErased }) =>
      isDeleted ? eraseAt !== null && !isErased : eraseAt === null,
    );
    if (isDeleted)
      return c.json({ clusters: asked.map(({ cluster, eraseAt }) => outputOf(cluster, eraseAt)) });
    // The catalogue is in `main`, so a node of `main` has just told the true number of its first groups.
    const clusters = [api.roster.exact(mainCluster(c.env)), ...asked.map(({ cluster }) => cluster)];
    return c.json({ clusters: clusters.map((cluster) => outputOf(cluster)) });
  },
});

/** `DELETE /v1/clusters/{cluster}`. */
export const deleteCluster = route({
  summary: "Delete a cluster",
  description:
    "All its logs and its archive go too. The cluster can be taken back until its nodes erase all that they hold, soon after `erased_at`. Backups stay. Its name is not used again. After a failure, send the same request again.",
  allows: "admin",
  problems: ["cluster-needed", "cluster-incomplete", "overtaken"],
  query: queryWith({
    confirm: z.string().optional().openapi({
      description: "The name of the cluster, again, so that nobody deletes one by accident.",
      example: "eu",
    }),
  }),
  responses: { 200: json("It is deleted.", clusterOutput) },
  async handle({ c, api, query }) {
    const name = clusterNameIn(c);
    if (query.confirm !== name)
      throw new Problem("invalid-request", `To delete the cluster, add ?confirm=${name}`);
    const deleted = await deletion.deleteCluster(api, callOf(c, api.world, query.timeout_ms), name);
    purge(c);
    return c.json(outputOf(deleted.cluster, deleted.eraseAt));
  },
});

/** `POST /v1/clusters/{cluster}/undelete`. */
export const undeleteCluster = route({
  summary: "Take a deleted cluster back",
  description:
    "The cluster comes back with all that it had. That works until its nodes erase it, soon after `erased_at`. After a failure, send the same request again.",
  allows: "admin",
  problems: ["cluster-deleted", "cluster-needed", "cluster-incomplete"],
  responses: { 200: json("It serves again.", clusterOutput) },
  async handle({ c, api, query }) {
    const call = callOf(c, api.world, query.timeout_ms);
    return c.json(outputOf((await deletion.undeleteCluster(api, call, clusterNameIn(c))).cluster));
  },
});
