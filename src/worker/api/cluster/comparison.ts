// The comparison of a shard's replicas (decision 57): its status, and the route that asks for a fast pass.

import { shardQuery } from "../../../protocol/http/parameters.ts";
import * as z from "../../../protocol/http/zod.ts";
import type { ComparisonStatus } from "../../../protocol/transport/status.ts";
import { jsonResponseDoc, queryWithTimeout, route } from "../../http/api-route.ts";
import { contextForShard } from "./cluster-status.ts";

export const comparisonOutput = z
  .object({
    pass: z.int().describe("The number of the running pass over all data."),
    fast: z.boolean().describe("Whether it runs at full speed: after a snapshot, or on request."),
    done_bytes: z.int().describe("How much it has compared."),
    last: z
      .object({
        pass: z.int().describe("Its number."),
        ended_at: z.int().describe("When it ended, in ms since the epoch."),
        missed: z.array(z.int()).describe("The members that were down or behind for a part of it."),
      })
      .nullable()
      .describe("The last pass that has ended, if any."),
  })
  .meta(z.openApiName("Comparison"));

export function toComparisonOutput(status: ComparisonStatus): z.infer<typeof comparisonOutput> {
  const { pass, isFast: fast, bytes, last } = status;
  const ended = last && { pass: last.pass, ended_at: last.endedAt, missed: [...last.missed] };
  return { pass, fast, done_bytes: bytes, last: ended };
}

const begunOutput = z
  .object({ pass: z.int().nullable().describe("The number of the pass, or null if there is only one node.") })
  .meta({ ...z.openApiName("ComparisonBegun"), example: { pass: 2 } });

/** `POST /v1/cluster/comparisons`. */
export const compareReplicas = route({
  summary: "Compare the replicas",
  description:
    "Begins a fast pass over all data of a shard, in place of the running pass. The status shows its " +
    "progress as `comparison`, and a difference as the verdict `replicas-differ`.",
  allows: "admin",
  problems: ["not-found", "unavailable"],
  query: queryWithTimeout(shardQuery),
  responses: { 202: jsonResponseDoc("The pass has begun.", begunOutput) },
  handle: async ({ c, query, context }) => {
    const { api, scope, shard } = await contextForShard(await context(), query.shard);
    const { pass } = await api.router.toLeader(scope, shard, { kind: "compare" });
    return c.json({ pass }, 202);
  },
});
