// Decides who a caller is and what it may do. The admin token is tried first, and then either the site's own
// `authorize` function or a signed token. If none of these is configured, a local cluster allows every
// request, and a deployed one refuses every request.

import type { Context } from "hono";
import { timingSafeEqual } from "hono/utils/buffer";
import type { JWTPayload } from "jose";
import { snakeCase, snakeCased } from "../../client/errors.ts";
import { CALLS_PER_SECOND_MIN, type CallRate } from "../../log/call-rate.ts";
import { fingerprintOf } from "../../log/fingerprint.ts";
import { requiresToken } from "../../protocol/auth/asks-for-token.ts";
import { callRateSchema, claimsSchema } from "../../protocol/auth/claims.ts";
import {
  type Action,
  adminGrant,
  assertAllowed,
  type Grant,
  type Permissions,
} from "../../protocol/auth/grant.ts";
import { secretsOf } from "../../protocol/auth/secrets.ts";
import { LOOKS_LIKE_SECONDS, looksLikeSeconds } from "../../protocol/http/instant.ts";
import { ProblemError } from "../../protocol/http/problem.ts";
import { type Env, isAuthDisabled } from "../../protocol/platform/env.ts";
import { keysUrlOf } from "../../protocol/platform/variables.ts";
import { isLocal } from "../../protocol/platform/vars.ts";
import { withoutForeignCookie } from "../http/origins.ts";
import type { AppEnv } from "../http/request-context.ts";
import { ACCESS_TOKEN, type Credential, credentialInHeader, QUERY_TOKEN_S } from "./credential.ts";
import { CLOCK_TOLERANCE_S, unauthorized, verifyToken } from "./signed-token.ts";

/**
 * Returns the caller's permissions, after checking that they allow this action. Throws the problems
 * `unauthorized`, `forbidden`, `misconfigured` and `invalid-request`. `log` may be a prefix of names.
 */
export async function authorize(
  c: Context<AppEnv>,
  action: Action,
  log: string,
  credential: Credential | null = credentialInHeader(c),
): Promise<Grant> {
  const grant = await authenticate(c, credential);
  assertAllowed(grant, action, log);
  return grant;
}

/**
 * Returns the caller's permissions, from its token or the site's own login, and waits for its tenant's quota.
 * Throws `unauthorized`, `misconfigured`, `unavailable`, `too-many-requests` and, for a token in the query or
 * a reserved prefix, `forbidden`.
 */
export async function authenticate(c: Context<AppEnv>, credential: Credential | null): Promise<Grant> {
  const grant = await grantIn(c, credential);
  if (grant.expiresAt !== null && grant.expiresAt <= Date.now())
    throw unauthorized("The caller's permissions have expired.");
  c.set("subject", subjectIn(grant));
  if (c.get("tenant") === undefined) await c.get("admit")?.(c, grant.prefix);
  c.set("tenant", grant.prefix);
  c.set("limits", grant.limits);
  return grant;
}

const SUBJECT_LENGTH_MAX = 255;

/**
 * The name under which a user's share is counted. It must fit into a socket's attachment, and nothing has
 * checked a token's `sub` yet. So an invalid subject is replaced with its digest.
 */
function subjectIn({ subject }: Grant): string | undefined {
  if (!subject) return undefined;
  const fits = typeof subject === "string" && subject.length <= SUBJECT_LENGTH_MAX && subject.isWellFormed();
  return fits ? subject : fingerprintOf(new TextEncoder().encode(JSON.stringify(subject)));
}

async function grantIn(c: Context<AppEnv>, credential: Credential | null): Promise<Grant> {
  const { env, req } = c;
  // The admin token comes first: an operator needs it most when the site's login is broken.
  if (credential !== null && (await isAdminToken(credential.token, env))) {
    if (credential.isInQuery) assertShortLived(adminGrant);
    c.set("secret", credential.token);
    return adminGrant;
  }
  if (env.mount?.authorize) return grantBySite(await env.mount.authorize(withoutForeignCookie(req.raw)));
  assertConfigured(env);
  if (isAuthDisabled(env)) return adminGrant;
  const keysUrl = keysUrlOf(env);
  if (credential === null) throw unauthorized("The request carries no bearer token.");
  const { payload, secret } = await verifyToken(credential.token, env, keysUrl);
  c.set("secret", secret);
  const grant = grantOf(payload, env);
  if (credential.isInQuery) assertShortLived(grant);
  return grant;
}

function grantBySite(permissions: Permissions | null): Grant {
  if (!permissions)
    throw unauthorized(
      "The site's `authorize` does not know the caller. The only other way to authenticate here is " +
        "the secret TIMBERLINE_ADMIN_TOKEN.",
    );
  assertWellTyped(permissions);
  const { actions, prefix, subject, expiresAt = null, limits, callRate } = permissions;
  if (expiresAt !== null && looksLikeSeconds(expiresAt))
    throw new ProblemError("misconfigured", `The \`expiresAt\` of \`authorize\` ${LOOKS_LIKE_SECONDS}.`);
  const grant = {
    actions,
    prefix,
    subject: subject ?? undefined,
    expiresAt,
    ...(callRate && { callRate: rateBySite(callRate) }),
  };
  if (!limits) return grant;
  const { appendsPerSecond = null, bytes = null, logs = null } = limits;
  return { ...grant, limits: { appendsPerSecond, bytes, logs } };
}

