import { formatOffset } from "../http/stream-offset.ts";
import type * as z from "../http/zod.ts";
import { type EndsByPath, isPending } from "./links.ts";
import type { StreamInfo, subscriptionOutput, subscriptionsOutput } from "./output.ts";
import type { Link, Subscription } from "./state.ts";
import { isStopped } from "./wake-transitions.ts";

/** A subscription, as shown to clients (§6.3). `kid` names the signing key; null: it has no webhook. */
export function subscriptionOf(
  subscription: Subscription,
  kid: string | null,
): z.infer<typeof subscriptionOutput> {
  const { id, configuration, links, overflows, createdAt, retry, streamRoot } = subscription;
  const { type, pattern, webhookUrl, wakeStream, leaseTtlMs, description } = configuration;
  const signing =
    kid === null
      ? {}
      : { signing: { alg: "ed25519" as const, kid, jwks_url: `${streamRoot}/__ds/jwks.json` } };
  return {
    id,
    subscription_id: id,
    type,
    pattern,
    streams: links.map(cursorOf),
    streams_complete: !overflows,
    webhook: webhookUrl === null ? null : { url: webhookUrl, ...signing },
    wake_stream: wakeStream,
    lease_ttl_ms: leaseTtlMs,
    created_at: new Date(createdAt).toISOString(),
    status: isStopped(retry) ? "stopped" : retry === null ? "active" : "failed",
    ...(retry && { last_error: retry.error ?? "The last wake ended without progress." }),
    description,
  };
}

/** A subscription, as it is listed. */
export function listedOf(
  subscription: Subscription,
): z.infer<typeof subscriptionsOutput>["subscriptions"][number] {
  const { subscription_id: _, streams, ...listed } = subscriptionOf(subscription, null);
  return listed;
}

/** The streams with their current tails. For a deleted stream, the cursor is given as the tail. */
export function currentStreams({ links }: Subscription, ends: EndsByPath): StreamInfo[] {
  return links.map((link) => {
    const stream = ends.get(link.path);
    return streamInfo(link, stream?.tail ?? link.acked, isPending(link, stream));
  });
}

/** The streams as the wake in flight reports them: `{"done": true}` acknowledges up to these tails, and no further. */
export function wokenStreams({ links }: Subscription): StreamInfo[] {
  return links.map((link) => streamInfo(link, link.tail, link.tail > link.acked));
}

function streamInfo(link: Link, tail: number, hasPending: boolean): StreamInfo {
  return { ...cursorOf(link), tail_offset: formatOffset(tail), has_pending: hasPending };
}

function cursorOf({ path, isExplicit, acked }: Link): Omit<StreamInfo, "tail_offset" | "has_pending"> {
  return { path, link_type: isExplicit ? "explicit" : "glob", acked_offset: formatOffset(acked) };
}
