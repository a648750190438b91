import { groupQuery, nodeId, nodeIds } from "../../http/parameters.ts";
import { Problem } from "../../http/problem.ts";
import * as z from "../../http/zod.ts";
import { membersOf } from "../../raft/configuration.ts";
import type { NodeId } from "../../raft/types.ts";
import { json, queryWith, route } from "../../routing/api-route.ts";
import { limitReached, withLimit } from "../../routing/attempts.ts";
import { leaveSigns, survey } from "../../routing/bootstrap.ts";
import { NODES_MAX } from "../../routing/cluster.ts";
import { nodeNotFound } from "../../routing/refusal.ts";
import { leftMs, type Visit } from "../../routing/visit.ts";
import type { Failure, NodeAddress, RecoverRefused } from "../../transport/protocol.ts";
import { configurationExample, configurationOf, configurationOutput } from "./configuration-output.ts";
import { copyShared } from "./shared-logs.ts";
import { reachGroup } from "./surveys.ts";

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
    "Only after a majority was lost for good. Makes the member the only voter, with the entries that it holds. Entries that it lacks are lost, acknowledged or not. Members that were given up and come back stop for good as soon as they reach this one. What they acknowledge until then is lost. The request needs no majority. For a cluster other than `main`, `main` must serve, because it has the list of clusters.",
  allows: "admin",
  problems: [
    "group-not-found",
    "node-not-found",
    "unavailable",
    "recovery-has-leader",
    "recovery-members-differ",
    "recovery-half-snapshot",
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
    const node = await findNode(at, params.id);
    const answer = await api.router.recover(at.call, at.cluster, node, body.lost);
    if (answer.kind === "failure") throw failureProblem(node, answer);
    if (answer.kind === "recover-refused") throw refusalProblem(answer);
    await leaveSigns(at.call.nodes, at.api.roster.exact(at.cluster), answer);
    await copyShared(at);
    return c.json({ configuration: configurationOf(answer) });
  },
});

/**
 * Finds a node's address by asking the nodes that can be reached. A node with an unknown number is not called, because the call
 * would create its object in the wrong region.
 */
async function findNode(at: Visit, id: NodeId): Promise<NodeAddress> {
  const { api, call, cluster } = at;
  const known = [...api.roster.present(cluster).members, ...cluster.members];
  // Only half of the time: lost nodes may not answer until the timeout.
  const { found, limit } = await survey(call.nodes, known, leftMs(at) / 2);
  // Nodes that are silent because of a limit of the account are not lost.
  if (limit !== undefined) throw limitReached(limit);
  const status = found.get(id) ?? "absent";
  if (status === "absent") throw nodeNotFound(cluster.name, id);
  if (status === "unreachable") throw new Problem("unavailable", `Node ${id} did not answer in time.`);
  return { cluster: cluster.name, id, region: status.identity.region };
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
    default: {
      const detail = "The answer was lost. If the node continues alone, the status shows it as `forced`.";
      return withLimit(new Problem("outcome-unknown", detail), limit);
    }
  }
}