/**
 * Suppose that a site in plain JavaScript returns a `Date` as `expiresAt`. It would reach the node as text,
 * and the session would never expire. Throws `misconfigured`.
 */
function assertWellTyped({ actions, prefix, subject, expiresAt, limits }: Permissions): void {
  const mistake = (field: string, type: string) =>
    new ProblemError("misconfigured", `The \`${field}\` of \`authorize\` must be ${type}.`);
  const isText = (value: unknown) => typeof value === "string";
  const isNumberOrUnset = (value: unknown) => typeof (value ?? 0) === "number" && !Number.isNaN(value);
  if (!Array.isArray(actions) || !actions.every(isText)) throw mistake("actions", "an array of strings");
  if (!isText(prefix)) throw mistake("prefix", "a string");
  if (subject === undefined) throw mistake("subject", "the user's id, or null if the caller is not a user");
  if (!isNumberOrUnset(expiresAt)) throw mistake("expiresAt", "a number of milliseconds");
  if (![limits?.appendsPerSecond, limits?.bytes, limits?.logs].every(isNumberOrUnset))
    throw mistake("limits", "numbers");
}

const CALL_RATE_RULE =
  "accepts only the positive whole numbers burstCalls, burstBytes and bytesPerSecond, " +
  `and a callsPerSecond of at least ${CALLS_PER_SECOND_MIN}.`;

/** Suppose that the site takes a rate from a variable that is not set. With `NaN`, no limit would apply. */
function rateBySite(rate: Partial<CallRate>): CallRate {
  const { data } = callRateSchema.safeParse(snakeCased(rate));
  if (data) return data;
  throw new ProblemError("misconfigured", `The \`callRate\` of \`authorize\` ${CALL_RATE_RULE}`);
}

/** If no tokens are configured, only a local cluster serves requests. Throws `misconfigured`. */
function assertConfigured(env: Env): void {
  if (env.mount?.authorize || requiresToken(env) || isLocal(env)) return;
  const how =
    "On your own machine, put the line TIMBERLINE_ADMIN_TOKEN=<a secret> into .dev.vars. " +
    "For a deployment, run `wrangler secret put TIMBERLINE_ADMIN_TOKEN`. " +
    "With cf, declare it as `bindings.secret()`, and deploy with --secrets-file. " +
    "TIMBERLINE_JWT_SECRET or TIMBERLINE_JWKS_URL works too.";
  throw new ProblemError("misconfigured", `No secret is configured, so every request is refused. ${how}`);
}

async function isAdminToken(token: string, env: Env): Promise<boolean> {
  for (const adminToken of secretsOf(env, "TIMBERLINE_ADMIN_TOKEN"))
    if (await timingSafeEqual(token, adminToken)) return true;
  return false;
}

function grantOf({ exp, sub: subject, ...payload }: JWTPayload, env: Env): Grant {
  const claim = env.TIMBERLINE_JWT_CLAIM || null;
  const parsed = claimsSchema.safeParse(claim === null ? payload : payload[claim]);
  if (parsed.error?.issues.every(({ path }) => path[0] === "limits"))
    throw unauthorized(
      "The claim `limits` accepts only the whole numbers appends_per_second, bytes and logs.",
    );
  if (parsed.error?.issues.some(({ path }) => path[0] === "call_rate"))
    throw unauthorized(`The claim \`call_rate\` ${snakeCase(CALL_RATE_RULE)}`);
  if (!parsed.success) {
    const known = adminGrant.actions.join(", ");
    const where = claim === null ? "" : ` in "${claim}"`;
    throw unauthorized(`The token lacks the claims \`actions\` (a list of ${known}) and \`prefix\`${where}.`);
  }
  const { call_rate: callRate, ...granted } = parsed.data;
  const expiresAt = exp === undefined ? null : (exp + CLOCK_TOLERANCE_S) * 1_000;
  return { ...granted, subject, expiresAt, ...(callRate && { callRate }) };
}

/** A token in a URL must expire soon, because others may find the URL later. */
function assertShortLived({ expiresAt }: Grant): void {
  // The tolerance counts twice: the issuer's clock may be ahead, and `expiresAt` includes the tolerance
  // already.
  const validMs = (QUERY_TOKEN_S + 2 * CLOCK_TOLERANCE_S) * 1_000;
  if (expiresAt !== null && expiresAt <= Date.now() + validMs) return;
  const detail = `A token in the query (${ACCESS_TOKEN}) must expire within an hour, as URLs get stored.`;
  throw new ProblemError("forbidden", detail);
}
