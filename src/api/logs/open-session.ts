import type { Context } from "hono";
import { assertAllowed, authenticate, type Grant } from "../../http/auth/auth.ts";
import { credentialOfFollower, isUpgrade } from "../../http/auth/credential.ts";
import type { AppEnv } from "../../http/env.ts";
import { accessTokenQuery, logName } from "../../http/parameters.ts";
import { Problem } from "../../http/problem.ts";
import { clusterNameIn } from "../../http/scope.ts";
import * as z from "../../http/zod.ts";
import { LOG_NAME_LENGTH_MAX } from "../../log/limits.ts";
import { route } from "../../routing/api-route.ts";
import { askGroup, notOlderThan } from "../../routing/visit.ts";
import { clientMessage } from "../../sessions/input.ts";
import { openSocket, protocolOf, upgradeRequired } from "../../sessions/open-socket.ts";
import { serverMessage } from "../../sessions/output.ts";
import { messageDocs } from "./follow.ts";

/** A cluster is one Raft group, so every log leads to the same nodes. Clients name a log in case that changes (decision 23). */
const sessionLog = logName.optional().openapi({
  description:
    "A log that the session is for; it need not exist. Today a session reaches all logs of its cluster. A later version may refuse logs that are not in the same Raft group as this log.",
});

/** `GET …/sessions`: a WebSocket that appends to many logs and follows many. */
export const openSession = route({
  summary: "Append to many logs and follow many over one WebSocket",
  description: `Appends are pipelined and acknowledged in their order; tails have credit. The sub-protocol is \`timberline.v1\`; a second sub-protocol, \`timberline.bearer.\` followed by a token in base64url, can replace \`Authorization\`. ${messageDocs}`,
  allows: grantOf,
  security: [{ bearer: ["read", "append"] }],
  problems: ["upgrade-required"],
  query: z.strictObject({ log: sessionLog, ...accessTokenQuery }),
  responses: { 101: { description: "The session has begun." } },
  schemas: { SessionClientMessage: clientMessage, SessionServerMessage: serverMessage },
  async handle({ c, grant, visit }) {
    if (!isUpgrade(c)) throw upgradeRequired("A session is a WebSocket.");
    const protocol = protocolOf(c);
    const at = await visit();
    // This query creates `main` if it does not exist yet, and finds out the members.
    await askGroup(at, { kind: "names", prefix: "", after: null, limit: 1 }, notOlderThan(0));
    return openSocket(at, { face: "session", grant, protocol, position: null });
  },
});

/** A token that may neither read nor append in this cluster can't open a session. */
async function grantOf(c: Context<AppEnv>): Promise<Grant> {
  const grant = await authenticate(c, credentialOfFollower(c, false));
  const action = grant.actions.find((one) => one !== "admin") ?? "read";
  assertAllowed(grant, action, clusterNameIn(c), grant.prefix);
  if (grant.prefix.length <= LOG_NAME_LENGTH_MAX) return grant;
  throw new Problem("forbidden", "No log's name begins with the token's prefix.");
}
