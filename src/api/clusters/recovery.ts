import { groupQuery, nodeId, nodeIds } from "../../http/parameters.ts";
import { Problem } from "../../http/problem.ts";
import * as z from "../../http/zod.ts";
import { firstSlotOf, groupIdAt } from "../../log/slot.ts";
import { isMember, type Members, membersOf } from "../../raft/configuration.ts";
import type { NodeId } from "../../raft/types.ts";
import { json, queryWith, route } from "../../routing/api-route.ts";
import { limitReached, withLimit } from "../../routing/attempts.ts";
import { leaveSigns } from "../../routing/bootstrap.ts";
import { NODES_MAX } from "../../routing/cluster.ts";
import { nodeNotFound } from "../../routing/refusal.ts";
import { isEmpty, nodesSeenBy, type Survey, survey, tryWitness } from "../../routing/survey.ts";
import { leftMs, type Visit } from "../../routing/visit.ts";
import type { Failure, NodeAddress, RecoverRefused } from "../../transport/protocol.ts";
import type { Status } from "../../transport/status.ts";
import { configurationExample, configurationOf, configurationOutput } from "./configuration-output.ts";
import { guestsElsewhere, restoreAliases } from "./lost-aliases.ts";
import { copyShared } from "./shared-logs.ts";
import { findBorn, reachGroup } from "./surveys.ts";

/** During a change of members, a cluster has both its old and its new members. */
const membersMax = 2 * NODES_MAX;

const recoveryInput = z
  .strictObject({
    lost: nodeIds(membersMax).describe(
      "All other members of the node's configuration, whether they work or not.",
    ),
    accept_data_loss: z
      .literal(true)
      .describe("Acknowledged entries that this node does not hold are lost for good."),
    accept_unknown_splits: z
      .boolean()
      .default(false)
      .describe(
        "Needed for a node that is not a member. If its group has split since it was one, it takes the new group's logs for its own, and may remove their records from the archive. Also needed for a member that would give up a group which the Worker or another node knows.",
      ),
  })
  .openapi("RecoveryInput", { example: { lost: [2, 3], accept_data_loss: true } });

export const recoveryOutput = z.object({ configuration: configurationOutput }).openapi("Recovery", {
  example: {
    configuration: {
      ...configurationExample,
      index: 10,
      voters: [1],
      fault_tolerance: 0,
      forced: { lost: [2, 3], at: 1767225600000 },
    },
  },
});

/** `POST …/members/{id}/recover`: a member continues alone, after the others were lost for good. */
export const recoverMember = route({
  summary: "Force the only survivor to continue, and lose data",
  description:
    "Only after a majority was lost for good. Makes the member the only voter, with the entries that it holds. Entries that it lacks are lost, acknowledged or not. Members that were given up and come back stop for good as soon as they and the recovered group reach each other. What they acknowledge until then is lost. The request needs no majority. For a cluster other than `main`, `main` must serve, because it has the list of clusters.",
  allows: "admin",
  problems: [
    "group-not-found",
    "node-not-found",
    "unavailable",
    "unreadable",
    "recovery-has-leader",
    "recovery-members-differ",
    "recovery-half-snapshot",
    "recovery-misses-split",
    "recovery-not-member",
  ],
  params: z.object({ id: nodeId }),
  query: queryWith(groupQuery),
  body: recoveryInput,
  responses: {
    200: json(
      "The member leads alone. It has kept the entries before `configuration.index`.",
      recoveryOutput,
    ),
  },
  async handle({ c, api, params, query, body, visit }) {
    const at = await reachGroup(await visit(), query.group);
    const { survivor, seen } = await findNode(at, params.id);
    await findBorn(at, seen);
    const isPresent = isStillMember(survivor, seen);
    assertKnowsSplits(at, survivor, seen, isPresent && body.accept_unknown_splits);
    if (!isPresent && !body.accept_unknown_splits) {
      const detail = `Node ${params.id} was removed or given up, or has not caught up since it was added. So it may have missed a split. Choose a member.`;
      throw new Problem("recovery-not-member", detail);
    }
    const node = { cluster: at.cluster.name, id: params.id, region: survivor.identity.region };
    const guests = await guestsElsewhere(at);
    const answer = await api.router.recover(at.call, at.cluster, node, body.lost);
    if (answer.kind === "failure") throw failureProblem(node, answer);
    if (answer.kind === "recover-refused") throw refusalProblem(answer);
    await Promise.all([
      restoreAliases(at, guests),
      leaveSigns(at.call.nodes, at.api.roster.exact(at.cluster), answer),
      copyShared(at),
    ]);
    return c.json({ configuration: configurationOf(answer) });
  },
});

/**
 * Finds a node by asking the nodes that can be reached, and learns their splits. A node with an unknown number is not called, because
 * the call would create its object in the wrong region.
 */
