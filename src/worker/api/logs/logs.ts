// The routes that manage logs: create, describe, list, delete, trim, fence and close. They validate the
// request and build a command. Every check that depends on the log's state is left to the leader.

import type { Context } from "hono";
import { camelCased } from "../../../client/errors.ts";
import { withFingerprint } from "../../../log/fingerprint.ts";
import { LOG_NAME_LENGTH_MAX, systemLogs } from "../../../log/limits.ts";
import type { CreatedOutcome } from "../../../log/outcome.ts";
import { type Settings, settingKeys, settingsTable } from "../../../log/settings.ts";
import { createCommand, defaultSettings, incarnationTag } from "../../../log/state.ts";
import type { CloseCommand, FenceCommand, TrimCommand } from "../../../log/types.ts";
import { allows, assertAllowed, assertMayFork, type Grant } from "../../../protocol/auth/grant.ts";
import {
  consistencyQuery,
  fencingToken,
  logName,
  logParams,
  logPrefix,
  nativeProducerHeaders,
  producerFromHeaders,
} from "../../../protocol/http/parameters.ts";
import { ProblemError } from "../../../protocol/http/problem.ts";
import { invalidBody } from "../../../protocol/http/validation.ts";
import * as z from "../../../protocol/http/zod.ts";
import type { Description, LogsQuery, LogsResult } from "../../../protocol/transport/requests.ts";
import {
  fetchDescription as described,
  executeCommand,
  type Freshness,
  inEachShard,
  notOlderThan,
  queryShard,
  type RequestContext,
} from "../../../routing/context.ts";
import { hasPublicLogs } from "../../auth/anonymous.ts";
import { authenticate } from "../../auth/auth.ts";
import { executeCreation } from "../../auth/creation.ts";
import { credentialInHeader } from "../../auth/credential.ts";
import type { Route } from "../../http/api-app.ts";
import {
  jsonResponseDoc,
  missingLogProblems,
  queryWithTimeout,
  route,
  writeProblems,
} from "../../http/api-route.ts";
import { encodeListCursor, listQuery } from "../../http/query-and-headers.ts";
import type { AppEnv } from "../../http/request-context.ts";
import { purgeCachedPages } from "../../reading/page-cache.ts";
import { headerDoc } from "../../reading/page-header-docs.ts";
import { createdOutput, type LogInput, logExample, logInput, logOutput, toLogOutput } from "./schemas.ts";

/** `PUT …/logs/{log}`. */
export const createLog = route({
  summary: "Create a log, or change its settings",
  description:
    "Idempotent. An existing log keeps its records and settings, except `retention`, `archive` and " +
    "`public`, which are updated if you send them. A deleted log continues from its old tail, so " +
    "sequence numbers are never reused, unless you recreate it as a fork. With `fork`, an existing " +
    "log must be this same fork, and still open (`log-exists`). " +
    "Sending `retention`, `archive` or `public` is a write even if nothing changes, and renews `ttl_s`, " +
    "so avoid it before every append.\n\n" +
    "Any field but `content_type` needs `admin`, and so does recreating a deleted log. Without `read`, the " +
    "response has only `name` and `created`.",
  allows: "create",
  problems: [
    "log-exists",
    "log-gone",
    "log-incomplete",
    "source-not-found",
    "source-gone",
    "name-taken",
    "content-type-mismatch",
    "beyond-tail",
    "trimmed",
    "fork-too-deep",
    "storage-full",
    "quota-exceeded",
  ],
  params: logParams,
  body: logInput.optional(),
  responses: {
    200: jsonResponseDoc("The log already existed.", createdOutput),
    201: jsonResponseDoc("The log was created.", createdOutput),
  },
  async handle({ c, api, params: { log: name }, body = {}, grant, context }) {
    if (Object.keys(body).some((field) => field !== "content_type")) assertAllowed(grant, "admin", name);
    if (body.fork !== undefined) assertMayFork(grant, body.fork.source);
    if (body.public === true) assertMayPublish(c, grant, name);
    if (typeof body.expires_at === "number" && body.expires_at <= api.world.now())
      throw invalidBody([{ path: ["expires_at"], message: "must be in the future, in ms since the epoch" }]);
    const outcome = await create(await context(), grant, name, body);
    const log = allows(grant, "read", name) ? toLogOutput({ name, ...outcome }) : { name };
    return c.json({ ...log, created: outcome.fresh }, outcome.fresh ? 201 : 200);
  },
});

