import { groupId } from "../../http/parameters.ts";
import { Problem } from "../../http/problem.ts";
import * as z from "../../http/zod.ts";
import { firstSlotOf, groupIdAt, groupsMax } from "../../log/slot.ts";
import { json, queryWith, route } from "../../routing/api-route.ts";
import { inGroup, type Visit } from "../../routing/visit.ts";
import type { SplitRefusal, SplitRequest } from "../../transport/protocol.ts";

export const splitOutput = z
  .object({ into: z.string().describe("The id of the new group.") })
  .openapi("Split", { example: { into: "8" } });

/** `POST …/clusters/{cluster}/groups/{group}/splits` (decision 25). */
export const splitGroup = route({
  summary: "Split a group",
  description:
    "Moves half of the group's logs to a new group, with a leader of its own. Requests go on meanwhile. A cluster with one group has only the group `0`. Groups never join again.",
  allows: "admin",
  problems: ["group-not-found", "split-refused"],
  params: z.object({ group: groupId }),
  responses: {
    202: json("The split is planned. It goes on by itself, and shows in the status.", splitOutput),
  },
  handle: async ({ c, params, visit }) =>
    c.json(await send(await inGroup(await visit(), params.group), {}), 202),
});

/** `DELETE …/clusters/{cluster}/groups/{group}/splits/{into}`. */
export const cancelSplit = route({
  summary: "Cancel a split",
  description: "Only while the new group copies, or while the split is in doubt after a forced recovery.",
  allows: "admin",
  problems: ["group-not-found", "split-refused"],
  params: z.object({ group: groupId, into: groupId }),
  query: queryWith({
    accept_data_loss: z
      .enum(["true", "false"])
      .default("false")
      .describe("Needed for a split in doubt. Whatever the new group has acknowledged is lost for good."),
  }),
  responses: { 204: { description: "It is cancelled." } },
  async handle({ c, params, query, visit }) {
    const cancel = { at: firstSlotOf(`~${params.into}`), acceptsLoss: query.accept_data_loss === "true" };
    await send(await inGroup(await visit(), params.group), { cancel });
    return c.body(null, 204);
  },
});

const refusals: Readonly<Record<SplitRefusal, string>> = {
  "split-under-way": "The group's last split is not complete yet.",
  "too-many-groups": `The group is as small as a group can be: a cluster has at most ${groupsMax} equal ones.`,
  "change-under-way": "The members of the group are changing.",
  "members-silent":
    "A member of the group does not answer, and a split needs all. Replace that member first.",
  "no-such-split": "The group has no such split that can still be cancelled.",
  "in-doubt": "The new group may have acknowledged records. To give them up, add `accept_data_loss=true`.",
};

/** Throws the problem `split-refused`, and those of `Router.toLeader`. */
async function send(
  { api, call, cluster }: Visit,
  asked: Omit<SplitRequest, "kind">,
): Promise<z.infer<typeof splitOutput>> {
  const request: SplitRequest = { kind: "split", ...asked };
  const answer = await api.router.toLeader(call, cluster, request);
  if (answer.kind === "split") return { into: groupIdAt(answer.at) };
  throw new Problem("split-refused", refusals[answer.reason]);
}
