import type { Context } from "hono";
import type { AppEnv } from "../../http/env.ts";
import type { Routes } from "../../http/lazy-app.ts";
import { errorResponses } from "../../http/openapi.ts";
import { clusterName, deadlineQuery, naturalParameter, nodeId, nodeIds } from "../../http/parameters.ts";
import { Problem } from "../../http/problem.ts";
import { serve } from "../../http/route.ts";
import * as z from "../../http/zod.ts";
import { type Configuration, isMember } from "../../raft/configuration.ts";
import { type Index, type NodeId, toIndex } from "../../raft/types.ts";
import { leaveSigns, reachingAll, startPrepared } from "../../routing/bootstrap.ts";
import { type Cluster, NODES_MAX } from "../../routing/cluster.ts";
import { nodeNotFound } from "../../routing/refusal.ts";
import { regions } from "../../routing/regions.ts";
import { type Api, visit } from "../../routing/visit.ts";
import type { Call, Nodes } from "../../routing/world.ts";
import type { NodeAddress } from "../../transport/calls.ts";
import type { MembersAnswer, MembersRefused } from "../../transport/protocol.ts";
import { configurationExample, configurationOf, configurationOutput } from "./configuration-output.ts";

const placeInput = z.strictObject({ region: z.enum(regions) });
const expectedIndex =
  "Only if `configuration.index` is this, so that a repeated request changes the members only once.";

const membersInput = z
  .strictObject({
    add: z
      .array(placeInput)
      .max(NODES_MAX)
      .default([])
      .describe("New nodes, and their regions. Nodes for `sam`, `afr` and `me` start in other regions."),
    remove: nodeIds(NODES_MAX).default([]).describe("Numbers of members."),
    expected_index: z.int().min(0).optional().describe(expectedIndex),
  })
  .refine(({ add, remove }) => add.length + remove.length > 0, "must name nodes to add or to remove")
  .openapi("MembersInput", { example: { add: [{ region: "eeur" }], remove: [1] } });

export const membersOutput = z
  .object({
    configuration: configurationOutput,
    added: z.array(z.int()).describe("The numbers of the new nodes, in the order of the request."),
  })
  .openapi("Members", {
    example: {
      configuration: { ...configurationExample, index: 12, state: "learning", learners: [4], leaving: [1] },
      added: [4],
    },
  });

const json = { content: { "application/json": { schema: membersOutput } } };
const problems = [
  "node-not-found",
  "members-change-under-way",
  "stale-configuration",
  "cluster-size",
  "cluster-incomplete",
  "unavailable",
  "members-silent",
] as const;
const responses = {
  200: { description: "It is done.", ...json },
  202: {
    description: "Its first step is committed. The others follow by themselves, and show in the status.",
    ...json,
  },
  ...errorResponses,
};

/** `POST …/clusters/{cluster}/members` (paper §6). */
export function changeMembersRoute(routes: Routes, api: Api): void {
  const operation = {
    method: "post" as const,
    path: "/v1/clusters/{cluster}/members",
    operationId: "changeMembers",
    summary: "Add, remove or replace members",
    description:
      "One change at a time. New nodes first catch up. Then they become voters at the same moment at which the removed ones stop being voters.",
    tags: ["clusters"],
    allows: "admin" as const,
    problems,
    params: z.object({ cluster: clusterName }),
    query: z.strictObject(deadlineQuery),
    body: membersInput,
    responses,
  };
  serve(routes, operation, (c, { query, body: { add, remove, expected_index } }) => {
    const asked = {
      regions: add.map(({ region }) => region),
      remove,
      expectedIndex: indexOrNull(expected_index),
    };
    return change(c, api, query.timeout_ms, asked);
  });
}

/** `DELETE …/clusters/{cluster}/members/{id}`. */
export function removeMemberRoute(routes: Routes, api: Api): void {
  const operation = {
    method: "delete" as const,
    path: "/v1/clusters/{cluster}/members/{id}",
    operationId: "removeMember",
    summary: "Remove a member",
    description: "Removing a learner ends the change that added it.",
    tags: ["clusters"],
    allows: "admin" as const,
    problems,
    params: z.object({ cluster: clusterName, id: nodeId }),
    query: z.strictObject({
      ...deadlineQuery,
      expected_index: naturalParameter().optional().openapi({ description: expectedIndex }),
    }),
    responses,
  };
  serve(routes, operation, (c, { params: { id }, query: { timeout_ms, expected_index } }) => {
    const asked = { regions: [], remove: [id], expectedIndex: indexOrNull(expected_index) };
    return change(c, api, timeout_ms, asked);
  });
}

async function change(
  c: Context<AppEnv>,
  api: Api,
  timeoutMs: number,
  asked: AskedChange,
): Promise<Response> {
  const { call, cluster } = await visit(c, api, timeoutMs);
  const { answer, added } = await changeMembers(api, call, cluster, asked);
  const configuration = configurationOf(answer.configuration, answer.configurationIndex);
  const output: z.infer<typeof membersOutput> = { configuration, added: [...added] };
  return c.json(output, configuration.state === "stable" ? 200 : 202);
}