/** Everybody can read a public log, so only a caller who may read it can make it public. */
function assertMayPublish(c: Context<AppEnv>, grant: Grant, name: string): void {
  assertAllowed(grant, "read", name);
  if (!hasPublicLogs(c.env))
    throw invalidBody([{ path: ["public"], message: 'needs the variable TIMBERLINE_PUBLIC_LOGS = "on"' }]);
}

async function create(
  ctx: RequestContext,
  grant: Grant,
  name: string,
  { fork: asked, ...input }: LogInput,
): Promise<CreatedOutcome> {
  const { source, until = null } = asked ?? {};
  const fork = source === undefined ? null : { sourceName: source, anchor: until, subOffset: 0, at: null };
  const given = camelCased<Partial<Settings>>(input);
  const sets = settingKeys.filter((key) => key in given && settingsTable[key].isChangeable);
  const wanted = { settings: { ...defaultSettings, ...given }, fork, sets };
  if (fork !== null) {
    // First require a match. If an unrelated log has this name, going straight to "set" would change its
    // settings.
    const outcome = await executeCommand(ctx, createCommand(name, { ...wanted, existing: "match" }));
    if (outcome.fresh || sets.length === 0) return outcome;
  }
  return executeCreation(
    ctx,
    grant,
    createCommand(name, { ...wanted, existing: sets.length === 0 ? "keep" : "set" }),
  );
}

const tailHeaders = {
  ETag: headerDoc("string", "The tail token, for `If-Match` of an append."),
  "Timberline-Tail": headerDoc("integer", "The next sequence number."),
  "Timberline-Index": headerDoc("integer", "The commit index at which the log was read."),
  "Timberline-Incarnation": headerDoc("string", "Tells this log from earlier and later logs of its name."),
};

function describing(summary: string, answer: ReturnType<typeof jsonResponseDoc>): Route {
  return route({
    summary,
    allows: "read",
    problems: missingLogProblems,
    params: logParams,
    query: z.strictObject(consistencyQuery),
    responses: { 200: { ...answer, headers: tailHeaders } },
    async handle({ c, params, query, context }) {
      const { log, index } = await described(await context(), params.log, query, false);
      return c.json(toLogOutput(log), 200, {
        "Cache-Control": "no-store",
        ETag: `"${log.tail}"`,
        "Timberline-Tail": String(log.tail),
        "Timberline-Index": String(index),
        "Timberline-Incarnation": incarnationTag(log.log, log.state),
      });
    },
  });
}

/** `GET` and `HEAD` of `…/logs/{log}`. */
export const describeLog = describing("Describe a log", jsonResponseDoc("The log.", logOutput));
export const headLog = describing("Get a log's tail from the headers", { description: "The log." });

/** A cursor holds the last name that was scanned. That can be a system log, although lists hide those. */
const lastName = z.union([logName, z.enum(systemLogs)]);

/**
 * The most queries to each shard for one page. A search with few matches returns a short page, rather than
 * scanning all logs in one request.
 */
const STEPS_MAX = 10;

const logsQuery = z.strictObject({
  ...consistencyQuery,
  prefix: logPrefix.default("").meta({
    description: "Only logs whose name begins with this. By default, all logs that the token allows.",
  }),
  contains: z
    .string()
    .max(LOG_NAME_LENGTH_MAX)
    .default("")
    .describe("Only logs whose name contains this text, ignoring case."),
  forks_of: logName.optional().describe("Only the forks of this log. Only the newest 1,000 forks are found."),
  ...listQuery("logs", lastName),
});

const logsOutput = z
  .object({
    logs: z.array(logOutput),
    prefix: z.string().describe("The prefix that was used to filter the list."),
    actions: z
      .array(z.string())
      .describe("What the caller may do with these logs, such as `read`, `append` or `admin`."),
    cursor: z
      .string()
      .nullable()
      .describe(
        "The cursor for the next page, or null on the last page. Earlier pages may be short or empty.",
      ),
  })
  .meta({
    ...z.openApiName("Logs"),
    example: { logs: [logExample], prefix: "", actions: ["read"], cursor: null },
  });

