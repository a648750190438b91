import { decodeProtectedHeader, errors, type JWTPayload, type JWTVerifyOptions, jwtVerify } from "jose";
import { secretsOf } from "../../protocol/auth/secrets.ts";
import { ProblemError } from "../../protocol/http/problem.ts";
import type { Env } from "../../protocol/platform/env.ts";
import { providerKeys } from "./provider-keys.ts";

/** How far the issuer's clock may be off, in seconds. */
export const CLOCK_TOLERANCE_S = 5;

/**
 * The allowed algorithms for each kind of key. If a token could choose freely, an attacker could use `none`,
 * or sign with HS256 and the provider's public key as the secret.
 */
const algorithms = { secret: ["HS256"], provider: ["RS256", "ES256", "EdDSA"] };

interface Verified {
  readonly payload: JWTPayload;
  /** Absent if an identity provider has signed the token. */
  readonly secret?: string;
}

/**
 * Verifies a JWT (RFC 7519) and returns its claims. `keysUrl` comes from `keysUrlOf`. Throws the problems
 * `unauthorized` and `unavailable`.
 */
export async function verifyToken(token: string, env: Env, keysUrl: string | null): Promise<Verified> {
  try {
    return await verify(token, env, keysUrl);
  } catch (error) {
    if (error instanceof ProblemError) throw error;
    throw unauthorized(reasonOf(error), error);
  }
}

async function verify(token: string, env: Env, keysUrl: string | null): Promise<Verified> {
  const { TIMBERLINE_JWT_ISSUER: issuer, TIMBERLINE_JWT_AUDIENCE: audience } = env;
  const expected = {
    clockTolerance: CLOCK_TOLERANCE_S,
    ...(issuer && { issuer }),
    ...(audience && { audience }),
  };
  const { alg = "" } = decodeProtectedHeader(token);
  if (algorithms.secret.includes(alg)) return bySecret(token, env, expected);
  if (keysUrl === null || !algorithms.provider.includes(alg)) throw new errors.JOSEAlgNotAllowed();
  const options = { ...expected, algorithms: algorithms.provider };
  return jwtVerify(token, providerKeys(keysUrl).keyOf, options);
}

async function bySecret(token: string, env: Env, expected: JWTVerifyOptions): Promise<Verified> {
  const options = { ...expected, algorithms: algorithms.secret };
  for (const secret of secretsOf(env, "TIMBERLINE_JWT_SECRET")) {
    try {
      return { ...(await jwtVerify(token, await keyOf(secret), options)), secret };
    } catch (error) {
      if (!(error instanceof errors.JWSSignatureVerificationFailed)) throw error;
    }
  }
  throw new errors.JWSSignatureVerificationFailed();
}

/** The keys of the configured secrets. Importing a key costs more than checking a signature. */
const keys = new Map<string, CryptoKey>();

async function keyOf(secret: string): Promise<CryptoKey> {
  const hmac = { name: "HMAC", hash: "SHA-256" };
  const key =
    keys.get(secret) ??
    (await crypto.subtle.importKey("raw", new TextEncoder().encode(secret), hmac, false, ["verify"]));
  keys.set(secret, key);
  return key;
}

/** Why a token is refused. Only a token with a valid signature gets an exact reason. */
function reasonOf(error: unknown): string {
  if (error instanceof errors.JWTExpired) return "The token has expired.";
  if (error instanceof errors.JWTClaimValidationFailed)
    return error.claim === "nbf"
      ? "The token is not valid yet."
      : `The token is not for this server: its claim "${error.claim}" is missing or has the wrong value.`;
  if (error instanceof errors.JWKSNoMatchingKey)
    return "The token is not signed by any of the identity provider's keys.";
  if (error instanceof errors.JWKSMultipleMatchingKeys)
    return "The token does not say (`kid`) which of the identity provider's keys it is signed by.";
  return "The token is not valid.";
}

/** The problem for a request without an accepted token (RFC 6750 §3). */
export function unauthorized(detail: string, cause?: unknown): ProblemError {
  return new ProblemError("unauthorized", detail, { headers: { "WWW-Authenticate": "Bearer" }, cause });
}
