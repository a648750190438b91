import { firstSlotOf, SHARDS_MAX, shardIdAt } from "../../../log/slot.ts";
import { shardId } from "../../../protocol/http/parameters.ts";
import { ProblemError } from "../../../protocol/http/problem.ts";
import * as z from "../../../protocol/http/zod.ts";
import type { SplitRefusal, SplitRequest } from "../../../protocol/transport/requests.ts";
import { isMember } from "../../../raft/configuration.ts";
import type { RequestContext } from "../../../routing/context.ts";
import type { ShardStatus } from "../../../routing/shard-status.ts";
import { jsonResponseDoc, route } from "../../http/api-route.ts";
import { contextForShard } from "./cluster-status.ts";

export const splitOutput = z
  .object({ into: z.string().describe("The id of the new shard.") })
  .meta({ ...z.openApiName("Split"), example: { into: "8" } });

/** `POST /v1/cluster/shards/{shard}/splits` (decision 25). */
export const splitShard = route({
  summary: "Split a shard",
  description:
    "Moves half of the shard's logs to a new shard, with a leader of its own. The cluster keeps " +
    "serving requests during the split. A cluster with one shard has only the shard `0`. Shards " +
    "can't be merged again.",
  allows: "admin",
  problems: ["not-found", "conflict"],
  params: z.object({ shard: shardId.meta({ example: "0" }) }),
  responses: {
    202: jsonResponseDoc(
      "The split is planned. It runs in the background, and the cluster's status shows its progress.",
      splitOutput,
    ),
  },
  async handle({ c, params, context }) {
    const ctx = await contextForShard(await context(), params.shard);
    return c.json(await send(ctx, {}), 202);
  },
});

/** `DELETE /v1/cluster/shards/{shard}/splits/{into}`. */
export const cancelSplit = route({
  summary: "Cancel a split",
  description: "You can only cancel a split while the new shard is still copying.",
  allows: "admin",
  problems: ["not-found", "conflict"],
  params: z.object({ shard: shardId.meta({ example: "0" }), into: shardId.meta({ example: "8" }) }),
  responses: {
    204: { description: "The split is cancelled, and the shard keeps all its logs." },
  },
  async handle({ c, params, context }) {
    const ctx = await contextForShard(await context(), params.shard);
    await send(ctx, { cancel: firstSlotOf(`~${params.into}`) });
    return c.body(null, 204);
  },
});

const refusals: Readonly<Record<SplitRefusal, string>> = {
  "split-in-progress": "The shard's last split is not complete yet.",
  "too-many-shards": `The shard can't get any smaller: a cluster has at most ${SHARDS_MAX} equal shards.`,
  "change-in-progress": "The members of the shard are changing.",
  "members-silent":
    "A member of the shard does not answer, and a split needs all members. Replace that member first.",
  "no-such-split": "The shard has no such split that can still be cancelled.",
};

/** Throws the problem `conflict`, and those of `Router.toLeader`. */
async function send(
  { api, scope, shard }: RequestContext,
  asked: Omit<SplitRequest, "kind">,
): Promise<z.infer<typeof splitOutput>> {
  const request: SplitRequest = { kind: "split", ...asked };
  const answer = await api.router.toLeader(scope, shard, request);
  if (answer.kind === "split") return { into: shardIdAt(answer.at) };
  throw new ProblemError("conflict", refusals[answer.reason]);
}

/**
 * The fields of a shard's status that describe its splits. A shard that neither splits nor needs to has none
 * of them.
 */
export const growthOutput = z.object({
  split: z
    .object({
      into: z.string().describe("The id of the new shard. That shard shows its own `clearing` too."),
      step: z
        .enum(["copying", "bootstrapping", "clearing"])
        .describe(
          "`copying`: the new nodes copy logs. `bootstrapping`: the logs have moved, and not all new " +
            "nodes have started. `clearing`: the shard deletes its copies of the other shard's logs.",
        ),
      step_ms: z.int().describe("The time since the split's last step."),
      waits_for: z
        .array(z.object({ id: z.int(), region: z.string() }))
        .describe("The nodes of the new shard that the leader waits for."),
    })
    .optional()
    .describe("Present while a split is in progress."),
  overload: z
    .object({
      threshold: z
        .enum(["load", "storage"])
        .describe("`load`: more than 300 writes a second. `storage`: half of the storage is used."),
      reason: z
        .enum(["uneven", "shards-max", "manual"])
        .describe(
          "`uneven`: a split would not help, as with one busy log. `shards-max`: the shard is as " +
            "small as a shard can be. `manual`: a split would help, but automatic splits are off.",
        ),
    })
    .optional()
    .describe(
      "Present if the shard has been over a threshold for minutes, but does not split automatically.",
    ),
});

/** The split status as the leader reports it. Without a leader, any member's report is used. */
export function toGrowthOutput({
  leader,
  statuses,
  configuration,
}: ShardStatus): z.infer<typeof growthOutput> {
  const reporter =
    leader ??
    statuses.find(({ split, identity }) => split && configuration && isMember(configuration, identity.id));
  if (reporter === undefined) return {};
  const { split, overload, clock } = reporter;
  return {
    ...(split && {
      split: {
        into: shardIdAt(split.at),
        step: split.step,
        step_ms: Math.max(0, clock - split.since),
        waits_for: split.waitsFor.map((id) => ({ id, region: split.regions[id - 1] ?? "" })),
      },
    }),
    ...(overload && { overload }),
  };
}
