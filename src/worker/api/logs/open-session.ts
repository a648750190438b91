import type { Context } from "hono";
import { LOG_NAME_LENGTH_MAX } from "../../../log/limits.ts";
import { assertAllowed, type Grant } from "../../../protocol/auth/grant.ts";
import { logName } from "../../../protocol/http/parameters.ts";
import { ProblemError } from "../../../protocol/http/problem.ts";
import * as z from "../../../protocol/http/zod.ts";
import { clientMessage } from "../../../protocol/sessions/input.ts";
import { serverMessage } from "../../../protocol/sessions/output.ts";
import { SESSION_PROTOCOL } from "../../../protocol/sessions/protocol.ts";
import {
  linearizableRead,
  notOlderThan,
  queryLog,
  queryShard,
  type RequestContext,
} from "../../../routing/context.ts";
import type { LogLocation } from "../../../routing/shards.ts";
import { authenticate } from "../../auth/auth.ts";
import { credentialOfReader, isUpgrade, offeredProtocols } from "../../auth/credential.ts";
import { route } from "../../http/api-route.ts";
import { accessTokenQuery } from "../../http/query-and-headers.ts";
import type { AppEnv } from "../../http/request-context.ts";
import { openNearestSocket } from "../../reading/open-socket.ts";

const sessionLog = logName.optional().meta({
  description:
    "In a cluster with several shards, a session can only reach the logs of one shard. Name a log to " +
    "select its shard. The log need not exist. The default is the first shard.",
});

/** `GET …/sessions`: a WebSocket that appends to many logs and follows many. */
export const openSession = route({
  summary: "Append to many logs and follow many over one WebSocket",
  description:
    "Appends are pipelined and acknowledged in order. Live readers use credit for flow control. The " +
    "sub-protocol is `timberline.v1`. A second sub-protocol, `timberline.bearer.` followed by a token " +
    "in base64url, can replace `Authorization`. Each message is a JSON text: a " +
    "`#/components/schemas/SessionClientMessage` from the client, a " +
    "`#/components/schemas/SessionServerMessage` from the node.",
  allows: grantOf,
  security: [{ bearer: ["read"] }, { bearer: ["append"] }, { bearer: ["state"] }],
  problems: ["upgrade-required"],
  query: z.strictObject({ log: sessionLog, ...accessTokenQuery }),
  responses: { 101: { description: "The session has begun." } },
  schemas: { SessionClientMessage: clientMessage, SessionServerMessage: serverMessage },
  async handle({ c, query, grant, context }) {
    if (!isUpgrade(c)) throw upgradeRequired("A session is a WebSocket.");
    const protocol = protocolOf(c);
    const ctx = await context();
    // Ignore a log outside the token's prefix, so that a tenant can't learn which shard has another tenant's
    // log.
    const log = query.log?.startsWith(grant.prefix) ? query.log : null;
    const { shard, alias: slot } = await locate(ctx, log);
    const alias = log === null || slot === null ? {} : { alias: { log, slot } };
    return openNearestSocket(
      { ...ctx, shard },
      { kind: "session", grant, protocol, position: null, ...alias },
    );
  },
});

/**
 * Finds the shard of a log, or the first shard if `log` is null. As a side effect, the query bootstraps the
 * cluster if necessary, and discovers its members.
 */
async function locate(ctx: RequestContext, log: string | null): Promise<LogLocation> {
  if (log === null) {
    await queryShard(ctx, { kind: "names", prefix: "", after: null, limit: 1 }, notOlderThan(0));
    return { shard: ctx.shard, alias: null };
  }
  const query = { kind: "describe", name: log } as const;
  const found = await queryLog(ctx, query, notOlderThan(0));
  if (found.result.kind !== "log-not-found" || !ctx.api.membership.hasSeveral(found.shard)) return found;
  // A fork lives in its source's shard, and an alias points there. A lagging node may not have that alias
  // yet, so a client that got `moved` would reconnect to the same wrong shard. Confirm with a linearizable
  // read.
  return queryLog(ctx, query, linearizableRead);
}

/** A session needs an action that it can serve. */
async function grantOf(c: Context<AppEnv>): Promise<Grant> {
  const grant = await authenticate(c, credentialOfReader(c, false));
  const action = grant.actions.find((one) => one === "read" || one === "append" || one === "state") ?? "read";
  assertAllowed(grant, action, grant.prefix);
  if (grant.prefix.length <= LOG_NAME_LENGTH_MAX) return grant;
  throw new ProblemError("forbidden", "No log's name begins with the token's prefix.");
}

/** The sub-protocol to agree on, or null if the client names none. Throws the problem `upgrade-required`. */
function protocolOf(c: Context<AppEnv>): string | null {
  const offered = offeredProtocols(c);
  if (offered === null) return null;
  if (offered.includes(SESSION_PROTOCOL)) return SESSION_PROTOCOL;
  // An offered sub-protocol may be a token, so the problem does not list the offered ones.
  throw upgradeRequired(`The client must offer the sub-protocol ${SESSION_PROTOCOL}.`);
}

/** The problem for a request that is not a WebSocket, or names another sub-protocol. */
function upgradeRequired(detail: string): ProblemError {
  const headers = { Upgrade: "websocket", Connection: "Upgrade" };
  return new ProblemError("upgrade-required", detail, { headers });
}
