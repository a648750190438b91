import { authorize } from "../../http/auth/auth.ts";
import { isLocal } from "../../http/env.ts";
import type { Routes } from "../../http/lazy-app.ts";
import { nodeId } from "../../http/parameters.ts";
import { Problem } from "../../http/problem.ts";
import { MAIN } from "../../http/scope.ts";
import { validated } from "../../http/validation.ts";
import * as z from "../../http/zod.ts";
import type { Term } from "../../raft/types.ts";
import { membersFound } from "../../routing/bootstrap.ts";
import { nodeNotFound } from "../../routing/refusal.ts";
import { type Api, ask, newest, type Visit } from "../../routing/visit.ts";
import { callOf } from "../../routing/world.ts";
import type { Status } from "../../transport/status.ts";
import { surveyCluster } from "./status.ts";

const timeoutMs = 10_000;
const pollMs = 50;

/**
 * `POST /v1/local/nodes/{id}/abort`: crashes a node of `main`. With `leader` as the id it is for people who want to see the
 * others take over: it tells which node leads next, and the Worker's log says it too. Local clusters only.
 */
export function abortRoute(routes: Routes, api: Api): void {
  const params = z.object({ id: nodeId.or(z.literal("leader")) });
  routes.on("post", "/v1/local/nodes/{id}/abort", async (c) => {
    if (!isLocal(c.env)) return c.notFound();
    await authorize(c, "admin", "");
    const { id } = validated(params, "path", c.req.param());
    const call = callOf(c, api.world, timeoutMs);
    const cluster = await api.directory.resolve(call, MAIN);
    if (id === "leader") await keepAwake({ api, call, cluster });
    const seen = await surveyCluster(api, call, cluster);
    const node = id === "leader" ? seen.leader?.identity.id : id;
    if (node === undefined) throw new Problem("no-leader", "There is no leader now.");
    const member = membersFound(seen, cluster).find((candidate) => candidate.id === node);
    if (member === undefined) throw nodeNotFound(MAIN, node);
    await call.nodes.abort(member);
    if (id !== "leader" || seen.leader === null) return c.body(null, 204);
    console.log(`Node ${node}, the leader, crashed.`);
    const { identity, currentTerm: term } = await successor({ api, call, cluster }, seen.leader.currentTerm);
    console.log(`Node ${identity.id} leads now, in term ${term}.`);
    // In a terminal, the next prompt begins a line.
    const told = `${JSON.stringify({ crashed: node, leader: identity.id, term })}\n`;
    return c.body(told, 200, { "Content-Type": "application/json" });
  });
}

/** A leader that crashes in its sleep goes on in its term. After two requests in a row it stays awake for a while. */
async function keepAwake(at: Visit): Promise<void> {
  const query = { kind: "names", prefix: "", after: null, limit: 1 } as const;
  for (let asked = 0; asked < 2; asked += 1) await ask(at, query, newest);
}

/** The leader of a later term. Throws the problem `no-leader` if there is none in time. */
async function successor({ api, call, cluster }: Visit, term: Term): Promise<Status> {
  while (api.world.now() < call.deadline) {
    const { leader } = await surveyCluster(api, call, cluster);
    if (leader !== null && leader.currentTerm > term) return leader;
    await api.world.sleep(pollMs);
  }
  throw new Problem("no-leader", "The leader crashed, and there is no other yet.");
}
