import { clusterName } from "../../../protocol/http/parameters.ts";
import { ProblemError } from "../../../protocol/http/problem.ts";
import * as z from "../../../protocol/http/zod.ts";
import { requireAllNodes } from "../../../routing/bootstrap.ts";
import { remainingMs } from "../../../routing/context.ts";
import * as purging from "../../../routing/purge.ts";
import { shardInRegions } from "../../../routing/shard.ts";
import { jsonResponseDoc, route } from "../../http/api-route.ts";

const purgeInput = z
  .strictObject({ name: clusterName })
  .meta({ ...z.openApiName("PurgeInput"), example: { name: "before-the-restore" } });

export const purgeOutput = z
  .object({
    shards: z.array(z.string()).describe("The ids of the shards that had nodes."),
    nodes: z.int().describe("How many nodes were erased."),
    segments: z.int().describe("How many objects were deleted from the archive."),
  })
  .meta({
    ...z.openApiName("Purged"),
    description: "What this request has erased.",
    example: { shards: ["0", "8"], nodes: 6, segments: 120 },
  });

/** `POST /v1/cluster/purge`. */
export const purgeCluster = route({
  summary: "Erase an earlier cluster",
  description:
    "Permanently erases the Durable Objects and the archive of a cluster that `TIMBERLINE_CLUSTER` " +
    "used to name. Backups are kept. This works without a leader. If the request fails, send it " +
    "again. Do not reuse the name.",
  allows: "admin",
  problems: ["conflict", "cluster-incomplete"],
  body: purgeInput,
  responses: { 200: jsonResponseDoc("The cluster is completely erased.", purgeOutput) },
  async handle({ c, body: { name }, context }) {
    const ctx = await context();
    if (name === ctx.shard.name)
      throw new ProblemError(
        "conflict",
        `${name} is the cluster that this Worker serves. Change TIMBERLINE_CLUSTER and deploy first.`,
      );
    const purged = purging.eraseCluster(ctx.scope, shardInRegions(name, ctx.shard.regions));
    return c.json(
      await requireAllNodes(remainingMs(ctx), purged, `Not all of ${name} is erased yet. Purge it again.`),
    );
  },
});
