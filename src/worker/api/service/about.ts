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

/** How long `/readyz` waits for the status of the nodes, ms. */
const READY_TIMEOUT_MS = 2_000;
/** How long `/readyz` repeats an answer without asking the nodes, ms. Anyone may call it. */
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
  summary: "Whether the Worker runs",
  responses: { 200: json("It runs this version.", runningOutput) },
  neverFails: true,
  handle: ({ c }) => c.json(running),
});

/** The last answer of `/readyz` in each app, and until when it is repeated. */
const readiness = new WeakMap<Api, { readonly isReady: boolean; readonly until: number }>();

/** `GET /readyz`. */
export const readyz = route({
  summary: "Whether a leader serves",
  description:
    "Needs no token, wakes no node and creates nothing: it is not ready before the cluster is bootstrapped. If it has several shards, each needs a leader. An answer may be some seconds old.",
  responses: { 200: json("A majority of the voters knows the leader.", healthOutput) },
  async handle({ c, api, context }) {
    const now = api.world.now();
    let last = readiness.get(api);
    if (last === undefined || now >= last.until) {
      // Nodes may hang. Meanwhile other requests get the last answer, and now and then one of them asks
      // again.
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
  summary: "All problems of the API",
  responses: { 200: json("All of them.", z.object({ problems: z.array(kindOutput) })) },
  neverFails: true,
  handle({ c }) {
    const names = Object.keys(problemTable).filter(isProblemName);
    return c.json({ problems: names.map((name) => outputOf(name, prefixOf(c.env))) });
  },
});

/** `GET /problems/{name}`: the meaning of a problem's `type`. */
export const describeProblem = route({
  summary: "The meaning of a problem",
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
