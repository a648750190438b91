import { OpenAPIRegistry, OpenApiGeneratorV31 } from "@asteasolutions/zod-to-openapi";
import type { Context } from "hono";
import { type AppEnv, prefixOf } from "../../http/env.ts";
import type { Description, LazyApp, Routes } from "../../http/lazy-app.ts";
import { errorResponses } from "../../http/openapi.ts";
import { Problem, problemType } from "../../http/problem.ts";
import { isProblemName, type ProblemName, problemTable } from "../../http/problem-table.ts";
import { serve } from "../../http/route.ts";
import { MAIN } from "../../http/scope.ts";
import * as z from "../../http/zod.ts";
import { reachedByMajority } from "../../raft/progress.ts";
import type { NodeId } from "../../raft/types.ts";
import type { Survey } from "../../routing/bootstrap.ts";
import type { Api } from "../../routing/visit.ts";
import { callOf } from "../../routing/world.ts";
import { surveyCluster } from "../clusters/status.ts";

/** The version of package.json. A test compares them. */
const version = "1.0.0-rc.1";

/** How long `/readyz` waits for the status of the nodes, ms. */
const readyTimeoutMs = 2_000;
/** How long `/readyz` repeats an answer without asking the nodes, ms. Anyone may call it. */
const keptMs = { ready: 1_000, notReady: 100 };

const healthOutput = z.object({ status: z.string() }).openapi("Health", { example: { status: "ready" } });
const content = { "application/json": { schema: healthOutput } };

const running = { status: "ok", name: "timberline", version };
const runningOutput = z
  .object({ status: z.string(), name: z.string(), version: z.string() })
  .openapi("Running", { example: running });

/** `GET /healthz` and `GET /readyz`, open to all. */
export function healthRoutes(routes: Routes, api: Api): void {
  const healthz = {
    method: "get" as const,
    path: "/healthz",
    operationId: "healthz",
    summary: "Whether the Worker runs",
    tags: ["health"],
    security: [],
    responses: {
      200: {
        description: "It runs this version.",
        content: { "application/json": { schema: runningOutput } },
      },
    },
  };
  serve(routes, healthz, (c) => c.json(running));

  const readyz = {
    method: "get" as const,
    path: "/readyz",
    operationId: "readyz",
    summary: "Whether a leader serves in `main`",
    description:
      "Needs no token, wakes no node and creates nothing: it is not ready before `main` is bootstrapped. An answer may be some seconds old.",
    tags: ["health"],
    security: [],
    responses: {
      200: { description: "A majority of the voters knows the leader.", content },
      ...errorResponses,
    },
  };
  let last: { readonly isReady: boolean; readonly until: number } | null = null;
  serve(routes, readyz, async (c) => {
    const now = api.world.now();
    if (last === null || now >= last.until) {
      // Nodes may hang. Meanwhile other requests get the last answer, and now and then one of them asks again.
      if (last !== null) last = { ...last, until: now + keptMs.notReady };
      const call = callOf(c, api.world, readyTimeoutMs);
      const isReady = hasLeader(await surveyCluster(api, call, await api.directory.resolve(call, MAIN)));
      last = { isReady, until: api.world.now() + (isReady ? keptMs.ready : keptMs.notReady) };
    }
    if (!last.isReady) throw new Problem("no-leader", "The cluster is not ready.");
    return c.json({ status: "ready" });
  });
}

/**
 * Whether a majority follows the leader. A leader that has lost its majority reports itself as leader for an election timeout.
 */
function hasLeader({ leader, configuration, found }: Survey): boolean {
  if (leader === null || configuration === null) return false;
  const follows = (id: NodeId): boolean => {
    const status = found.get(id);
    return typeof status === "object" && status.currentTerm === leader.currentTerm;
  };
  return reachedByMajority(configuration, (id) => Number(follows(id))) === 1;
}

const documentConfig = {
  openapi: "3.1.0",
  info: {
    title: "Timberline",
    version,
    description: "A replicated log on the edge. Paths without a cluster belong to the cluster `main`.",
    license: { name: "MIT", url: "https://spdx.org/licenses/MIT.html" },
  },
  security: [{ bearer: [] }],
};

/** The document of each app is made once, because that takes long. */
const documents = new WeakMap<LazyApp, string>();

/** `GET /openapi.json`, made from the schemas that validate the requests. */
export async function serveDocument(c: Context<AppEnv>, app: LazyApp): Promise<Response> {
  const document = documents.get(app) ?? documentOf(await app.descriptions());
  documents.set(app, document);
  const servers = JSON.stringify([{ url: prefixOf(c.env) || "/" }]);
  return c.body(`{"servers":${servers},${document.slice(1)}`, 200, { "Content-Type": "application/json" });
}

function documentOf(descriptions: readonly Description[]): string {
  const registry = new OpenAPIRegistry();
  registry.registerComponent("securitySchemes", "bearer", {
    type: "http",
    scheme: "bearer",
    description:
      "An admin token; or a JWT of a secret (HS256) or of an identity provider (RS256, ES256, EdDSA) with the claims `actions`, `prefix` and, for a cluster other than `main`, `cluster`.",
  });
  for (const describe of descriptions) describe(registry);
  return JSON.stringify(new OpenApiGeneratorV31(registry.definitions).generateDocument(documentConfig));
}

const kindOutput = z
  .object({ type: z.string(), status: z.int(), title: z.string(), description: z.string() })
  .openapi("ProblemKind");

/** `GET /problems` and `GET /problems/{name}`: the meaning of each `type`. Open to all. */
export function problemRoutes(routes: Routes): void {
  const list = {
    method: "get" as const,
    path: "/problems",
    operationId: "listProblems",
    summary: "All problems of the API",
    tags: ["problems"],
    security: [],
    responses: {
      200: {
        description: "All of them.",
        content: { "application/json": { schema: z.object({ problems: z.array(kindOutput) }) } },
      },
    },
  };
  serve(routes, list, (c) => {
    const names = Object.keys(problemTable).filter(isProblemName);
    return c.json({ problems: names.map((name) => outputOf(name, prefixOf(c.env))) });
  });

  const one = {
    method: "get" as const,
    path: "/problems/{name}",
    operationId: "describeProblem",
    summary: "The meaning of a problem",
    tags: ["problems"],
    security: [],
    params: z.object({ name: z.string().openapi({ example: "no-leader" }) }),
    responses: {
      200: { description: "The problem.", content: { "application/json": { schema: kindOutput } } },
      ...errorResponses,
    },
  };
  serve(routes, one, (c, { params: { name } }) => {
    if (!isProblemName(name)) throw new Problem("route-not-found", "There is no such problem.");
    return c.json(outputOf(name, prefixOf(c.env)), 200);
  });
}

function outputOf(name: ProblemName, prefix: string): z.infer<typeof kindOutput> {
  const { status, title, description } = problemTable[name];
  return { type: problemType(name, prefix), status, title, description };
}
