import type { JWTPayload } from "jose";
import { decodeJwt } from "jose/jwt/decode";
import type { Limits } from "../client/cluster.ts";
import { camelCased } from "../client/errors.ts";
import { time } from "./numbers.ts";
import { limitsText } from "./tenants.ts";

/** What a signed token says (docs/reference/authorization.md). */
export interface Permissions {
  readonly actions: readonly string[];
  readonly prefix: string;
  readonly cluster: string;
  /** ms since the epoch; null: never. */
  readonly expiresAt: number | null;
  readonly limits?: Partial<Limits>;
}

/** The permissions that a token claims; null: it has none, as an admin token. Only the server knows whether it is genuine. */
export function signedPermissions(token: string): Permissions | null {
  const { exp, actions, prefix, cluster = "main", limits } = claimsOf(token);
  if (!Array.isArray(actions) || typeof prefix !== "string") return null;
  return {
    actions,
    prefix,
    cluster: String(cluster),
    expiresAt: exp === undefined ? null : exp * 1_000,
    ...(limits !== undefined && { limits: camelCased<object>(Object(limits)) }),
  };
}

export function permissionsText({ actions, prefix, cluster, expiresAt, limits = {} }: Permissions): string {
  const logs = prefix === "" ? "all logs" : `logs whose names begin with ${prefix}`;
  const end = expiresAt === null ? "It never expires." : expiryText(expiresAt);
  const limited = limitsText(limits);
  return `Allows ${actions.join(", ") || "nothing"}, on ${logs} of the cluster ${cluster}. ${limited && `Limits: ${limited}. `}${end}`;
}

function expiryText(at: number): string {
  return `It ${at > Date.now() ? "expires" : "has expired:"} ${time(at)}.`;
}

function claimsOf(token: string): JWTPayload {
  try {
    return decodeJwt(token);
  } catch {
    return {};
  }
}
