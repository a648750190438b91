import { groupId } from "../../http/parameters.ts";
import { Problem } from "../../http/problem.ts";
import * as z from "../../http/zod.ts";
import { firstSlotOf, groupIdAt, groupsMax } from "../../log/slot.ts";
import { isMember } from "../../raft/configuration.ts";
import { json, queryWith, route } from "../../routing/api-route.ts";
import type { Survey } from "../../routing/survey.ts";
import { askGroup, leftMs, newest, type Visit } from "../../routing/visit.ts";
import type { SplitRefusal, SplitRequest } from "../../transport/protocol.ts";
import { takeAliasesBack } from "./lost-aliases.ts";
import { reachGroup, surveyGroup } from "./surveys.ts";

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
  params: z.object({ group: groupId.openapi({ example: "0" }) }),
  responses: {
    202: json("The split is planned. It goes on by itself, and shows in the status.", splitOutput),
  },
  async handle({ c, params, visit }) {
    const at = await reachGroup(await visit(), params.group);
    if (at.cluster.isSplitOff) await finishClearing(at);
    return c.json(await send(at, {}), 202);
  },
});

/** The pause between two looks at a group that is clearing, ms. */
const pollMs = 500;

/**
 * Wakes a group, and waits for its clearing for at most half of the time. A new group clears after the old one, and only
 * while it is awake. Until then it would refuse to split.
 */
async function finishClearing(at: Visit): Promise<void> {
  const early = { ...at, call: { ...at.call, deadline: at.call.deadline - leftMs(at) / 2 } };
  for (;;) {
    await askGroup(at, { kind: "ends", names: [] }, newest);
    if (leftMs(early) <= 0 || (await surveyGroup(early)).leader?.split?.step !== "clearing") return;
    await at.api.world.sleep(pollMs);
  }
}

/** `DELETE …/clusters/{cluster}/groups/{group}/splits/{into}`. */
export const cancelSplit = route({
  summary: "Cancel a split",
  description: "Only while the new group copies, or while the split is in doubt.",
  allows: "admin",
  problems: ["group-not-found", "split-refused"],
  params: z.object({ group: groupId.openapi({ example: "0" }), into: groupId.openapi({ example: "8" }) }),
  query: queryWith({
    accept_data_loss: z
      .enum(["true", "false"])
      .default("false")
      .describe("Needed for a split in doubt. Whatever the new group has acknowledged is lost for good."),
  }),
  responses: {
    204: {
      description:
        "It is cancelled. After a doubt, the logs come back once all members of the group know that.",
    },
  },
  async handle({ c, params, query, visit }) {
    const cancel = { at: firstSlotOf(`~${params.into}`), acceptsLoss: query.accept_data_loss === "true" };
    const at = await reachGroup(await visit(), params.group);
    if (cancel.acceptsLoss) await takeAliasesBack(at, cancel.at);
    await send(at, { cancel });
    return c.body(null, 204);
  },
});

const refusals: Readonly<Record<SplitRefusal, string>> = {
  "split-under-way":
    "The group's last split is not complete yet, in this group or in the one that it came from.",
  "too-many-groups": `The group is as small as a group can be: a cluster has at most ${groupsMax} equal ones.`,
  "change-under-way":
    "The members of the group are changing, or it needs new members after a forced recovery.",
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

/** The fields of a group's status that tell of its splits. A group that neither splits nor needs to has none of them. */
export const growthOutput = z.object({
  split: z
    .object({
      into: z.string().describe("The id of the new group. That group shows its own `clearing` too."),
      step: z
        .enum(["copying", "founding", "clearing", "in-doubt"])
        .describe(
          "`copying`: the new nodes copy logs. `founding`: the logs have moved, and not all new nodes have started. `clearing`: the group deletes its copies of the other group's logs. `in-doubt`: a forced recovery has interrupted the split, or all new nodes have lost their storage.",
        ),
      step_ms: z.int().describe("The time since the split's last step."),
      waits_for: z
        .array(z.object({ id: z.int(), region: z.string() }))
        .describe("The nodes of the new group that the leader waits for."),
    })
    .optional()
    .describe("Only while a split is under way."),
  overload: z
    .object({
      mark: z
        .enum(["load", "storage"])
        .describe("`load`: more than 300 writes a second. `storage`: half of it is used."),
      reason: z
        .enum(["uneven", "groups-max"])
        .describe(
          "`uneven`: a split would not help, as with one busy log. `groups-max`: the group is as small as a group can be.",
        ),
    })
    .optional()
    .describe("Only if the group has been over a mark for minutes, and does not split by itself."),
});

/** What the leader says of its group's splits. Without a leader, any member's split counts: a recovery must know of it. */
export function growthOf({ leader, statuses, configuration }: Survey): z.infer<typeof growthOutput> {
  const teller =
    leader ??
    statuses.find(({ split, identity }) => split && configuration && isMember(configuration, identity.id));
  if (teller === undefined) return {};
  const { overload, clock, asleep } = teller;
  // A new group that sleeps clears when it next wakes. Nothing is under way meanwhile.
  const split = asleep && teller.split?.step === "clearing" ? undefined : teller.split;
  return {
    ...(split && {
      split: {
        into: groupIdAt(split.at),
        step: split.step,
        step_ms: Math.max(0, clock - split.since),
        waits_for: split.waitsFor.map((id) => ({ id, region: split.regions[id - 1] ?? "" })),
      },
    }),
    ...(overload && { overload }),
  };
}
