import type { Context } from "hono";
import { assertAllowed, authenticate, type Grant } from "../../http/auth/auth.ts";
import { credentialInHeader } from "../../http/auth/credential.ts";
import type { AppEnv } from "../../http/env.ts";
import type { Routes } from "../../http/lazy-app.ts";
import { errorResponses } from "../../http/openapi.ts";
import {
  consistencyQuery,
  cursorOf,
  logName,
  logPrefix,
  nameIn,
  naturalParameter,
  scopeParams,
} from "../../http/parameters.ts";
import { serve } from "../../http/route.ts";
import { clusterNameIn, type Scope } from "../../http/scope.ts";
import * as z from "../../http/zod.ts";
import { LOG_NAME_LENGTH_MAX, systemLogs } from "../../log/limits.ts";
import { type Api, ask, type Consistency, type Visit, visit } from "../../routing/visit.ts";
import type { Description, Logs, LogsQuery } from "../../transport/protocol.ts";
import { logExample, logOf, logOutput } from "./output.ts";

/** What a cursor names. A search may pause at a log of the system. */
const lastName = z.union([logName, z.enum(systemLogs)]);

/** How often a node is asked for one page. */
const stepsMax = 10;

const listQuery = z.strictObject({
  ...consistencyQuery,
  prefix: logPrefix.default("").openapi({
    description: "Only logs whose name begins with this. Without it, all that the token allows.",
  }),
  contains: z.string().max(LOG_NAME_LENGTH_MAX).default("").openapi({
    description: "Only logs whose name contains this, in upper or lower case.",
  }),
  forks_of: logName.optional().openapi({
    description: "Only the forks of this log: of more than 1,000 the newest.",
  }),
  limit: naturalParameter(1, 1_000).default(100).openapi({ description: "Logs, at most.", default: 100 }),
  cursor: z.string().optional().openapi({ description: "The `cursor` of the page before." }),
});

const logsOutput = z
  .object({
    logs: z.array(logOutput),
    prefix: z.string().openapi({ description: "The names of all logs that were asked for begin with this." }),
    cursor: z.string().nullable().openapi({
      description:
        "Asks for the next page; null on the last one. An earlier page may have few logs, or none.",
    }),
  })
  .openapi("Logs", { example: { logs: [logExample], prefix: "", cursor: null } });

/** `GET …/logs`. */
export function listRoute(routes: Routes, api: Api, scope: Scope): void {
  serve(
    routes,
    {
      method: "get",
      path: `${scope.base}/logs`,
      operationId: `listLogs${scope.suffix}`,
      summary: "List logs by name",
      tags: ["logs"],
      allows: authorizeList,
      security: [{ bearer: ["read"] }],
      params: scopeParams(scope),
      query: listQuery,
      responses: {
        200: {
          description: "Logs, in the order of their names.",
          content: { "application/json": { schema: logsOutput } },
        },
        ...errorResponses,
      },
    },
    async (c, { query: { contains, forks_of, limit, cursor, ...options }, grant }) => {
      const prefix = options.prefix || grant.prefix;
      const after = cursor === undefined ? null : nameIn(cursor, lastName);
      const query = { kind: "logs", prefix, contains, forksOf: forks_of ?? null, after } as const;
      const found = await listed(await visit(c, api, options.timeout_ms), query, limit, options);
      const logs = found.logs.slice(0, limit).map(logOf);
      const last = found.logs.length > limit ? logs.at(-1)?.name : found.next;
      return c.json({ logs, prefix, cursor: last ? cursorOf(last) : null });
    },
  );
}

/**
 * One log more than `limit`, if there are as many, so that it is known whether there are more. A node looks at a few at a time, and
 * serves others in between.
 */
async function listed(
  at: Visit,
  query: Omit<LogsQuery, "limit">,
  limit: number,
  options: Omit<Consistency, "timeout_ms">,
): Promise<Pick<Logs, "logs" | "next">> {
  const logs: Description[] = [];
  let next = query.after;
  let freshness = options;
  for (let step = 0; step < stepsMax && logs.length <= limit; step += 1) {
    const few = { ...query, after: next, limit: limit + 1 - logs.length };
    const { result, index } = await ask(at, few, freshness);
    logs.push(...result.logs.filter(({ name }) => !systemLogs.includes(name)));
    next = result.next;
    if (next === null) break;
    // Later steps see at least as much, and need not ask the leader again.
    freshness = { consistency: "local", min_index: index };
  }
  return { logs, next };
}

/** Without a prefix, the list has the logs that the token is for. */
async function authorizeList(c: Context<AppEnv>): Promise<Grant> {
  const grant = await authenticate(c, credentialInHeader(c));
  assertAllowed(grant, "read", clusterNameIn(c), c.req.query("prefix") || grant.prefix);
  return grant;
}
