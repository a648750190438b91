import type { Context } from "hono";
import { assertAllowed, assertMayFork, authenticate, type Grant } from "../../http/auth/auth.ts";
import { credentialInHeader } from "../../http/auth/credential.ts";
import type { AppEnv } from "../../http/env.ts";
import type { Routes } from "../../http/lazy-app.ts";
import { errorResponses } from "../../http/openapi.ts";
import {
  consistencyQuery,
  cursorOf,
  deadlineQuery,
  logName,
  logParams,
  logPrefix,
  nameIn,
  naturalParameter,
} from "../../http/parameters.ts";
import { describe, type Operation, serve } from "../../http/route.ts";
import { clusterNameIn } from "../../http/scope.ts";
import { invalidBody } from "../../http/validation.ts";
import * as z from "../../http/zod.ts";
import { LOG_NAME_LENGTH_MAX, systemLogs } from "../../log/limits.ts";
import type { Created } from "../../log/outcome.ts";
import { createCommand } from "../../log/state.ts";
import {
  type Api,
  ask,
  type Consistency,
  carryOut,
  describeLog,
  type Visit,
  visit,
} from "../../routing/visit.ts";
import type { Description, Logs, LogsQuery } from "../../transport/protocol.ts";
import {
  createdOutput,
  type LogInput,
  logExample,
  logInput,
  logOf,
  logOutput,
  settingsOf,
} from "./schemas.ts";

const json = { content: { "application/json": { schema: createdOutput } } };

/** `PUT …/logs/{log}`. */
export function createRoute(routes: Routes, api: Api): void {
  serve(
    routes,
    {
      method: "put",
      path: "/v1/logs/{log}",
      operationId: "createLog",
      summary: "Create a log, or set its retention or archive rule",
      description:
        "Idempotent. An existing log keeps its records and settings, except `retention` and `archive`, which are set if they are given. A log that was deleted continues where it ended: no sequence number is used twice, unless it comes back as a fork. With `fork`, an existing log must be this same fork, and still open (`log-exists`).",
      tags: ["logs"],
      allows: "admin",
      problems: [
        "log-exists",
        "log-gone",
        "log-incomplete",
        "source-not-found",
        "source-gone",
        "content-type-mismatch",
        "beyond-tail",
        "trimmed",
        "fork-too-deep",
        "storage-full",
        "quota-exceeded",
      ],
      params: logParams,
      query: z.strictObject(deadlineQuery),
      body: logInput.optional(),
      responses: {
        200: { description: "It existed already.", ...json },
        201: { description: "It was created.", ...json },
        ...errorResponses,
      },
    },
    async (c, { params: { log: name }, query, body = {}, grant }) => {
      if (body.fork !== undefined) assertMayFork(c, grant, body.fork.source);
      if (body.expires_at !== undefined && body.expires_at <= api.world.now())
        throw invalidBody([
          { path: ["expires_at"], message: "must be in the future, in ms since the epoch" },
        ]);
      const outcome = await create(await visit(c, api, query.timeout_ms), name, body);
      return c.json({ ...logOf({ name, ...outcome }), created: outcome.fresh }, outcome.fresh ? 201 : 200);
    },
  );
}

async function create(at: Visit, name: string, input: LogInput): Promise<Created> {
  const { source, until = null } = input.fork ?? {};
  const fork = source === undefined ? null : { sourceName: source, anchor: until, subOffset: 0, at: null };
  const sets = (["retention", "archive"] as const).filter((setting) => input[setting] !== undefined);
  const wanted = { settings: settingsOf(input), fork, sets };
  if (fork !== null) {
    // If a different log has this name, the request is refused before any of that log's settings change.
    const outcome = await carryOut(at, createCommand(name, { ...wanted, existing: "match" }));
    if (outcome.fresh || sets.length === 0) return outcome;
  }
  return carryOut(at, createCommand(name, { ...wanted, existing: sets.length === 0 ? "keep" : "set" }));
}

