// The health probes and the documentation of problems. None of these routes needs a token.

import { reachedByMajority } from "../../../core/raft/progress.ts";
import type { NodeId } from "../../../core/raft/types.ts";
import { ProblemError, problemType } from "../../../protocol/http/problem.ts";
import { isProblemName, type ProblemName, problemTable } from "../../../protocol/http/problem-table.ts";
import * as z from "../../../protocol/http/zod.ts";
import { prefixOf } from "../../../protocol/platform/env.ts";
import type { Api } from "../../../routing/context.ts";
import type { ShardStatus } from "../../../routing/shard-status.ts";
import { json, route } from "../../http/api-route.ts";
import { statusOfCluster } from "../cluster/cluster-status.ts";

/** The version of package.json. A test compares them. */
export const VERSION = "1.0.0-rc.1";

/** How long `/readyz` waits for the status of the nodes, in ms. */
const READY_TIMEOUT_MS = 2_000;
/** How long `/readyz` caches its result. Anyone may call it, so it must not reach the nodes every time. */
const keptMs = { ready: 1_000, notReady: 100 };

const healthOutput = z
  .object({ status: z.string() })
  .meta({ ...z.named("Health"), example: { status: "ready" } });

const running = { status: "ok", name: "timberline", version: VERSION };
const runningOutput = z
  .object({ status: z.string(), name: z.string(), version: z.string() })
  .meta({ ...z.named("Running"), example: running });

/** `GET /healthz`. */
export const healthz = route({
  summary: "Check that the Worker is running",
  responses: { 200: json("The Worker is running this version.", runningOutput) },
  neverFails: true,
  handle: ({ c }) => c.json(running),
});

/** The cached result of `/readyz` for each app. */
const readiness = new WeakMap<Api, { readonly isReady: boolean; readonly until: number }>();

/** `GET /readyz`. */
export const readyz = route({
  summary: "Check that the cluster has a leader",
  description:
    "This route needs no token, wakes no node and creates nothing. The cluster is ready once it is " +
    "bootstrapped and every shard has a leader. The result may be a few seconds old.",
  responses: { 200: json("A majority of the voters knows the leader.", healthOutput) },
  async handle({ c, api, context }) {
    const now = api.world.now();
    let last = readiness.get(api);
    if (last === undefined || now >= last.until) {
      // The check may hang. Extend the cached result first, so that concurrent requests don't all start their
      // own.
      if (last !== undefined) readiness.set(api, { ...last, until: now + keptMs.notReady });
      const reports = await statusOfCluster(await context(READY_TIMEOUT_MS));
      const isReady = reports.every(({ status }) => hasLeader(status));
      last = { isReady, until: api.world.now() + (isReady ? keptMs.ready : keptMs.notReady) };
      readiness.set(api, last);
    }
    if (!last.isReady) throw new ProblemError("no-leader", "The cluster is not ready.");
    return c.json({ status: "ready" });
  },
});

/**
 * Whether a majority follows the leader. A leader that has lost its majority reports itself as leader for an
 * election timeout.
 */
function hasLeader({ leader, configuration, found }: ShardStatus): boolean {
  if (leader === null || configuration === null) return false;
  const follows = (id: NodeId): boolean => {
    const status = found.get(id);
    return typeof status === "object" && status.currentTerm === leader.currentTerm;
  };
  return reachedByMajority(configuration, (id) => Number(follows(id))) === 1;
}

const kindOutput = z
  .object({ type: z.string(), status: z.int(), title: z.string(), description: z.string() })
  .meta(z.named("ProblemKind"));

/** `GET /problems`. */
export const listProblems = route({
  summary: "List all problem types",
  responses: { 200: json("All problem types.", z.object({ problems: z.array(kindOutput) })) },
  neverFails: true,
  handle({ c }) {
    const names = Object.keys(problemTable).filter(isProblemName);
    return c.json({ problems: names.map((name) => outputOf(name, prefixOf(c.env))) });
  },
});

/** `GET /problems/{name}`: the meaning of a problem's `type`. */
export const describeProblem = route({
  summary: "Describe a problem type",
  params: z.object({ name: z.string().meta({ example: "no-leader" }) }),
  responses: { 200: json("The problem.", kindOutput) },
  handle({ c, params: { name } }) {
    if (!isProblemName(name)) throw new ProblemError("route-not-found", "There is no such problem.");
    return c.json(outputOf(name, prefixOf(c.env)));
  },
});

function outputOf(name: ProblemName, prefix: string): z.infer<typeof kindOutput> {
  const { status, title, description } = problemTable[name];
  return { type: problemType(name, prefix), status, title, description };
}
