import { isInForce } from "../../log/documents.ts";
import { isStopped, nextRetry, pauseMsMax } from "./backoff.ts";
import { type EndsByPath, hasUntold, isPending, type Look, relinked, told } from "./links.ts";
import type { Link, Subscription } from "./state.ts";

/**
 * The subscription as of `now`: a wake ends with its lease (§7.3). Without progress that counts as a failure, so that a worker that takes
 * each wake and does nothing is not woken without end.
 */
export function expired(subscription: Subscription, now: number, random: number): Subscription {
  const { wake, retry, configuration } = subscription;
  if (wake === null || wake.lease === null) return subscription;
  // After a failed delivery, the lease begins with the next one.
  const pauseMs = isHeldBack(subscription, now) ? (retry?.nextAttemptAt ?? now) - now : 0;
  if (isInForce({ ...wake.lease, ms: pauseMs + configuration.leaseTtlMs }, now)) return subscription;
  const failure = wake.isDelivered ? "wake" : "delivery";
  return {
    ...subscription,
    wake: null,
    retry: wake.hasProgress ? null : nextRetry(retry, failure, now, random),
  };
}

/** A wake that has waited for its call gets a whole lease again: the wait is not a failure of its webhook. */
export function afterQueue(subscription: Subscription, wakeId: string | null, now: number): Subscription {
  const { wake, configuration } = subscription;
  if (wake?.id !== wakeId || wake.lease === null || !isToDeliver(subscription, now)) return subscription;
  const lease = { ...wake.lease, until: now + configuration.leaseTtlMs };
  return { ...subscription, wake: { ...wake, lease } };
}

/** Wakes an idle subscription with pending work (§7), unless it has just failed, or has failed too often with the same work. */
export function looked(subscription: Subscription, look: Look, wakeId: string, now: number): Subscription {
  if (subscription.wake !== null || isHeldBack(subscription, now)) return subscription;
  const current = relinked(subscription, look);
  const stream = firstPending(current.links, look.ends);
  if (stream !== null && isStopped(subscription.retry) && !hasUntold(current.links, look.ends))
    return subscription;
  if (stream !== null) return woken(current, stream, look.ends, wakeId, now);
  const { lacksRoom } = current;
  const isSame = subscription.retry === null && lacksRoom === subscription.lacksRoom;
  return isSame ? subscription : { ...subscription, retry: null, lacksRoom };
}

/** Begins the next generation. A webhook's lease starts with it (§7.3). */
export function woken(
  subscription: Subscription,
  stream: string,
  ends: EndsByPath,
  wakeId: string,
  now: number,
): Subscription {
  const { type, leaseTtlMs } = subscription.configuration;
  const lease = type === "webhook" ? { holder: null, until: now + leaseTtlMs } : null;
  return {
    ...subscription,
    links: told(subscription.links, ends),
    generation: subscription.generation + 1,
    wake: { id: wakeId, stream, at: now, isDelivered: false, hasProgress: false, lease },
  };
}

/** The first stream with pending work; null if there is none. */
export function firstPending(links: readonly Link[], ends: EndsByPath): string | null {
  return links.find((link) => isPending(link, ends.get(link.path)))?.path ?? null;
}

/** Whether the next delivery must wait, because the last one or the last wake failed. */
export function isHeldBack({ retry }: Subscription, now: number): boolean {
  return retry !== null && isInForce({ until: retry.nextAttemptAt, ms: pauseMsMax }, now);
}

/** Whether the wake in flight must be delivered now. */
export function isToDeliver(subscription: Subscription, now: number): boolean {
  return subscription.wake?.isDelivered === false && !isHeldBack(subscription, now);
}

/**
 * When work on a subscription is due next, ms since the epoch; 0: at once; null: nothing is due. `hasNews`: its streams
 * must be checked.
 */
export function dueAt({ wake, retry }: Subscription, hasNews: boolean): number | null {
  const attemptAt = retry?.nextAttemptAt ?? 0;
  if (wake === null) return hasNews ? attemptAt : null;
  const until = wake.lease?.until ?? null;
  if (wake.isDelivered) return until;
  return Math.min(attemptAt, until ?? attemptAt);
}