const headers = {
  ETag: {
    description: "The tail token, for `If-Match` of an append.",
    schema: { type: "string" as const },
  },
  "Timberline-Tail": { description: "The next sequence number.", schema: { type: "integer" as const } },
  "Timberline-Index": {
    description: "The committed index as of which this is true.",
    schema: { type: "integer" as const },
  },
};

/** `GET` and `HEAD` of `…/logs/{log}`. */
export function describeRoute(routes: Routes, api: Api): void {
  const shared = {
    path: "/v1/logs/{log}",
    tags: ["logs"],
    allows: "read",
    problems: ["log-not-found", "log-gone"],
    params: logParams,
    query: z.strictObject(consistencyQuery),
  } as const satisfies Partial<Operation>;
  const get = {
    ...shared,
    method: "get",
    operationId: "describeLog",
    summary: "Describe a log",
    responses: {
      200: { description: "The log.", headers, content: { "application/json": { schema: logOutput } } },
      ...errorResponses,
    },
  } as const;
  describe(routes, {
    ...shared,
    method: "head",
    operationId: "headLog",
    summary: "A log's tail, in headers",
    responses: { 200: { description: "The log.", headers }, ...errorResponses },
  });
  serve(routes, get, async (c, { params, query }) => {
    const at = await visit(c, api, query.timeout_ms);
    const { log, index } = await describeLog(at, params.log, query, false);
    return c.json(logOf(log), 200, {
      "Cache-Control": "no-store",
      ETag: `"${log.tail}"`,
      "Timberline-Tail": String(log.tail),
      "Timberline-Index": String(index),
    });
  });
}

/** The name in a cursor. A search may pause at a system log. */
const lastName = z.union([logName, z.enum(systemLogs)]);

/** The most queries for one page. */
const stepsMax = 10;

const listQuery = z.strictObject({
  ...consistencyQuery,
  prefix: logPrefix.default("").openapi({
    description: "Only logs whose name begins with this. By default, all logs that the token allows.",
  }),
  contains: z
    .string()
    .max(LOG_NAME_LENGTH_MAX)
    .default("")
    .describe("Only logs whose name contains this, in upper or lower case."),
  forks_of: logName.optional().openapi({
    description: "Only the forks of this log. Only the newest 1,000 forks are found.",
  }),
  limit: naturalParameter(1, 1_000)
    .default(100)
    .openapi({ description: "The most logs in a page.", default: 100 }),
  cursor: z.string().optional().describe("The `cursor` of the page before."),
});

const logsOutput = z
  .object({
    logs: z.array(logOutput),
    prefix: z.string().describe("The names of all logs that were asked for begin with this."),
    cursor: z
      .string()
      .nullable()
      .describe("Asks for the next page; null on the last one. An earlier page may have few logs, or none."),
  })
  .openapi("Logs", { example: { logs: [logExample], prefix: "", cursor: null } });

/** `GET …/logs`. */
export function listRoute(routes: Routes, api: Api): void {
  serve(
    routes,
    {
      method: "get",
      path: "/v1/logs",
      operationId: "listLogs",
      summary: "List logs by name",
      tags: ["logs"],
      allows: authorizeList,
      security: [{ bearer: ["read"] }],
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
 * Lists up to `limit` + 1 logs: the extra one shows that a next page exists. A node looks at a few logs at a time, and serves
 * other requests in between.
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

/** `DELETE …/logs/{log}`. */
export function deleteRoute(routes: Routes, api: Api): void {
  serve(
    routes,
    {
      method: "delete",
      path: "/v1/logs/{log}",
      operationId: "deleteLog",
      summary: "Delete a log and its records",
      tags: ["logs"],
      allows: "admin",
      problems: ["log-not-found", "log-gone"],
      params: logParams,
      query: z.strictObject(deadlineQuery),
      responses: { 204: { description: "It is deleted." }, ...errorResponses },
    },
    async (c, { params, query }) => {
      await carryOut(await visit(c, api, query.timeout_ms), { kind: "delete", name: params.log });
      return c.body(null, 204);
    },
  );
}
