// Routes that change the leader: a graceful transfer, and a simulated crash for local clusters.

import { ELECTION_TIMEOUT_MS } from "../../../isolate/time.ts";
import { nodeId, shardQuery, TIMEOUT_MS } from "../../../protocol/http/parameters.ts";
import { ProblemError } from "../../../protocol/http/problem.ts";
import { parseRequestPart } from "../../../protocol/http/validation.ts";
import * as z from "../../../protocol/http/zod.ts";
import { isLocal } from "../../../protocol/platform/vars.ts";
import type { Status } from "../../../protocol/transport/status.ts";
import type { NodeId, Term } from "../../../raft/types.ts";
import { linearizableRead, queryShard, type RequestContext, remainingMs } from "../../../routing/context.ts";
import { nodeNotFound } from "../../../routing/refusal.ts";
import { fetchNodeStatus, reportedMembers } from "../../../routing/shard-status.ts";
import { authorize } from "../../auth/auth.ts";
import type { Route } from "../../http/api-app.ts";
import { jsonResponseDoc, queryWithTimeout, route } from "../../http/api-route.ts";
import { parseQuery } from "../../http/query-and-headers.ts";
import { createRequestContext } from "../../http/request-context.ts";
import { contextForShard, statusOfShard } from "./cluster-status.ts";

/** The pause between two checks for the new leader, in ms. */
const POLL_MS = 50;
/** How long a crashed leader without a successor stays down, so that its writes and its alarm can end. */
const DOWN_MS = 500;
/** The maximum number of attempts at one transfer. */
const ASKS_MAX = 3;

const leaderInput = z
  .strictObject({ node: z.int().min(1).describe("The number of the member that becomes the leader.") })
  .meta({ ...z.openApiName("LeaderInput"), example: { node: 2 } });

export const leaderOutput = z
  .object({
    leader: z.int().describe("The member that leads."),
    term: z.int().describe("Its term."),
  })
  .meta({ ...z.openApiName("Leader"), example: { leader: 2, term: 2 } });

/** `POST /v1/cluster/leader`: hands leadership to a member (thesis §3.10). */
export const transferLeadership = route({
  summary: "Transfer leadership",
  description:
    "The leader brings the member up to date, and accepts no appends meanwhile. Then the member " +
    "starts an election.",
  allows: "admin",
  problems: ["not-found", "unavailable"],
  query: queryWithTimeout(shardQuery),
  body: leaderInput,
  responses: { 200: jsonResponseDoc("It leads.", leaderOutput) },
  handle: async ({ c, query, body, context }) =>
    c.json(await transfer(await contextForShard(await context(), query.shard), body.node)),
});

/**
 * Asks the leader for the transfer. The leader gives up after an election timeout, and is then asked again.
 * There are few attempts, because a member that takes over and fails costs an election each time. Throws the
 * problem `unavailable`, and the problems of `Router.toLeader`.
 */
async function transfer(ctx: RequestContext, to: NodeId): Promise<z.infer<typeof leaderOutput>> {
  const { api, scope, shard } = ctx;
  const { router, world } = api;
  const transferTimeoutMs = Number(scope.env.TIMBERLINE_ELECTION_TIMEOUT_MS ?? ELECTION_TIMEOUT_MS);
  for (let asked = 0; asked < ASKS_MAX && world.now() < scope.deadline; asked += 1) {
    try {
      await router.toLeader(scope, shard, { kind: "transfer", to });
    } catch (error) {
      const isSilent = error instanceof ProblemError && error.kind === "unavailable";
      if (!isSilent || asked + 1 === ASKS_MAX) throw error;
      // Suppose that the member has just come back. The leader learns that from its next heartbeat.
      await world.sleep(Math.min(transferTimeoutMs / 4, remainingMs(ctx)));
      continue;
    }
    const term = await termLed(ctx, to, Math.min(world.now() + transferTimeoutMs, scope.deadline));
    if (term !== null) return { leader: to, term };
  }
  throw new ProblemError("unavailable", `Node ${to} did not become the leader.`);
}

