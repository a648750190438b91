import { sign, verify } from "hono/jwt";
import * as z from "../http/zod.ts";
import { fenced, Refusal } from "./refusal.ts";
import type { Subscription, WakeRef } from "./state.ts";
import { wakeNamed } from "./wake-transitions.ts";

/**
 * The claims of a token, for one wake of one subscription (Durable Streams §12.9). The token has no expiry. It is valid while its
 * wake is in flight: until the lease ends, however often the lease is extended.
 */
const claims = z.object({
  sub: z.string(),
  /** The tenant that got the token: the worker that claimed, or the creator of a webhook. */
  prefix: z.string(),
  /** The end of the lease when the token was made, ms since the epoch. */
  until: z.number(),
  incarnation: z.string(),
  generation: z.int(),
  wake_id: z.string(),
});

type Claims = z.infer<typeof claims>;

/** A token counts as old once this time has passed since its `until`, ms. Few leases are extended for longer. */
const oldAfterMs = 600_000;

/** The token for the wake in flight, for the tenant `prefix`. */
export function mintToken(
  subscription: Subscription,
  secret: string,
  prefix = subscription.prefix,
): Promise<string> {
  const { id: sub, incarnation, generation, wake } = subscription;
  if (!wake?.lease) throw new Error("a token was asked for without a lease");
  const { until } = wake.lease;
  return sign({ sub, prefix, until, incarnation, generation, wake_id: wake.id }, secret, "HS256");
}

/**
 * The tenant whose quota pays for requests with this token. Nothing revokes a token, so the old tokens of a tenant use a separate
 * quota, under a name that can't be a prefix. Otherwise any former worker could always slow its tenant down.
 */
export function chargedTenant({ prefix, until }: Claims, now: number): string {
  return now > until + oldAfterMs ? `${prefix}\0old wakes` : prefix;
}

/** The claims of a token; null if it is not a valid token of a wake. */
export async function claimsOf(token: string, secret: string): Promise<Claims | null> {
  try {
    return claims.safeParse(await verify(token, secret, "HS256")).data ?? null;
  } catch {
    return null;
  }
}

/** Throws `Refusal` unless the token is valid for the wake that is asked for, and that wake is in flight (§7.3). */
export async function assertToken(
  token: string,
  secret: string,
  subscription: Subscription,
  asked: WakeRef,
): Promise<void> {
  const claimed = await claimsOf(token, secret);
  const isOfThis = claimed?.sub === subscription.id && claimed.incarnation === subscription.incarnation;
  if (!isOfThis) throw new Refusal("TOKEN_INVALID", "The token is not one for this subscription.");
  const isAsked = claimed.generation === asked.generation && claimed.wake_id === asked.wakeId;
  if (!isAsked || wakeNamed(subscription, asked) === null) throw fenced();
}