/** `GET …/logs`. */
export const listLogs = route({
  summary: "List logs by name",
  allows: authorizeList,
  security: [{ bearer: ["read"] }],
  query: logsQuery,
  responses: { 200: jsonResponseDoc("Logs, in the order of their names.", logsOutput) },
  async handle({
    c,
    query: { contains, forks_of, limit, cursor: after = null, ...options },
    grant,
    context,
  }) {
    const prefix = options.prefix || grant.prefix;
    const query = { kind: "logs", prefix, contains, forksOf: forks_of ?? null, after } as const;
    const found = await listed(await context(), query, limit, options);
    const logs = found.logs.slice(0, limit).map(toLogOutput);
    const last = found.logs.length > limit ? logs.at(-1)?.name : found.next;
    return c.json({ logs, prefix, actions: grant.actions, cursor: last ? encodeListCursor(last) : null });
  },
});

type Listing = Omit<LogsQuery, "limit">;
type Listed = Pick<LogsResult, "logs" | "next">;

/**
 * Merges the lists of all shards. The page ends at the lowest name where any list was cut off. Suppose that
 * one shard's list stops at "f" and another's at "m". If the next page began after "m", it would skip the
 * first shard's log "g".
 */
async function listed(
  ctx: RequestContext,
  query: Listing,
  limit: number,
  options: Freshness,
): Promise<Listed> {
  const shards = ctx.api.membership.shards(ctx.shard)?.length ?? 1;
  // Names are not spread evenly over the shards. Ask each for some extra, so that most pages are full.
  const share = Math.min(limit, Math.ceil((1.5 * limit) / shards) + 10);
  const lists = await inEachShard(ctx, (shard) => listedIn(shard, query, share, options));
  const [next = null] = lists.flatMap(({ next }) => next ?? []).sort();
  // A log that a split has just moved may be in two lists. The new shard's list comes later, so its newer
  // description wins.
  const byName = new Map(lists.flatMap(({ logs }) => logs).map((log) => [log.name, log]));
  const logs = [...byName.values()].filter(({ name }) => next === null || name <= next);
  return { logs: logs.sort((a, b) => (a.name < b.name ? -1 : 1)), next };
}

/**
 * Lists up to `limit` + 1 logs of a shard: the extra one shows that a next page exists. A node looks at a few
 * logs at a time, and serves other requests in between.
 */
async function listedIn(
  ctx: RequestContext,
  query: Listing,
  limit: number,
  options: Freshness,
): Promise<Listed> {
  const logs: Description[] = [];
  let next = query.after;
  let freshness = options;
  for (let step = 0; step < STEPS_MAX && logs.length <= limit; step += 1) {
    const few = { ...query, after: next, limit: limit + 1 - logs.length };
    const { result, index } = await queryShard(ctx, few, freshness);
    logs.push(...result.logs.filter(({ name }) => !systemLogs.includes(name)));
    next = result.next;
    if (next === null) break;
    // Any node that has committed this index is fresh enough for the next step, without asking the leader.
    freshness = notOlderThan(index);
  }
  return { logs, next };
}

/** Without a prefix, the list shows all logs that the token covers. */
export async function authorizeList(c: Context<AppEnv>): Promise<Grant> {
  const grant = await authenticate(c, credentialInHeader(c));
  assertAllowed(grant, "read", c.req.query("prefix") || grant.prefix);
  return grant;
}

const incarnationQuery = queryWithTimeout({
  incarnation: z
    .string()
    .min(1)
    .max(40)
    .optional()
    .describe("The log's `Timberline-Incarnation`. Any other log of this name answers `overtaken`."),
});

/** `DELETE …/logs/{log}`. */
export const deleteLog = route({
  summary: "Delete a log and its records",
  allows: "admin",
  problems: missingLogProblems,
  params: logParams,
  query: incarnationQuery,
  responses: { 204: { description: "The log is deleted." } },
  async handle({ c, params, query: { incarnation }, context }) {
    await executeCommand(await context(), { kind: "delete", name: params.log, incarnation });
    purgeCachedPages(c, params.log);
    return c.body(null, 204);
  },
});

