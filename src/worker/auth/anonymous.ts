import type { Context } from "hono";
import type { Grant } from "../../protocol/auth/grant.ts";
import { ProblemError } from "../../protocol/http/problem.ts";
import type { Env } from "../../protocol/platform/env.ts";
import type { AppEnv } from "../http/request-context.ts";
import { authorize } from "./auth.ts";
import type { Credential } from "./credential.ts";

/**
 * The tenant of all anonymous readers, who may read only public logs. No log's name can begin with a
 * parenthesis, so it can't clash with a real tenant.
 */
export const ANONYMOUS = "(public)";

const anonymous: Grant = { actions: [], prefix: ANONYMOUS, expiresAt: null };

export const hasPublicLogs = (env: Env): boolean => env.TIMBERLINE_PUBLIC_LOGS === "on";

/**
 * Like `authorize` for `read`, but a caller without permission continues as an anonymous reader. We don't
 * know yet whether the log is public, so the error is saved in the context variable `refusal`, and thrown
 * later if it is not.
 *
 * An invalid token is refused immediately, so that its client knows to fetch a new one.
 */
export async function authorizeReader(
  c: Context<AppEnv>,
  log: string,
  credential: Credential | null,
): Promise<Grant> {
  try {
    return await authorize(c, "read", log, credential);
  } catch (error) {
    if (!(error instanceof ProblemError) || !hasPublicLogs(c.env)) throw error;
    const isUnknown = error.kind === "unauthorized" && credential === null;
    if (!isUnknown && error.kind !== "forbidden") throw error;
    if (c.get("tenant") === undefined) await c.get("admit")?.(c, ANONYMOUS);
    c.set("tenant", ANONYMOUS);
    c.set("subject", undefined);
    c.set("refusal", error);
    return anonymous;
  }
}

/**
 * The address of a request's sender, as Cloudflare reports it, or undefined on other platforms. Only the
 * first 64 bits of an IPv6 address count, because a host chooses the rest itself (RFC 8981).
 */
export function clientAddressOf({ headers }: Request): string | undefined {
  const address = headers.get("CF-Connecting-IP") ?? undefined;
  if (!address?.includes(":")) return address;
  const [before = [], after = []] = address.split("::").map((part) => part.split(":").filter(Boolean));
  const zeros = Array.from({ length: 8 - before.length - after.length }, () => "0");
  return [...before, ...zeros, ...after].slice(0, 4).join(":");
}