async function findNode(
  at: Visit,
  id: NodeId,
): Promise<{ readonly survivor: Status; readonly seen: Survey }> {
  const { api, call, cluster } = at;
  const known = [...api.roster.present(cluster).members, ...cluster.members];
  // Only half of the time: lost nodes may not answer until the timeout.
  const timeoutMs = leftMs(at) / 2;
  // The known nodes may all be former members that have missed their removal.
  const later = tryWitness(call.nodes, cluster, null, timeoutMs / 4).then((news) =>
    nodesSeenBy(news, cluster),
  );
  const first = await survey(call.nodes, known, timeoutMs, undefined, async (ask) =>
    ask(await later, timeoutMs),
  );
  const seen = isEmpty(first) ? await api.router.survey(call, cluster, leftMs(at) / 2) : first;
  // Nodes that are silent because of a limit of the account are not lost.
  if (seen.limit !== undefined) throw limitReached(seen.limit);
  const survivor = seen.found.get(id) ?? "absent";
  if (survivor === "absent") throw nodeNotFound(cluster.name, id);
  if (survivor === "unreachable") throw new Problem("unavailable", `Node ${id} did not answer in time.`);
  // The splits of nodes that the survivor's own group has given up don't count. They may have split by themselves.
  const { recoveryTerm } = survivor.configuration;
  const statuses = seen.statuses.filter(
    ({ successors }) => !successors || successors.recoveryTerm > recoveryTerm,
  );
  for (const { identity, cuts } of statuses) api.roster.learnGroups(cluster, identity.groups ?? 1, cuts);
  return { survivor, seen: { ...seen, statuses } };
}

/**
 * Throws if this isolate or another node knows of a split whose plan the survivor lacks. The survivor would serve the new group's
 * slots, and could remove its volumes. The plan is enough: with it, the survivor asks the new nodes (decision 25).
 *
 * It also throws if the survivor would cancel that split. But the cancellation may be real, and the others may have missed it. So with
 * `mayCancel` the operator decides.
 */
function assertKnowsSplits(
  { api, cluster }: Visit,
  { identity, plans = [] }: Status,
  seen: Survey,
  mayCancel: boolean,
): void {
  // The group's slots end where the next group begins. If a split made that border, it is in this group's log.
  const next = api.roster.groups(cluster)?.find(({ name }) => firstSlotOf(name) > firstSlotOf(cluster.name));
  const founded = seen.statuses.flatMap(({ split }) => (split?.step === "founding" ? split.at : []));
  const borders = next?.isSplitOff ? [firstSlotOf(next.name), ...founded] : founded;
  for (const slot of borders) {
    // A plan from before an earlier recovery has only the same slot, and says nothing of the group that serves.
    const term = api.roster.planTerm(cluster, slot);
    const plan = plans.find(({ at, recoveryTerm }) => at === slot && recoveryTerm >= term);
    const group = groupIdAt(slot);
    if (plan !== undefined && (!plan.isUnsure || mayCancel)) continue;
    const detail =
      plan === undefined
        ? `Node ${identity.id} does not know that group ${group} has split off. Choose a node with a newer log.`
        : `Node ${identity.id} would give group ${group} up, which may serve. Choose a node with a newer log. If that group has never started, or you have given it up, recover at a member and accept unknown splits.`;
    throw new Problem("recovery-misses-split", detail);
  }
}

/**
 * Whether no node that answers knows that the survivor is not a member. A split waits only until the members hold its
 * plan. The Worker can't look for a new group instead: the call would create its objects, maybe in the wrong regions.
 */
function isStillMember(survivor: Status, seen: Survey): boolean {
  const { identity, configuration, isRemoved } = survivor;
  const { id } = identity;
  const answers = [...seen.found.values()].filter((answer) => typeof answer !== "string");
  const isLeftOut = answers.some(({ successors }) => successors && leavesOut(successors, survivor));
  const isListed = isMember(configuration, id) && isMember(seen.configuration ?? configuration, id);
  return isListed && !isRemoved && !isLeftOut;
}

/** Whether the members of a recovered group show that a node was given up or removed, and not just added after them. */
function leavesOut({ members, recoveryTerm, configurationIndex }: Members, node: Status): boolean {
  const own = node.configuration.recoveryTerm;
  if (recoveryTerm !== own) return recoveryTerm > own;
  const ids = members.map(({ id }) => id);
  const isLater = configurationIndex > node.configurationIndex || Math.max(...ids) > node.identity.id;
  return isLater && !ids.includes(node.identity.id);
}

function refusalProblem(refused: RecoverRefused): Problem {
  switch (refused.reason) {
    case "has-leader":
      return new Problem(
        "recovery-has-leader",
        "The node leads, or has heard a leader recently. If most nodes are lost, it notices that within seconds: then try again.",
      );
    case "half-snapshot":
      return new Problem("recovery-half-snapshot", "The node holds only a part of a snapshot.");
    case "other-members": {
      const configuration = configurationOf(refused);
      const members = membersOf(refused.configuration).join(", ");
      const detail = `The members, as the node knows them, are ${members}: name all of them except the node itself.`;
      return new Problem("recovery-members-differ", detail, { members: { configuration } });
    }
  }
}

function failureProblem({ cluster, id }: NodeAddress, { reason, limit }: Failure): Problem {
  switch (reason) {
    case "account-limit":
      return limitReached(limit);
    case "not-leader":
    case "no-such-cluster":
      return nodeNotFound(cluster, id);
    case "busy":
    case "too-many-requests":
      return new Problem("too-many-requests", "The node accepts no more requests right now.");
    case "unreadable":
      return new Problem(
        "unreadable",
        `Node ${id} has a damaged step of a split, so it does not know its logs. Nothing happened. Choose another survivor, or restore a backup.`,
      );
    default: {
      const detail =
        "The answer was lost. Once the node answers, the status shows it as `forced` if it continues alone. Until then, take the other nodes for given up.";
      return withLimit(new Problem("outcome-unknown", detail), limit);
    }
  }
}