const indexOrNull = (value: number | undefined): Index | null =>
  value === undefined ? null : toIndex(value);

/** The pause between two attempts to change the members, ms. */
const retryMs = 50;

interface AskedChange {
  /** The regions of the nodes to add. */
  readonly regions: readonly string[];
  readonly remove: readonly NodeId[];
  /** The change happens only if the configuration in force has this index; null: any index. */
  readonly expectedIndex: Index | null;
}

/** The leader's answer to a change, and the nodes that were set up for it. */
interface Attempt<Answer> {
  readonly answer: Answer;
  readonly added: readonly NodeId[];
}

/**
 * Begins a change of members. Throws the problems `members-change-under-way`, `stale-configuration`,
 * `unavailable`, `members-silent`, `cluster-size`, `node-not-found`, `cluster-incomplete` and those of `Router.members`.
 */
async function changeMembers(
  api: Api,
  call: Call,
  cluster: Cluster,
  asked: AskedChange,
): Promise<Attempt<MembersAnswer>> {
  for (;;) {
    const { answer, added } = await attempt(api, call, cluster, asked);
    if (answer.kind === "members") return { answer, added };
    const isLate = api.world.now() + retryMs >= call.deadline;
    if (isLate || !passes(answer, asked)) throw refusalProblem(cluster, asked, answer);
    await api.world.sleep(retryMs);
  }
}

/**
 * An attempt has two steps, like the bootstrap. First, new nodes are set up: they know their cluster, are not members of it, and
 * stay silent. Then the leader is asked for the change, on the condition that the configuration is still the one that the new
 * nodes were set up with. If the change never happens, such a node does no harm, and the next change finds it again.
 */
async function attempt(
  { router, world }: Api,
  call: Call,
  cluster: Cluster,
  asked: AskedChange,
): Promise<Attempt<MembersAnswer | MembersRefused>> {
  const before = await router.configuration(call, cluster, asked.expectedIndex);
  if (before.reason !== "empty-change") return { answer: before, added: [] };
  assertSize(before.configuration, asked);
  const setUp = setUpEach(call.nodes, cluster, before, asked.regions);
  const incomplete =
    "Not all new nodes could be reached. No member was changed: send the same request again.";
  const add = await reachingAll(call.deadline - world.now(), setUp, incomplete);
  await leaveSigns(call.nodes, cluster, before);
  const change = { add, remove: asked.remove, expectedIndex: before.configurationIndex };
  return { answer: await router.members(call, cluster, change), added: add.map(({ id }) => id) };
}

/** Whether the leader will soon answer differently. */
function passes({ reason }: MembersRefused, { expectedIndex }: AskedChange): boolean {
  return reason === "not-ready" || (reason === "stale-configuration" && expectedIndex === null);
}

function assertSize({ voters, learners }: Configuration, { regions, remove }: AskedChange): void {
  const staying = [...voters, ...learners].filter((id) => !remove.includes(id)).length;
  const size = staying + regions.length;
  if (size < 1 || size > NODES_MAX) throw clusterSize(size);
}

/** Sets up the new nodes. A number is skipped if an abandoned change has left a node with that number in another region. */
async function setUpEach(
  nodes: Nodes,
  { name: cluster, regions: bootstrapRegions }: Cluster,
  { configuration, configurationIndex }: MembersRefused,
  regions: readonly string[],
): Promise<readonly NodeAddress[]> {
  const added: NodeAddress[] = [];
  let id = configuration.nextId;
  for (const region of regions) {
    const base = { cluster, region, regions: bootstrapRegions, configuration, configurationIndex };
    while (!(await nodes.prepare({ cluster, id, region }, { ...base, id }))) id++;
    await startPrepared(nodes, { cluster, id, region });
    added.push({ cluster, id, region });
    id++;
  }
  return added;
}

function refusalProblem(cluster: Cluster, asked: AskedChange, refused: MembersRefused): Problem {
  const configuration = configurationOf(refused.configuration, refused.configurationIndex);
  switch (refused.reason) {
    case "not-ready":
      return new Problem("unavailable", "The leader has only just begun its term, or woken up.");
    case "change-under-way":
      return new Problem("members-change-under-way", "Another change of the members is under way.", {
        members: { configuration },
      });
    case "used-id":
      throw new Error("a number of the leader's own choice was used before");
    case "stale-configuration": {
      const detail = `The configuration in force has the index ${refused.configurationIndex}.`;
      return new Problem("stale-configuration", detail, { members: { configuration } });
    }
    case "no-such-member": {
      const stranger = asked.remove.find((id) => !isMember(refused.configuration, id)) ?? 0;
      return nodeNotFound(cluster.name, stranger);
    }
    case "no-quorum":
      return new Problem(
        "members-silent",
        "No majority of the voters that would be left has answered recently.",
      );
    case "empty-change":
      return clusterSize(0);
  }
}

function clusterSize(size: number): Problem {
  const detail = `The cluster would have ${size} members; it can have 1 to ${NODES_MAX}.`;
  return new Problem("cluster-size", detail, { members: { members_max: NODES_MAX } });
}