/** Waits until a member leads, and returns its term. Null if it does not lead before `until`. */
async function termLed(
  { api, scope, shard }: RequestContext,
  id: NodeId,
  until: number,
): Promise<Term | null> {
  const { world, membership } = api;
  while (world.now() < until) {
    const member = membership.present(shard).members.find((candidate) => candidate.id === id);
    if (member === undefined) throw nodeNotFound(shard.name, id);
    // Asks only this member, because another member that hangs would delay the answer.
    const status = await fetchNodeStatus(scope.nodes, member, scope.deadline - world.now());
    if (typeof status !== "string" && status.role === "leader") return status.currentTerm;
    await world.sleep(Math.min(POLL_MS, Math.max(0, until - world.now())));
  }
  return null;
}

const ONLY_LOCAL =
  "Only a local cluster has this route. Under Vite or `wrangler dev`, add TIMBERLINE_LOCAL=on to .dev.vars.";

/**
 * `POST /v1/local/nodes/{id}/abort`: crashes a node, in the shard of `?shard=`. Only a local cluster has this
 * route, and the OpenAPI document leaves it out. With `?erase=true` the node also loses its storage. The id
 * `leader` is for people who want to see the others take over: the node stays down until they have, and the
 * answer and the Worker's log name the next leader.
 */
export const abortNode: Route = (routes, api, { method, path }) => {
  const params = z.object({ id: nodeId.or(z.literal("leader")) });
  const query = z.object({ ...shardQuery, erase: z.optional(z.literal("true")) });
  routes.on(method, path, async (c) => {
    if (!isLocal(c.env)) throw new ProblemError("route-not-found", ONLY_LOCAL);
    await authorize(c, "admin", "");
    const { id } = parseRequestPart(params, "path", c.req.param());
    const { shard, erase } = parseRequestPart(query, "query", parseQuery(c));
    const ctx = await contextForShard(await createRequestContext(c, api, TIMEOUT_MS), shard);
    if (id === "leader") await keepAwake(ctx);
    const status = await statusOfShard(ctx);
    const node = id === "leader" ? status.leader?.identity.id : id;
    if (node === undefined) throw new ProblemError("no-leader", "There is no leader now.");
    const member = reportedMembers(status, ctx.shard).find((candidate) => candidate.id === node);
    if (member === undefined) throw nodeNotFound(ctx.shard.name, node);
    const { nodes } = ctx.scope;
    const kind = erase === undefined ? "restart" : "erase";
    if (id !== "leader" || status.leader === null) {
      await nodes.abort(member, kind);
      return c.body(null, 204);
    }
    const halts = kind === "restart";
    await nodes.abort(member, halts ? "halt" : kind);
    console.log(`Crashed node ${node}, the leader, as requested.`);
    // A leader that restarts campaigns at once, and wins before the others miss it (decision 31). So it stays
    // down, unless the others are no majority without it.
    const staysDown = halts && status.leader.configuration.voters.length > 2;
    if (halts && !staysDown) {
      await ctx.api.world.sleep(DOWN_MS);
      await nodes.abort(member, "restart");
    }
    const { identity, currentTerm: term } = await successor(ctx, status.leader.currentTerm).finally(
      () => staysDown && nodes.abort(member, "restart"),
    );
    console.log(`Node ${identity.id} leads now, in term ${term}.`);
    // The line end puts the next prompt of a terminal on a line of its own.
    const text = `${JSON.stringify({ crashed: node, leader: identity.id, term })}\n`;
    return c.body(text, 200, { "Content-Type": "application/json" });
  });
};

/**
 * Sends two requests in a row, which keep the shard awake for a while. A leader that crashes in its sleep
 * stays the leader of its term, so there would be no election to watch.
 */
async function keepAwake(ctx: RequestContext): Promise<void> {
  const query = { kind: "names", prefix: "", after: null, limit: 1 } as const;
  for (let asked = 0; asked < 2; asked += 1) await queryShard(ctx, query, linearizableRead);
}

/** The leader of a later term. Throws the problem `no-leader` if there is none in time. */
async function successor(ctx: RequestContext, term: Term): Promise<Status> {
  while (remainingMs(ctx) > 0) {
    const { leader } = await statusOfShard(ctx);
    if (leader !== null && leader.currentTerm > term) return leader;
    await ctx.api.world.sleep(POLL_MS);
  }
  throw new ProblemError("no-leader", "The leader crashed, and there is no other yet.");
}