export const changedOutput = z
  .object({
    ...logOutput.pick({ earliest: true, tail: true, closed: true, fencing_token: true }).shape,
    duplicate: z
      .boolean()
      .describe("True if the producer had already closed the log, or an earlier fence had set this token."),
  })
  .meta({
    ...z.openApiName("LogChanged"),
    example: { earliest: 1, tail: 2, closed: false, fencing_token: null, duplicate: false },
  });

const changed = { 200: jsonResponseDoc("The log's state after the change.", changedOutput) };

const trimInput = z
  .strictObject({
    before: z.int().min(0).describe("Records before this sequence number are dropped."),
    force: z
      .boolean()
      .optional()
      .describe("Drop even records that a handler with state has not handled. They become a dead letter."),
  })
  .meta({ ...z.openApiName("TrimInput"), example: { before: 1 } });

/** `POST …/logs/{log}/trim`. */
export const trimLog = route({
  summary: "Trim the oldest records",
  description: "A trim can't be undone. Idempotent. `force` needs `admin` on all logs.",
  allows: "admin",
  problems: [...writeProblems, "beyond-tail", "unhandled-records"],
  params: logParams,
  query: incarnationQuery,
  body: trimInput,
  responses: changed,
  async handle({ c, params: { log: name }, query: { incarnation }, body, grant, context }) {
    // A tenant could otherwise drop a debit before it reaches the balance, and keep that balance.
    if (body.force && !allows(grant, "admin", ""))
      throw new ProblemError("forbidden", "To force a trim, the token must allow `admin` on all logs.");
    const answer = await change(await context(), { kind: "trim", name, incarnation, ...body });
    purgeCachedPages(c, name);
    return answer;
  },
});

const fenceInput = z
  .strictObject({
    token: fencingToken
      .nullable()
      .describe(
        "The new token, or null to remove it. Appends with a different token are refused from now on.",
      ),
    expected: fencingToken
      .nullable()
      .optional()
      .describe("Change the token only if this is the current one. Use null to require that there is none."),
  })
  .meta({ ...z.openApiName("FenceInput"), example: { token: "writer-2" } });

/** `POST …/logs/{log}/fence`. */
export const fenceLog = route({
  summary: "Set the fencing token",
  description:
    "Writers that send another token are refused from now on. Writers that send none are not. The " +
    "answer shows the log at the moment when the token took effect, even if the fence is repeated.",
  allows: ["append", "read"],
  problems: [...writeProblems, "fenced"],
  params: logParams,
  body: fenceInput,
  responses: changed,
  async handle({ params: { log: name }, body: { token, expected }, context }) {
    return change(await context(), {
      kind: "fence",
      name,
      token,
      ...(expected !== undefined && { expected }),
    });
  },
});

/** `POST …/logs/{log}/close`. */
export const closeLog = route({
  summary: "Close a log",
  description:
    "The log permanently stops accepting records, and its readers learn that it has ended. " +
    "Idempotent. With a producer's headers, the close is that producer's next batch: if another " +
    "client has closed the log, the answer is `log-closed`. `admin` allows this too.",
  allows: "close",
  problems: [
    ...writeProblems,
    "log-closed",
    "stale-producer-epoch",
    "producer-sequence-gap",
    "batch-mismatch",
  ],
  params: logParams,
  headers: z.object(nativeProducerHeaders),
  // Refuse any field in the body. The sender probably meant a condition, and a close can't be undone.
  body: z.strictObject({}).optional(),
  responses: changed,
  async handle({ params: { log: name }, headers, context }) {
    const producer = withFingerprint(producerFromHeaders(headers));
    return change(await context(), { kind: "close", name, producer });
  },
});

/** Executes a change, and answers with the log's state after it. */
async function change(
  ctx: RequestContext,
  command: TrimCommand | CloseCommand | FenceCommand,
): Promise<Response> {
  const { tail, state, duplicate } = await executeCommand(ctx, command);
  const { earliest, closed, fencingToken: fencing_token } = state;
  const output: z.infer<typeof changedOutput> = { earliest, tail, closed, fencing_token, duplicate };
  return Response.json(output);
}
